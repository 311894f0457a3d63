package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// metadataAge is how often the leaders are looked up without a failure. A fetch from a broker that
// has lost its power takes longer to fail.
const metadataAge = 5 * time.Second

// runRouter gives each partition that this broker leads to the fetcher of its leader in the source.
func (m *mirror) runRouter(ctx context.Context, fetchers *sync.WaitGroup) {
	for askedAt := m.host.Elapsed(); ctx.Err() == nil; {
		next := m.host.Elapsed() + metadataAge
		if v, err := m.load(); err == nil {
			m.applyFloors(v)
			wanted, due := m.wanted(v)
			if next = min(due, askedAt+metadataAge); next <= m.host.Elapsed() {
				askedAt = m.host.Elapsed()
				m.route(ctx, v, wanted, fetchers)
				xsync.Sleep(ctx, askedAt+firstRetry-m.host.Elapsed())
				continue
			}
		}
		xsync.SleepOrWake(ctx, next-m.host.Elapsed(), m.reroute)
	}
}

// wanted returns the partitions to fetch, and when the first of them needs a route. It stops the others.
func (m *mirror) wanted(v view) (wanted []*partition, due time.Duration) {
	due = m.host.Elapsed() + metadataAge
	for _, p := range m.partitions(v) {
		p.limitRetention(v)
		if v.phase(p.tp.Topic) != config.Mirroring || v.notes[p.tp.Topic].Diverged[p.tp.Partition] != "" {
			p.rest()
			continue
		}
		p.update(func() {
			if p.diverged {
				return
			}
			if wanted = append(wanted, p); p.route == nil {
				due = min(due, p.retryAt)
			}
		})
	}
	return wanted, due
}

// route asks the source for the leaders of partitions.
func (m *mirror) route(ctx context.Context, v view, wanted []*partition, fetchers *sync.WaitGroup) {
	if len(wanted) == 0 {
		return
	}
	slices.SortFunc(wanted, func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.tp.Topic, b.tp.Topic), cmp.Compare(a.tp.Partition, b.tp.Partition))
	})
	var names []string
	for _, p := range wanted {
		names = append(names, p.tp.Topic)
	}
	var topics map[string]*kmsg.MetadataResponseTopic
	src, failure := m.connect(v)
	if failure == nil {
		_, topics, failure = src.metadata(ctx, slices.Compact(names))
	}
	var fresh []*route
	for _, p := range wanted {
		found, err := (*route)(nil), failure
		if err == nil {
			found, err = m.locate(p, topics[p.tp.Topic], v.notes[p.tp.Topic])
		}
		if p.reroute(found, err, failure == nil || errors.Is(failure, errOtherCluster)) {
			fresh = append(fresh, found)
		}
	}
	m.dispatch(ctx, fresh, fetchers)
}

// locate returns a new route to the partition's leader.
func (m *mirror) locate(p *partition, t *kmsg.MetadataResponseTopic, n *note) (*route, error) {
	if err := checkSameTopic(t, n); err != nil {
		return nil, err
	}
	i := int(p.tp.Partition)
	if i >= len(t.Partitions) || t.Partitions[i].Partition != p.tp.Partition {
		i = slices.IndexFunc(t.Partitions, func(q kmsg.MetadataResponseTopicPartition) bool { return q.Partition == p.tp.Partition })
	}
	switch {
	case i < 0:
		return nil, stopf(link.Differs, "the source does not have the partition")
	case t.Partitions[i].Leader < 0:
		return nil, errors.New("the partition has no leader in the source")
	}
	return &route{p: p, mirror: m, leader: t.Partitions[i].Leader, epoch: t.Partitions[i].LeaderEpoch, topicID: t.TopicID}, nil
}

// reroute takes the result of a lookup, and tells whether found is the new route. A route that
// works stays if the source has not answered.
func (p *partition) reroute(found *route, err error, answered bool) (taken bool) {
	p.mu.Lock()
	old := p.route
	waits := p.diverged || old == nil && p.service.host.Elapsed() < p.retryAt
	if taken = !waits && err == nil && (old == nil || found.epoch > old.epoch || found.epoch == old.epoch && found.leader != old.leader); taken {
		if p.matches && p.problem == "" {
			p.failingSince = p.service.host.Elapsed()
		}
		p.route, p.matches = found, false
	}
	p.mu.Unlock()
	if err != nil && !waits && (old == nil || answered) {
		p.fail(old, err)
	}
	return taken
}

// dispatch passes routes to their fetchers. A fetcher ends with its last route.
func (m *mirror) dispatch(ctx context.Context, routes []*route, fetchers *sync.WaitGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range routes {
		f := m.fetchers[r.leader]
		if f == nil {
			f = &fetcher{mirror: m, leader: r.leader, maxBytes: firstFetchBytes}
			m.fetchers[r.leader] = f
			fetchers.Go(func() { f.run(ctx) })
		}
		f.added = append(f.added, r)
		r.excuse(f.pausedUntil)
	}
}
