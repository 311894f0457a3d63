package sites

// This file has what a reversal and an undo share: each waits until no client needs the site that it makes read-only.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

const (
	// clientsWait lets a request of the new side to a source that was down end, and two more follow.
	clientsWait = 30 * time.Second

	clientsRemedy = ". Make sure that this is the site that you mean, and stop its clients. To go on while they run, give --active-clients"
)

// seeClients returns the status of a mirror, after its brokers have asked both sites anew.
func seeClients(ctx context.Context, cl *kgo.Client, name string) (*link.Status, error) {
	all, err := RefreshMirrors(ctx, cl, name, clientsWait)
	if err != nil || len(all) == 0 {
		return nil, cmp.Or(err, errors.New("the mirror was deleted meanwhile"))
	}
	return &all[0], nil
}

// readersOf returns the groups of a site that may read some topics. seen are the groups that the mirror
// reports there. It leaves out those that are known to read none of the topics.
//
// A mirror of only some topics does not report a group without commits, because it does not know what the
// group reads. So the site's other groups count too, if they are known to read one of the topics.
func readersOf(ctx context.Context, cl *kgo.Client, mirror *link.Settings, seen, topics []string) (readers []string) {
	if len(seen) >= link.MaxLines { // a full list may lack a reader
		return seen
	}
	groups := slices.Clone(seen)
	stable, _ := client.ListActiveGroups(ctx, cl, []string{"Stable"}) // without them, the mirror's report stands
	for _, g := range stable {
		if mirror.SelectsGroup(g.Name) && !slices.Contains(seen, g.Name) {
			groups = append(groups, g.Name)
		}
	}
	if len(groups) == 0 {
		return nil
	}
	described, err := client.DescribeGroups(ctx, cl, groups)
	if err != nil {
		return seen
	}
	for _, g := range described {
		var assigned []string
		for _, m := range g.Members {
			for _, t := range m.Assignment {
				assigned = append(assigned, t.Topic)
			}
		}
		unknown := (g.State != "Stable" || len(assigned) == 0) && slices.Contains(seen, g.Name)
		if unknown || slices.ContainsFunc(assigned, func(name string) bool { return slices.Contains(topics, name) }) {
			readers = append(readers, g.Name)
		}
	}
	return readers
}

// awaitPlan repeats a plan until it has no obstacles, for at most wait. A dry run does not wait. onWait may be nil.
func awaitPlan(ctx context.Context, dryRun bool, wait time.Duration, onWait func(obstacles []string), plan func() (*link.Result, error)) (*link.Result, error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for first := true; ; first = false {
		result, err := plan()
		if err != nil || len(result.Obstacles) == 0 || dryRun {
			return result, err
		}
		if first && onWait != nil {
			onWait(result.Obstacles)
		}
		if !xsync.Sleep(waiting, promotionRetry) {
			return result, nil
		}
	}
}
