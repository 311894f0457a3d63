package monitoring

import (
	"context"
	"maps"
	"slices"
	"time"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// This file gives the rules of package diagnosis the same facts as client.Diagnoser does.

const (
	// A topic's clients and partitions matter only if a group has waited there for suspectAge. maxDetailed
	// limits the partitions of those topics.
	suspectAge  = 30 * time.Second
	maxDetailed = 2000
	// troublesLife is how long Troubles repeats an answer, so that clients cannot keep a node busy.
	troublesLife = 5 * time.Second
)

// Troubles diagnoses a node's groups for the lists of groups. The zero value is ready for use.
type Troubles struct {
	mu    xsync.Mutex
	lags  lagTimes
	at    time.Time
	codes map[string][]string
}

// Of returns the codes of each group that has a diagnosis. The caller must not change them.
func (t *Troubles) Of(n *Node) map[string][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n.Now().Sub(t.at).Abs() < troublesLife {
		return t.codes
	}
	list, _ := n.diagnosedGroups(&t.lags)
	t.at, t.codes = n.Now(), map[string][]string{}
	for _, g := range list {
		if len(g.codes) > 0 {
			t.codes[g.ID] = g.codes
		}
	}
	return t.codes
}

// diagnosedGroups is Groups with the age of the unread records, and with the codes of the diagnoses.
func (n *Node) diagnosedGroups(lags *lagTimes) (list []Group, omitted int) {
	list, omitted = n.Groups()
	ctx, cancel := context.WithTimeout(context.Background(), lookupsTimeout)
	defer cancel()
	lags.fill(ctx, list, n.FirstRecords)
	if n.GroupFacts == nil || len(list) == 0 {
		return list, omitted
	}
	query, similar := leaderQuery(n.Image(), list, n.Now())
	told := toldFacts{n.LeaderFacts(query), similar, map[string][]facts.Event{}, n.Now()}
	for _, e := range told.Denials {
		told.denials[e.Right.Resource] = append(told.denials[e.Right.Resource], e)
	}
	for i := range list {
		if g := &list[i]; g.Omitted == 0 {
			result := diagnosis.OfGroup(told.about(g, n.GroupFacts(g.ID)))
			g.codes = result.Codes()
		}
	}
	return list, omitted
}

// leaderQuery also returns the similar names of each topic in which a group waits for its first record.
func leaderQuery(img *metadata.Image, list []Group, now time.Time) (q LeaderQuery, similar map[string][]string) {
	const maxEmptyTopics = 100 // each is compared with all names
	q.Topics, similar = map[string]bool{}, map[string][]string{}
	room := maxDetailed
	want := func(name string, detailed bool) {
		t := img.TopicByName(name)
		if detailed = detailed && t != nil && t.NumPartitions() <= room; detailed && !q.Topics[name] {
			room -= t.NumPartitions()
		}
		q.Topics[name] = q.Topics[name] || detailed
	}
	for _, g := range list {
		if g.Share {
			q.ShareGroups = append(q.ShareGroups, g.ID)
		}
		for _, name := range g.Topics {
			want(name, false)
		}
		for _, l := range g.Partitions {
			age, _ := l.seconds(now)
			want(l.Topic, l.Subscribed && age >= suspectAge.Seconds())
		}
		for _, l := range g.uncommitted {
			if _, compared := similar[l.Topic]; !compared && l.End == 0 && l.Partition == 0 && len(similar) < maxEmptyTopics {
				similar[l.Topic] = diagnosis.SimilarNames(l.Topic, topicNames(img))
				for _, name := range similar[l.Topic] {
					want(name, true)
				}
			}
			want(l.Topic, l.End > l.Start || len(similar[l.Topic]) > 0)
		}
	}
	return q, similar
}

func topicNames(img *metadata.Image) (names []string) {
	for t := range img.Topics() {
		names = append(names, t.Name)
	}
	return names
}

// toldFacts has what the brokers have told about all groups of a node.
type toldFacts struct {
	LeaderFacts
	similar map[string][]string
	denials map[string][]facts.Event // by the name of their resource
	now     time.Time
}

// about joins the facts of a group. seen has its events and its history on this node.
func (f *toldFacts) about(g *Group, seen facts.Group) diagnosis.Group {
	known := diagnosis.Group{
		Group: g.State.Facts, Name: g.ID, Now: f.now, Stable: g.State.Stable, Share: g.Share, Streams: g.State.Streams,
		Denials: slices.Clone(f.denials[g.ID]), KeyOrders: f.KeyOrders[g.ID],
	}
	known.Lag, known.Events = seen.Lag, slices.DeleteFunc(seen.Events, func(e facts.Event) bool { return e.Records > 0 }) // the leaders tell those
	known.Events = append(known.Events, f.Groups[g.ID].Events...)
	owners := g.addMembers(&known)
	topics := map[string]diagnosis.Topic{}
	for name := range owners {
		topics[name] = f.topic(name)
	}
	for l := range g.watched() {
		if topics[l.Topic].Name == "" {
			topics[l.Topic] = f.topic(l.Topic)
		}
		p := l.diagnosed(topics[l.Topic])
		if p.Owner = owners[l.Topic][l.Partition]; g.State.Members == nil && g.Members > 0 && (l.Subscribed || l.Committed == facts.Unknown) {
			p.Owner = &known.Members[0] // without assignments, one member stands for all
		}
		known.Partitions = append(known.Partitions, p)
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		known.Topics, known.Denials = append(known.Topics, topics[name]), append(known.Denials, f.denials[name]...)
	}
	return known
}

// addMembers returns the owners by topic and partition.
func (g *Group) addMembers(known *diagnosis.Group) map[string]map[int32]*diagnosis.Member {
	known.Members = make([]diagnosis.Member, g.Members)
	owners := map[string]map[int32]*diagnosis.Member{}
	for i, m := range g.State.Members {
		known.Members[i] = diagnosis.Member{ID: m.ID, Client: m.Client}
		for _, t := range m.Assignment() {
			if owners[t.Topic] == nil {
				owners[t.Topic] = map[int32]*diagnosis.Member{}
			}
			for _, partition := range t.Partitions {
				owners[t.Topic][partition] = &known.Members[i]
			}
		}
	}
	return owners
}

func (f *toldFacts) topic(name string) diagnosis.Topic {
	t := diagnosis.Topic{Topic: f.Topics[name], Name: name, Now: f.now, Open: map[int32]diagnosis.OpenTxn{}}
	for _, other := range f.similar[name] {
		t.Similar = append(t.Similar, diagnosis.Topic{Topic: f.Topics[other], Name: other, Now: f.now})
	}
	return t
}

// diagnosed also adds the partition's open transaction to t.
func (l *GroupLag) diagnosed(t diagnosis.Topic) diagnosis.Partition {
	p := diagnosis.Partition{GroupOffsets: l.offsets(), Retention: l.Retention, Bytes: l.Bytes}
	if l.Committed == facts.Unknown {
		if i, found := slices.BinarySearchFunc(t.Partitions, l.Partition, func(p facts.Partition, id int32) int { return int(p.Partition - id) }); found {
			p.Unread = t.Partitions[i].Oldest
		}
	} else if p.Finished = l.since == sinceNothing || l.blocked; !p.Finished && l.since >= 0 {
		p.Unread = time.UnixMilli(l.since)
	}
	if l.Unstable > 0 {
		txn := diagnosis.OpenTxn{First: l.End - l.Unstable, End: l.End}
		if l.blocked {
			txn.LastWrite = facts.Millis(l.since)
		}
		t.Open[l.Partition] = txn
	}
	return p
}
