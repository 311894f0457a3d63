package mirror

// This file keeps the log starts in step. Retention here deletes nothing that the source still has.
// A deletion in the source is copied only where it means that records are done with:
//
//   - A delay topic is trimmed up to its oldest pending record, or by an operator who withdraws some.
//   - Kafka Streams deletes what it has committed of a repartition topic.
//
// What came of those records is in other topics, whose copies may be behind. So the start follows only
// when all topics and groups have what the source had when it was seen. A failover before that still finds the records.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/overdue"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

const (
	// startMargin allows for brokers whose clocks differ.
	startMargin  = 10 * time.Second
	startsAtOnce = 8
)

// repartitionSuffixes end the names of the topics that Kafka Streams purges.
var repartitionSuffixes = []string{"-repartition", "-subscription-registration-topic", "-subscription-response-topic"}

func (n *note) delays() bool { return n.Configs[config.DelayTarget] != "" }

// deletesDone tells whether the source deletes the records of a topic as soon as they are done with. It is no loss to miss them.
func (n *note) deletesDone(topic string) bool {
	joins := strings.Contains(topic, "-KTABLE-FK-JOIN-SUBSCRIPTION-") && strings.HasSuffix(topic, "-topic")
	repartitions := joins || slices.ContainsFunc(repartitionSuffixes, func(suffix string) bool { return strings.HasSuffix(topic, suffix) })
	return n.delays() || repartitions && !n.compacts()
}

// limitRetention is called by the router, at least every metadataAge.
func (p *partition) limitRetention(v view) {
	limit := int64(math.MaxInt64)
	if !v.keepsLess(p.tp.Topic) {
		p.update(func() { limit = p.sourceStart })
	}
	p.Partition.KeepFrom(limit)
	if start, _ := p.Partition.Bounds(); start > p.toldStart && p.Partition.RaiseStart(start) == nil { // which tells idle followers
		p.toldStart = start
	}
}

// startRequest asks a leader to raise a log start. With Durable the answer waits until no replica can lose that.
type startRequest struct {
	Topic     string
	TopicID   metadata.UUID
	Partition int32
	Start     int64
	Durable   bool
}

// seenStarts are those that the source had at a time.
type seenStarts struct {
	requests []startRequest
	at       time.Time
}

// followStarts is a step of each round.
func (s *syncer) followStarts(ctx context.Context, v view, src *source, groups *sourceGroups, status *link.Status) {
	var wait error
	if len(s.seen.requests) > 0 {
		wait = s.awaits(ctx, src, status, s.seen.at.Add(startMargin))
	}
	obstacle := wait
	if wait == nil {
		obstacle, s.seen = s.raiseStarts(ctx, s.seen.requests), seenStarts{at: s.host.Now()}
	}
	for _, name := range v.in(config.Mirroring) {
		t := status.Topic(name)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			p := &t.Partitions[i]
			if !p.Matches || p.SourceStart <= p.Start || !v.notes[name].onlyTrimmed(name) {
				continue
			}
			done, held := doneBefore(name, v.notes[name], p, groups)
			if !v.keepsLess(name) { // otherwise the retention here limits the topic
				s.trims = append(s.trims, trimTask(name, p, cmp.Or(held, obstacle)))
			}
			if wait == nil && done > p.Start {
				s.seen.requests = append(s.seen.requests, startRequest{Topic: name, TopicID: v.topic(name).ID, Partition: p.Partition, Start: done})
			}
		}
	}
}

// behind returns the topics that lack what the source had at a time. groups is true if the groups do.
func (s *syncer) behind(status *link.Status, at time.Time) (topics []string, groups bool) {
	for _, t := range status.Topics {
		if t.State != link.Promoted && currentMs(&t) < at.UnixMilli() {
			topics = append(topics, t.Name)
		}
	}
	return topics, s.GroupsAt == nil || !s.GroupsAt.After(at) || len(status.Topics) == 0
}

// awaits returns nil if nothing is behind, except topics that the source has deleted. Those never catch up.
func (s *syncer) awaits(ctx context.Context, src *source, status *link.Status, at time.Time) error {
	behind, groups := s.behind(status, at)
	if groups {
		return errors.New("the offsets of the groups are behind the source (see 'ottla mirror status')")
	}
	if len(behind) == 0 {
		return nil
	}
	_, there, err := src.metadata(ctx, behind) // by name, because a list of all topics hides those without rights
	for _, name := range behind {
		if t := there[name]; err == nil && (t == nil || t.ErrorCode != kerr.UnknownTopicOrPartition.Code) {
			return fmt.Errorf("the topic %s is behind the source (see 'ottla mirror status')", name)
		}
	}
	return err
}

func trimTask(topic string, p *link.Partition, obstacle error) overdue.Task {
	t := overdue.Task{Key: overdue.Key{Work: overdue.Trim, Topic: topic, Partition: p.Partition}, At: p.Start, Goal: p.SourceStart}
	if obstacle != nil {
		t.Reason = protocol.Cut(obstacle.Error(), maxProblem)
	}
	return t
}

// Due returns the log starts that should follow the source, for the mirrors that this broker coordinates.
func (s *Service) Due() (tasks []overdue.Task) {
	for _, m := range s.all() {
		m.mu.Lock()
		tasks = append(tasks, m.synced.trims...)
		m.mu.Unlock()
	}
	return tasks
}

// onlyTrimmed tells whether the copy of a topic would grow for ever unless its start followed the source's.
// A name alone deletes nothing: a repartition topic must also lack a retention.
func (n *note) onlyTrimmed(topic string) bool {
	ms, bytes := n.retention()
	return n.delays() || n.deletesDone(topic) && ms < 0 && bytes < 0
}

// doneBefore returns the offset before which the source is done with a partition of such a topic. Each group of
// a repartition topic must have passed the records. held says why the offset is below the source's start.
func doneBefore(topic string, n *note, p *link.Partition, groups *sourceGroups) (done int64, held error) {
	const remedy = " (if they may go, set retention.ms on the topic here)"
	if n.delays() {
		return p.SourceStart, nil
	}
	if !groups.complete() {
		return 0, errors.New("some groups of the source cannot be read (see 'ottla mirror status')")
	}
	slowest := ""
	for _, name := range slices.Sorted(maps.Keys(groups.offsets)) {
		if at, has := groups.offsets[name].Topics[topic][p.Partition]; has && (slowest == "" || at.Offset < done) {
			slowest, done = name, at.Offset
		}
	}
	switch {
	case slowest == "":
		return 0, errors.New("no group that the mirror follows has read its records" + remedy)
	case done < p.SourceStart:
		return done, fmt.Errorf("the group %s has not read its records"+remedy, slowest)
	}
	return p.SourceStart, nil
}

// takeDelayStarts is the last step of a planned promotion. So no record is delivered that the source has withdrawn.
func (m *mirror) takeDelayStarts(ctx context.Context, v view, src *source, topics []string) error {
	topics = slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !v.notes[name].delays() })
	if len(topics) == 0 {
		return nil
	}
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	starts, err := kadm.NewClient(src.Client).ListStartOffsets(listing, topics...)
	if err := errors.Join(err, starts.Error()); err != nil {
		return src.unreachable(err)
	}
	var requests []startRequest
	for _, name := range topics {
		for p := range int32(v.topic(name).NumPartitions()) {
			if start := starts[name][p].Offset; start > 0 {
				requests = append(requests, startRequest{Topic: name, TopicID: v.topic(name).ID, Partition: p, Start: start, Durable: true})
			}
		}
	}
	return m.raiseStarts(ctx, requests)
}

// raiseStarts sends all requests, and returns the first error.
func (m *mirror) raiseStarts(ctx context.Context, requests []startRequest) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return xsync.All(ctx, startsAtOnce, requests, func(ctx context.Context, r startRequest) error {
		call := service.Call{Topic: r.Topic, Partition: r.Partition, Kind: kindStart, Request: &service.JSON[startRequest]{Value: r}, Response: new(service.JSON[startRequest])}
		if err := m.host.Call(ctx, call); err != nil {
			return fmt.Errorf("topic %s: partition %d does not begin at the source's offset %d yet: %w", r.Topic, r.Partition, r.Start, err)
		}
		return nil
	})
}

func (s *Service) serveStart(ctx context.Context, request *service.JSON[startRequest]) (recordschema.Value, error) {
	r := request.Value
	p, err := s.host.Replicas.Partition(r.Topic, r.Partition)
	if err != nil {
		return nil, err
	}
	if phase := p.MirrorPhase(); p.TopicPartition().TopicID != r.TopicID || phase != config.Mirroring && phase != config.Promoting {
		return nil, errDropped
	}
	if err = p.Leads(replica.NoEpoch); err == nil {
		err = p.RaiseStart(r.Start)
	}
	if err == nil && r.Durable {
		err = awaitStart(ctx, p, r.Start)
	}
	return request, err
}

func awaitStart(ctx context.Context, p *replica.Partition, start int64) error {
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	for {
		if low, err := p.LowWatermark(); err != nil || low >= start {
			return err
		}
		if !xsync.Sleep(ctx, firstRetry/4) {
			return errors.New("the replicas in this cluster have not confirmed the new start: see 'ottla cluster health'")
		}
	}
}

func startsDiffer(partition int32, here, there int64) string {
	return fmt.Sprintf("partition %d begins at offset %d here and at %d in the source", partition, here, there)
}

// laterStarts names the topics that lack records at their beginning.
func laterStarts(status *link.Status, topics []string) map[string]string {
	return firstPartitions(status, topics, ", so the records between are not taken over", func(_ string, p link.Partition) bool {
		return p.SourceStart >= 0 && p.Start > p.SourceStart
	})
}

// earlierStarts names the delay topics whose start has not followed yet.
func earlierStarts(v view, status *link.Status, topics []string) map[string]string {
	const effect = ". Delayed records between are delivered here if they look pending, also those that were withdrawn there"
	return firstPartitions(status, topics, effect, func(topic string, p link.Partition) bool {
		return v.notes[topic].delays() && p.Start < p.SourceStart
	})
}

// keptRecords names the other topics that begin earlier here.
func keptRecords(v view, status *link.Status, topics []string) map[string]string {
	const effect = ", because no deletion is copied. If the records between must go, run 'ottla topic trim' here once the topic is open"
	return firstPartitions(status, topics, effect, func(topic string, p link.Partition) bool {
		return !v.notes[topic].deletesDone(topic) && p.Start < min(p.SourceStart, p.End)
	})
}

func firstPartitions(status *link.Status, topics []string, effect string, differs func(string, link.Partition) bool) map[string]string {
	texts := map[string]string{}
	for _, name := range topics {
		t := status.Topic(name)
		if t == nil {
			continue
		}
		if i := slices.IndexFunc(t.Partitions, func(p link.Partition) bool { return differs(name, p) }); i >= 0 {
			texts[name] = startsDiffer(t.Partitions[i].Partition, t.Partitions[i].Start, t.Partitions[i].SourceStart) + effect
		}
	}
	return texts
}
