package facts

import (
	"cmp"
	"slices"
	"time"
)

// Merge adds the report of another node. That report must not be used afterwards.
func (r *Report) Merge(other *Report) {
	r.Now, r.Since = later(r.Now, other.Now), later(r.Since, other.Since)
	r.Truncated = r.Truncated || other.Truncated
	r.Missing = append(r.Missing, other.Missing...)
	r.Topics = mergeMaps(r.Topics, other.Topics, mergeTopics)
	r.Groups = mergeMaps(r.Groups, other.Groups, mergeGroups)
	r.Transactions = mergeMaps(r.Transactions, other.Transactions, mergeEvents)
	r.Troubles = mergeMaps(r.Troubles, other.Troubles, func(_, codes []string) []string { return codes })
	r.TotalLags = append(r.TotalLags, other.TotalLags...)
	r.Denials = mergeEvents(r.Denials, other.Denials)
	r.Clients = mergeLists(r.Clients, other.Clients, func(c ClientLoad) Client { return c.Client }, (*ClientLoad).add)
	slices.SortFunc(r.Clients, ByLoad)
}

// ByLoad sorts the clients with the most bytes first, and then those with the most requests.
func ByLoad(a, b ClientLoad) int {
	return cmp.Or(cmp.Compare(b.WriteRate+b.ReadRate, a.WriteRate+a.ReadRate), cmp.Compare(b.RequestRate, a.RequestRate), a.compare(b.Client))
}

// ByRate sorts the clients with the most bytes first.
func ByRate(a, b TopicClient) int {
	return cmp.Or(cmp.Compare(b.ByteRate, a.ByteRate), a.compare(b.Client))
}

func (c Client) compare(other Client) int {
	return cmp.Or(cmp.Compare(c.ID, other.ID), cmp.Compare(c.User, other.User), cmp.Compare(c.Address, other.Address), cmp.Compare(c.Software, other.Software))
}

func mergeMaps[V any](into, from map[string]V, merge func(a, b V) V) map[string]V {
	if into == nil && len(from) > 0 {
		into = make(map[string]V, len(from))
	}
	for name, value := range from {
		into[name] = merge(into[name], value)
	}
	return into
}

// mergeLists joins two lists, and adds up the items with the same key.
func mergeLists[T any, K comparable](a, b []T, key func(T) K, add func(*T, T)) (merged []T) {
	index := map[K]int{}
	for _, item := range slices.Concat(a, b) {
		if i, found := index[key(item)]; found {
			add(&merged[i], item)
			continue
		}
		index[key(item)] = len(merged)
		merged = append(merged, item)
	}
	return merged
}

func mergeEvents(a, b []Event) []Event {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y Event) int { return x.Time.Compare(y.Time) })
	return all
}

// mergeGroups believes the newer coordinator, if two nodes take themselves for it.
func mergeGroups(a, b Group) Group {
	events := mergeEvents(a.Events, b.Events)
	if b.Since.After(a.Since) {
		a = b
	}
	a.Events = events
	return a
}

func mergeTopics(a, b Topic) Topic {
	partitions := mergeLists(a.Partitions, b.Partitions, func(p Partition) int32 { return p.Partition }, func(p *Partition, other Partition) {
		if other.End > p.End { // a former leader has answered too
			*p = other
		}
	})
	slices.SortFunc(partitions, func(x, y Partition) int { return cmp.Compare(x.Partition, y.Partition) })
	return Topic{
		Events:     mergeEvents(a.Events, b.Events),
		Writers:    mergeTopicClients(a.Writers, b.Writers),
		Readers:    mergeTopicClients(a.Readers, b.Readers),
		Partitions: partitions,
	}
}

func mergeTopicClients(a, b []TopicClient) []TopicClient {
	all := mergeLists(a, b, func(c TopicClient) Client { return c.Client }, (*TopicClient).add)
	slices.SortFunc(all, ByRate)
	return all
}

func (c *TopicClient) add(other TopicClient) {
	if other.LastSeen.After(c.LastSeen) {
		c.LastSeen, c.Version, c.ReadCommitted, c.Timestamp = other.LastSeen, other.Version, other.ReadCommitted, other.Timestamp
	}
	c.FirstSeen = earlier(c.FirstSeen, other.FirstSeen)
	c.Bytes += other.Bytes
	c.ByteRate += other.ByteRate
	c.Throttled = max(c.Throttled, other.Throttled)
	c.ProducerIDs = max(c.ProducerIDs, other.ProducerIDs)
	c.Refusal = mergeRefusals(c.Refusal, other.Refusal)
	c.Positions = mergeLists(c.Positions, other.Positions, func(p Position) int32 { return p.Partition }, func(p *Position, other Position) {
		if other.LastSeen.After(p.LastSeen) {
			*p = other
		}
	})
	slices.SortFunc(c.Positions, func(x, y Position) int { return cmp.Compare(x.Partition, y.Partition) })
}

func (c *ClientLoad) add(other ClientLoad) {
	c.FirstSeen, c.LastSeen = earlier(c.FirstSeen, other.FirstSeen), later(c.LastSeen, other.LastSeen)
	c.Connections += other.Connections
	c.Connects += other.Connects
	c.ConnectRate += other.ConnectRate
	c.RequestRate += other.RequestRate
	c.WriteRate += other.WriteRate
	c.ReadRate += other.ReadRate
	c.Throttled += other.Throttled
	c.TooOld = cmp.Or(c.TooOld, other.TooOld)
	c.Refusal = mergeRefusals(c.Refusal, other.Refusal)
}

func mergeRefusals(a, b *Refusal) *Refusal {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	last := *a
	if b.Time.After(a.Time) {
		last = *b
	}
	last.Count = a.Count + b.Count
	return &last
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
