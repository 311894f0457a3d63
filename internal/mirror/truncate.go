package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// truncationPoll is the pause between two looks at the leaders of truncated partitions.
const truncationPoll = 20 * time.Millisecond

// truncate gives up the ends of topics that are held or paused at a cut, which the command's sender has saved.
//
//  1. Each partition with more gets a metadata.Truncation, which its replicas follow.
//  2. It waits for the leaders.
//  3. Groups that have passed the cuts are set back, or they would skip the records that come there.
func (m *mirror) truncate(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if err := cmp.Or(v.checkBrokers(), v.checkStopped(c.Truncations)); err != nil || c.DryRun {
		return err
	}
	err := m.truncateLogs(ctx, v, c.Truncations)
	r.Topics, r.Done = slices.Sorted(maps.Keys(c.Truncations)), err == nil
	return err
}

// checkStopped refuses topics that may have got records since they were saved.
func (v view) checkStopped(all map[string]link.Truncation) error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		stopped := v.phase(name) == config.Held || v.phase(name) == config.Paused && v.CutMs != 0
		if !stopped || len(all[name].Cuts) != v.topic(name).NumPartitions() {
			return fmt.Errorf("topic %s has changed meanwhile: repeat the command", name)
		}
	}
	return nil
}

// checkBrokers refuses those of Apache Kafka, which know neither truncations nor consistent cuts.
func (v view) checkBrokers() error {
	for b := range v.img.Brokers() {
		if !v.knowsMirrors(b) {
			return fmt.Errorf("broker %d runs Apache Kafka: replace it with Ottla or unregister it first", b.ID)
		}
	}
	return nil
}

func (m *mirror) truncateLogs(ctx context.Context, v view, all map[string]link.Truncation) error {
	for ; ; xsync.Sleep(ctx, truncationPoll) {
		topics := slices.Sorted(maps.Keys(all))
		if slices.ContainsFunc(topics, func(name string) bool { return v.topic(name) == nil }) {
			return errors.New("a topic was deleted meanwhile: repeat the command")
		}
		change, waiting := planTruncations(v, m.gather(ctx, v, topics, false), all)
		switch {
		case waiting == "":
			return m.options.Rewind(ctx, v.rewindTargets(all))
		case ctx.Err() != nil:
			return fmt.Errorf("%s is not truncated yet: see 'ottla cluster health', and repeat the command", waiting)
		}
		if err := m.changeAll(ctx, v, change); err != nil {
			return err
		}
		next, err := m.load()
		if err != nil {
			return err
		}
		v = next
	}
}

// planTruncations returns the next step, and names a partition that is not done.
func planTruncations(v view, status *link.Status, all map[string]link.Truncation) (c controller.MirrorChange, waiting string) {
	room := controller.MaxTruncations
	for _, name := range slices.Sorted(maps.Keys(all)) {
		here, step := v.topic(name), controller.MirrorTopic{Name: name, ID: v.topic(name).ID}
		for partition, end := range all[name].Ends() {
			id, p := int32(partition), partitionOf(status, name, int32(partition))
			switch {
			case p == nil || p.LeaderEpoch < here.Partition(id).LeaderEpoch || p.Recovering:
			case p.LogEnd <= end:
				continue
			case room > 0 && p.LeaderEpoch == here.Partition(id).LeaderEpoch:
				step.Truncate, room = append(step.Truncate, controller.MirrorTruncation{Partition: id, End: end, Recopy: all[name].Compacted}), room-1
			}
			waiting = fmt.Sprintf("partition %d of %s", id, name)
		}
		if len(step.Truncate) == 0 {
			continue
		}
		if n := *v.notes[name]; all[name].Anew {
			n.CompleteMs = 0
			step.Notes = n.as(name)
		}
		c.Topics = append(c.Topics, step)
	}
	return c, waiting
}

func (v view) rewindTargets(all map[string]link.Truncation) map[string]map[int32]coordinator.RewindTarget {
	targets := map[string]map[int32]coordinator.RewindTarget{}
	for name, t := range all {
		targets[name] = map[int32]coordinator.RewindTarget{}
		for p := range v.topic(name).Partitions() {
			targets[name][p.ID] = coordinator.RewindTarget{TopicID: v.topic(name).ID, LeaderEpoch: p.LeaderEpoch, End: t.Cuts[p.ID].Offset}
		}
	}
	return targets
}
