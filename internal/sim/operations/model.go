package operations

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// model is what the cluster should have, and what the application has done with it.
type model struct {
	topics   map[string]*topic
	settings settings
	// expected has the records that are on their way to a topic.
	expected []arrival
	facts    map[fact]bool
}

// fact is something that has happened to the record or the letter with a label.
type fact struct {
	event event
	label string
}

type event int

const (
	failed    event = iota // a worker has rejected or released it, and will accept it next time
	delivered              // by a delay topic
	cancelled              // or skipped, in a delay topic
	redriven               // a redrive has copied the letter, or passed over it
)

// topic is one life of a topic. Its configs are in the settings.
type topic struct {
	// source is the topic that it was restored from, or its own name.
	name, source string
	records      map[position]record
	// former has the ids of the topics that it descends from.
	former [][16]byte
	// handled has what the topic's reader has finished.
	handled map[position]bool
	// repeatable has those of them that it may get again in the round after a change of sites.
	repeatable []position
	// progress is set once a redrive has run, and vanished while it has not been told of deleted letters.
	progress, vanished bool
	// extent is that of the last read.
	extent
}

// extent describes all offsets of a topic, also those of markers and aborted records.
type extent struct {
	id      [16]byte
	offsets int64
	// written also counts the offsets that are deleted.
	written int64
	// oldest is the first timestamp. It is zero without a record or marker.
	oldest time.Time
}

type position struct {
	partition int32
	offset    int64
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.partition, other.partition), cmp.Compare(p.offset, other.offset))
}

// record is a committed record that was read.
type record struct {
	content
	position
	time time.Time
	// bare is set for a letter without the key and value of its record.
	bare bool
	// removed is set once retention or compaction has taken it.
	removed bool
}

// content is a message, or the dead letter of one.
type content struct {
	*message
	// label is the id of the message, or for a letter its origin as text.
	label string
	// origin is where the record of a letter has failed, in the topic with the id failedIn.
	origin   position
	failedIn [16]byte
}

func (m *message) content() content { return content{message: m, label: m.id} }

func (c content) isLetter() bool { return c.label != c.id }

// arrival is a record that will appear in a topic.
type arrival struct {
	content
	to string
	// optional is set if it need not appear.
	optional bool

	// The rest is for a pending record. It is stored in the delay topic from.
	from         string
	at           position
	written, due time.Time
	// throttled is how long the producer took to write it. Its delay may count from the end of that time.
	throttled time.Duration
	// repeats is set if it may arrive although it was delivered before.
	// reverts is set if a plan has warned that it may replace a newer value.
	repeats, reverts bool
}

// snapshot is the model at a time for which there is a restore point.
type snapshot struct {
	time time.Time
	*model
}

func newModel() *model { return &model{topics: map[string]*topic{}, facts: map[fact]bool{}} }

func newTopic(name string) *topic {
	return &topic{name: name, source: name, records: map[position]record{}, handled: map[position]bool{}}
}

func (m *model) clone() *model {
	c := &model{topics: map[string]*topic{}, settings: m.settings.clone(), expected: slices.Clone(m.expected), facts: maps.Clone(m.facts)}
	for name, t := range m.topics {
		same := *t
		same.records, same.handled = maps.Clone(t.records), maps.Clone(t.handled)
		c.topics[name] = &same
	}
	return c
}

func (m *model) has(e event, label string) bool { return m.facts[fact{e, label}] }

func (m *model) note(e event, label string) { m.facts[fact{e, label}] = true }

func (m *model) topicNames() []string { return slices.Sorted(maps.Keys(m.topics)) }

// stored returns the records that can be read, in their order.
func (t *topic) stored() []record {
	all := slices.SortedFunc(maps.Values(t.records), func(a, b record) int { return a.compare(b.position) })
	return slices.DeleteFunc(all, func(r record) bool { return r.removed })
}

// holds reports whether a record with the label can be read.
func (t *topic) holds(label string) bool {
	return t.any(func(r record) bool { return r.label == label && !r.removed })
}

// any also looks at the removed records.
func (t *topic) any(match func(record) bool) bool {
	for _, r := range t.records {
		if match(r) {
			return true
		}
	}
	return false
}

// pending returns what a delay topic holds.
func (m *model) pending(delayTopic string) []arrival {
	return slices.DeleteFunc(slices.Clone(m.expected), func(a arrival) bool { return a.from != delayTopic })
}

// isOwed reports whether a pending record has still to be delivered. Another delay topic may have done that.
func (m *model) isOwed(a arrival) bool { return !a.optional && !m.has(delivered, a.label) }

// giveUp takes a pending record out of its delay topic.
func (m *model) giveUp(a arrival) {
	m.note(cancelled, a.label)
	m.forget(a)
}

func (m *model) forget(a arrival) {
	m.expected = slices.DeleteFunc(m.expected, func(other arrival) bool { return other == a })
}

func (m *model) dueTimes() (times []time.Time) {
	for _, a := range m.expected {
		if a.from != "" && !m.settings.paused(a.from) {
			times = append(times, a.due, a.due.Add(a.throttled))
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// delayTopicsOf returns those that deliver to a target.
func (m *model) delayTopicsOf(target string) []string {
	return slices.DeleteFunc(m.topicNames(), func(name string) bool { return m.settings.target(name) != target })
}
