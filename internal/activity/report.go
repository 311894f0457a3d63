package activity

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/internal/facts"
	"ottla/internal/metrics"
)

// maxListed limits each list of a report.
const maxListed = 1000

// eachClient calls visit with the lock of each client, in no order. New connections do not wait for it.
func (s *Store) eachClient(visit func(c *client, now instant)) {
	s.clients.mu.Lock()
	all := slices.Collect(maps.Values(s.clients.all))
	s.clients.mu.Unlock()
	now := instantOf(s.now())
	for _, c := range all {
		c.mu.Lock()
		if !c.expired(now) {
			visit(c, now)
		}
		c.mu.Unlock()
	}
}

// AddClients sets the Clients of a report to those that visible accepts.
func (s *Store) AddClients(r *facts.Report, visible func(facts.Client) bool) {
	s.eachClient(func(c *client, now instant) {
		if visible(c.who) {
			r.Clients = append(r.Clients, c.describe(now))
		}
	})
	r.Clients = top(r, r.Clients, facts.ByLoad)
}

// AddTopicClients adds the writers and readers to the topics that a report has.
func (s *Store) AddTopicClients(r *facts.Report) {
	if len(r.Topics) == 0 {
		return
	}
	s.eachClient(func(c *client, now instant) {
		for key, u := range c.uses {
			t, wanted := r.Topics[key.topic]
			switch {
			case !wanted || now-u.last > keepIdle:
				continue
			case key.reads:
				t.Readers = append(t.Readers, u.describe(c, now))
			default:
				t.Writers = append(t.Writers, u.describe(c, now))
			}
			r.Topics[key.topic] = t
		}
	})
	for name, t := range r.Topics {
		t.Writers, t.Readers = top(r, t.Writers, facts.ByRate), top(r, t.Readers, facts.ByRate)
		r.Topics[name] = t
	}
}

// top sorts a list of a report, and cuts it to maxListed.
func top[T any](r *facts.Report, list []T, order func(a, b T) int) []T {
	slices.SortFunc(list, order)
	r.Truncated = r.Truncated || len(list) > maxListed
	return list[:min(len(list), maxListed)]
}

func (c *client) describe(now instant) facts.ClientLoad {
	var written, read float64 // whole numbers, so the order of the map does not change their sums
	for key, u := range c.uses {
		if key.reads {
			read += u.rate.Sum(now)
		} else {
			written += u.rate.Sum(now)
		}
	}
	seconds := window(c.first, now)
	return facts.ClientLoad{
		Client: c.who, FirstSeen: timeOf(c.first), LastSeen: timeOf(c.last),
		Connections: c.connections, Connects: c.connects, ConnectRate: c.opened.Rate(now),
		RequestRate: c.requests.Sum(now) / seconds, WriteRate: written / seconds, ReadRate: read / seconds,
		Throttled: c.held.Sum(now) / seconds, TooOld: c.tooOld, Refusal: c.refusal,
	}
}

// window returns the seconds over which a sum was taken. The lower bound keeps the first requests of a
// client from looking like a high load.
func window(first, now instant) float64 {
	return max(min(metrics.WindowSpan(now), now-first), 10*time.Second).Seconds()
}

func (u *use) describe(of *client, now instant) facts.TopicClient {
	c := facts.TopicClient{
		Client: of.who, Throttled: of.held.Sum(now) / window(of.first, now),
		FirstSeen: timeOf(u.first), LastSeen: timeOf(u.last), Bytes: u.total, ByteRate: u.rate.Sum(now) / window(u.first, now),
		Version: u.version, ProducerIDs: u.producerIDs, ReadCommitted: u.readCommitted, Timestamp: facts.Millis(u.timestampMs), Refusal: u.refusal,
	}
	for partition, p := range u.positions {
		c.Positions = append(c.Positions, facts.Position{
			Partition: partition, First: p.first, Offset: p.offset, LastSeen: timeOf(p.last),
			Repeats: p.repeats, Repeated: p.repeated, LastRepeat: timeOf(p.lastRepeat),
		})
	}
	slices.SortFunc(c.Positions, func(a, b facts.Position) int { return cmp.Compare(a.Partition, b.Partition) })
	return c
}
