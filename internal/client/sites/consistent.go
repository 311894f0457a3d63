package sites

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/mirror/link"
	"ottla/internal/record"
)

// ConsistentFailover opens the newest consistent cut of a mirror, and saves the records beyond it.
// It can be repeated. Package mirror has the steps.
type ConsistentFailover struct {
	Name string
	// Client needs MirrorOptions. Connect makes further clients of the same cluster.
	Client  *kgo.Client
	Connect client.ConnectFunc
	DryRun  bool
	// Wait is how long the topics may take to open, and Timeout how long a request.
	Wait, Timeout time.Duration
}

// Run does all steps, or returns the plan.
func (f *ConsistentFailover) Run(ctx context.Context) (*Promotion, error) {
	chosen, err := CommandMirror(ctx, f.Client, link.Command{Action: link.ChooseCut, Name: f.Name, DryRun: f.DryRun})
	if err != nil {
		return nil, err
	}
	x := saver{f.Client, f.Connect, f.Timeout}
	saved, err := x.plan(ctx, chosen.Truncations)
	if err == nil && !f.DryRun {
		err = x.cutOff(ctx, f.Name, saved, chosen.Truncations)
	}
	if err != nil && !f.DryRun {
		return nil, fmt.Errorf("%w. The mirror is paused now", err)
	} else if err != nil {
		return nil, err
	}
	p, err := Promote(ctx, f.Client, link.Command{Action: link.Failover, Name: f.Name, Consistent: true, DryRun: f.DryRun}, f.Wait, nil)
	if err != nil {
		return nil, err
	}
	p.Saved, p.CutAt, p.Notices = saved, chosen.CutAt, append(chosen.Notices, p.Notices...)
	return p, nil
}

// plan returns the topics that have more than the cut.
func (x saver) plan(ctx context.Context, truncations map[string]link.Truncation) ([]*SavedTopic, error) {
	if len(truncations) == 0 {
		return nil, nil
	}
	names := slices.Sorted(maps.Keys(truncations))
	meta, errMeta := client.MetadataOf(ctx, x.cl, names)
	ends, errEnds := kadm.NewClient(x.cl).ListEndOffsets(ctx, names...)
	if err := cmp.Or(errMeta, errEnds, ends.Error()); err != nil {
		return nil, fmt.Errorf("the ends of the topics are not known: %w", err)
	}
	return toSave(meta.Topics, ends, truncations)
}

func toSave(topics []kmsg.MetadataResponseTopic, ends kadm.ListedOffsets, truncations map[string]link.Truncation) (saved []*SavedTopic, _ error) {
	for i := range topics {
		t := truncations[client.Deref(topics[i].Topic)]
		s := newSavedTopic(&topics[i], t.Cuts)
		s.As, s.starts = s.name(cmp.Or(t.SourceID, s.id)), t.SaveBefore
		for partition, cut := range s.cuts {
			end, listed := ends[s.Topic][int32(partition)]
			if !listed {
				return nil, fmt.Errorf("the end of partition %d of %s is not known", partition, s.Topic)
			}
			s.Offsets += max(0, end.Offset-cut.Offset)
		}
		if s.Offsets > 0 || len(s.starts) > 0 {
			saved = append(saved, s)
		}
	}
	slices.SortFunc(saved, func(a, b *SavedTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	return saved, nil
}

func (x saver) cutOff(ctx context.Context, mirror string, saved []*SavedTopic, truncations map[string]link.Truncation) error {
	for _, s := range saved {
		if err := x.saveDecided(ctx, s); err != nil {
			return fmt.Errorf("the records of topic %s could not be saved, so it keeps them: %w", s.Topic, err)
		}
	}
	return truncateAll(ctx, x.cl, link.Command{Action: link.Truncate, Name: mirror, Truncations: truncations})
}

// marker is the end of a transaction.
type marker struct {
	offset int64
	commit bool
}

type producerIn struct {
	partition int32
	id        int64
}

// saveDecided is save for a topic with transactions that will never end. A consumer of committed
// records would stop at the first, so it reads the markers itself.
func (x saver) saveDecided(ctx context.Context, s *SavedTopic) error {
	markers, err := x.readMarkers(ctx, s)
	if err != nil {
		return err
	}
	return x.copy(ctx, s, false, func(r *kgo.Record) bool { return s.beyond(r) && (!r.Attrs.IsTransactional() || committed(markers, r)) })
}

// committed tells whether the next marker of a record's producer is a commit.
func committed(markers map[producerIn][]marker, r *kgo.Record) bool {
	ends := markers[producerIn{r.Partition, r.ProducerID}]
	i, _ := slices.BinarySearchFunc(ends, r.Offset, func(m marker, offset int64) int { return cmp.Compare(m.offset, offset) })
	return i < len(ends) && ends[i].commit
}

// maxMarkers limits the memory of readMarkers.
const maxMarkers = 50_000_000

func (x saver) readMarkers(ctx context.Context, s *SavedTopic) (map[producerIn][]marker, error) {
	log, scans, err := client.OpenToEnd(ctx, x.cl, x.timeout, s.Topic, nil)
	if err != nil {
		return nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	markers, count, ranges := map[producerIn][]marker{}, 0, s.ranges()
	note := func(r *kgo.Record) {
		if !r.Attrs.IsControl() {
			return
		}
		kind, err := record.ParseControlKey(r.Key)
		count++
		if err != nil || count > maxMarkers {
			fail(cmp.Or(err, fmt.Errorf("more than %d transactions are beyond the cut", maxMarkers)))
		}
		at := producerIn{r.Partition, r.ProducerID}
		markers[at] = append(markers[at], marker{r.Offset, kind == record.ControlCommit})
	}
	for _, p := range scans {
		if err := log.Each(ctx, p, ranges[p.Partition].Next, note); err != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}
	}
	return markers, context.Cause(ctx)
}
