package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// checkpoint is the end of a partition, committed to the cluster before the table gets those
// records. It goes back with the cluster's disks, and so tells of a restore when no record is left to compare.
type checkpoint struct {
	group  string
	offset int64
}

// checkpointSuffix names a group without members, so any writer can commit during a rebalance.
const checkpointSuffix = "-checkpoint"

// checkpointMetadata tells a writer's offset from one that was reset or mirrored.
func (t topic) checkpointMetadata(offset int64) string {
	return fmt.Sprintf("%s/%s/%d", t.clusterID, t.origin().TopicID, offset)
}

// commitCheckpoints must follow the verification of these positions.
func (w *writer) commitCheckpoints(ctx context.Context, t topic, at positions) error {
	earlier, err := w.checkpoints(ctx, t, []string{w.group}) // another writer may have seen a later end
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	var offsets kadm.Offsets
	for number, p := range at {
		end := max(t.bounds[number].End, p.Offset, earlier[number].offset)
		offsets.Add(kadm.Offset{Topic: t.name, Partition: number, At: end, LeaderEpoch: -1, Metadata: t.checkpointMetadata(end)})
	}
	group := w.group + checkpointSuffix
	if err := kadm.NewClient(w.Client).CommitAllOffsets(ctx, group, offsets); err != nil {
		return fmt.Errorf("committing to group %s: %w", group, err)
	}
	return nil
}

// checkpoints returns the highest that the writers of some groups have committed.
func (c Cluster) checkpoints(ctx context.Context, t topic, groups []string) (map[int32]checkpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	highest := map[int32]checkpoint{}
	for _, group := range groups {
		group += checkpointSuffix
		committed, err := kadm.NewClient(c.Client).FetchOffsets(ctx, group)
		if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.GroupIDNotFound) {
			continue
		}
		if err := cmp.Or(err, committed.Error()); err != nil {
			return nil, fmt.Errorf("the offsets of group %s: %w", group, err)
		}
		for number, o := range committed[t.name] {
			if o.Metadata == t.checkpointMetadata(o.At) && o.At >= highest[number].offset {
				highest[number] = checkpoint{group, o.At}
			}
		}
	}
	return highest, nil
}

var errUnverified = errors.New("if the cluster was started from older disks, write to a new table. Otherwise, continue with --accept-unverified")

// verifyCheckpoints checks the positions that no record has proven.
func (c Cluster) verifyCheckpoints(ctx context.Context, t topic, gone positions, groups []string) error {
	if len(gone) == 0 {
		return nil
	}
	checkpoints, err := c.checkpoints(ctx, t, groups)
	if err != nil {
		return err
	}
	var doubt error
	for _, number := range slices.Sorted(maps.Keys(gone)) {
		p := gone[number]
		subject := fmt.Sprintf("partition %d has no record to compare at offset %d, and its checkpoint", number, p.Offset-1)
		switch at, found := checkpoints[number]; {
		case found && at.offset < p.Offset:
			return stopf("%s has gone back to offset %d, as after a start from older disks: write to a new table. "+
				"If there was no such start, delete group %s and use --accept-unverified", subject, at.offset, at.group)
		case !found && doubt == nil && p.Offset >= t.bounds[number].Start: // else a gap stops the writer
			doubt = stopf("%s in group %s has expired, was reset or may not be read: %w", subject, groups[0]+checkpointSuffix, errUnverified)
		}
	}
	return doubt
}
