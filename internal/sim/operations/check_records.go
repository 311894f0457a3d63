package operations

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	deadletter "ottla/internal/client/redrive"
)

// checkRecords reads all topics as their teams, until nothing that is due is missing.
// Each record that has come or gone needs a cause in the model.
func (w *world) checkRecords() {
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		w.compareTopics()
		late := slices.IndexFunc(w.expected, w.isOverdue)
		if late < 0 {
			return
		}
		if a := w.expected[late]; time.Now().After(deadline) {
			fail(stuck, a.to, "%s does not arrive", a.content)
		}
	}
}

func (w *world) compareTopics() {
	for _, name := range w.topicNames() {
		w.compare(w.topics[name], w.readTopic(name))
	}
}

func (w *world) readTopic(name string) (r *topicReader) {
	team := teamOf(name)
	eventually(name, func() error {
		listed, err := w.listTopics(team)
		if err != nil {
			return err
		}
		for _, t := range listed {
			if teamOf(*t.Topic) != team {
				fail(exposed, *t.Topic, "team %s sees the topic", team)
			}
		}
		i := slices.IndexFunc(listed, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == name })
		if i < 0 {
			return fmt.Errorf("team %s does not see the topic", team)
		}
		r = &topicReader{client: w.site.client(team), name: name}
		return r.read(listed[i])
	})
	return r
}

func (w *world) compare(t *topic, read *topicReader) {
	t.extent = read.extent
	if w.settings.target(t.name) != "" {
		return // its records count when they are delivered
	}
	present := map[position]bool{}
	for _, got := range read.records {
		at := position{got.Partition, got.Offset}
		present[at] = true
		known, seen := t.records[at]
		if !seen {
			known = w.admit(t, got)
		}
		checkContent(t, known, got)
		known.removed = false // a restore point can be older than a compaction
		t.records[at] = known
	}
	for _, r := range t.stored() {
		if !present[r.position] {
			w.remove(t, r, present)
		}
	}
}

func labelOf(r *kgo.Record) string {
	if id := header(r, deadletter.LetterTopicID); id != "" {
		return letterLabel(id, header(r, deadletter.LetterPartition), header(r, deadletter.LetterOffset))
	}
	return header(r, idHeader)
}

func letterLabel(topicID, partition, offset any) string {
	return fmt.Sprintf("%v:%v:%v", topicID, partition, offset)
}

func (c content) String() string {
	if c.isLetter() {
		return "the letter of " + c.id
	}
	return c.id
}

func checkContent(t *topic, known record, got *kgo.Record) {
	switch {
	case labelOf(got) != known.label:
		fail(lost, t.name, "%s has replaced %s at %v", labelOf(got), known.content, known.position)
	case known.bare:
	case string(got.Key) != known.key || !bytes.Equal(got.Value, known.value):
		fail(lost, t.name, "%s has another key or value", known.content)
	case known.large && got.Attrs.CompressionType() == 0:
		fail(inflated, t.name, "%s was written with compression, and is stored without", known.content)
	}
}

// admit finds the cause of a new record.
func (w *world) admit(t *topic, got *kgo.Record) record {
	label := labelOf(got)
	i := slices.IndexFunc(w.expected, func(a arrival) bool { return a.to == t.name && a.label == label && w.mayArrive(a, got.Timestamp) })
	if at := (position{got.Partition, got.Offset}); w.standby != nil && w.wasOverlooked(t, label, at) {
		t.handled[at], t.repeatable = true, append(t.repeatable, at) // its groups may have passed it
		if i < 0 {
			return record{content: w.messages[label].content(), position: at, time: got.Timestamp}
		}
	}
	if i < 0 {
		w.failUnexpected(t, label)
	}
	a := w.expected[i]
	if w.settings.isRevoked(a) {
		fail(exposed, t.name, "%s has arrived against a denial", a.content)
	}
	w.expected = slices.Delete(w.expected, i, i+1)
	if a.from != "" {
		w.note(delivered, label)
	}
	r := record{content: a.content, position: position{got.Partition, got.Offset}, time: got.Timestamp, bare: header(got, idHeader) == ""}
	if w.settings.compacted(t.name) && !r.isLetter() && !a.reverts && t.hasNewerBefore(r) {
		fail(revived, t.name, "%s has replaced a newer value or the deletion of key %s", r.id, r.key)
	}
	return r
}

// wasOverlooked reports whether compaction took a record before any read. The other site may still have it.
func (w *world) wasOverlooked(t *topic, label string, at position) bool {
	m := w.messages[label]
	if m == nil || m.aborted || m.team != teamOf(t.name) || w.has(cancelled, label) || !w.settings.compacted(t.name) {
		return false
	}
	replaces := func(r record) bool {
		return r.partition == at.partition && r.offset > at.offset && r.key == m.key && r.number > m.number
	}
	return t.any(replaces) && !t.any(func(r record) bool { return r.label == label })
}

// hasNewerBefore looks at one partition. Between partitions Kafka has no order.
func (t *topic) hasNewerBefore(later record) bool {
	return t.any(func(r record) bool {
		return r.partition == later.partition && r.offset < later.offset && r.key == later.key && r.number > later.number
	})
}

func (w *world) mayArrive(a arrival, at time.Time) bool {
	if a.from == "" {
		return true
	}
	return !w.settings.paused(a.from) && !at.Before(a.due) && (!w.has(delivered, a.label) || a.repeats)
}

func (w *world) failUnexpected(t *topic, label string) {
	m := w.messages[label]
	switch {
	case m == nil:
		fail(doubled, t.name, "the record or letter %q has no cause", label)
	case m.team != teamOf(t.name):
		fail(exposed, t.name, "it has %s of team %s", label, m.team)
	case m.aborted:
		fail(revived, t.name, "%s was aborted, and is committed now", label)
	case w.has(cancelled, label):
		fail(revived, t.name, "%s was cancelled, and has arrived", label)
	case !w.has(delivered, label) && slices.ContainsFunc(w.expected, func(a arrival) bool { return a.label == label }):
		fail(early, t.name, "%s has arrived before its time, or during a pause", label)
	}
	fail(doubled, t.name, "%s has arrived once more, or after its deletion", label)
}

// remove finds the cause why a record is gone.
func (w *world) remove(t *topic, r record, present map[position]bool) {
	sameKey := func(other record) bool { return other.partition == r.partition && other.key == r.key && !other.bare }
	replaced := t.any(func(other record) bool { return sameKey(other) && other.offset > r.offset })
	uncovers := t.any(func(other record) bool { return sameKey(other) && other.offset < r.offset && present[other.position] })
	switch {
	case w.settings.expired(t.name, r.time) && !w.settings.retentionPaused():
	case !w.settings.compacted(t.name), !replaced && r.value != nil && !r.bare:
		fail(lost, t.name, "%s at %v is gone", r.content, r.position)
	case !replaced && uncovers:
		fail(revived, t.name, "the deletion of key %s is gone before its values", r.key)
	}
	w.noteVanished(t, r)
	r.removed = true
	t.records[r.position] = r
}

// noteVanished remembers a letter that goes before its turn.
func (w *world) noteVanished(t *topic, r record) {
	t.vanished = t.vanished || r.isLetter() && !w.has(redriven, r.label)
}

func (w *world) isOverdue(a arrival) bool {
	switch {
	case a.optional, w.settings.isRevoked(a):
		return false
	case w.isSuperseded(w.topics[a.to], a.message) && !a.isLetter():
		return false // compaction may have come before the read
	}
	return a.from == "" || w.isOwed(a) && w.hasItsTurn(a, 0)
}

// hasLapsed reports whether a record that need not arrive has had its time. It is an error if it comes later.
func (w *world) hasLapsed(a arrival) bool {
	return !a.isLetter() && (a.from == "" || w.hasItsTurn(a, time.Second) && !w.isOverdue(a))
}

// hasItsTurn reports whether a pending record has been due for some time, and nothing holds it back.
func (w *world) hasItsTurn(a arrival, since time.Duration) bool {
	return time.Since(a.due) >= since && !w.settings.paused(a.from) && !w.isBlocked(a.from, a.at.partition)
}

// isBlocked reports whether a partition of a delay topic waits for a record that its target refuses.
func (w *world) isBlocked(delayTopic string, partition int32) bool {
	return slices.ContainsFunc(w.pending(delayTopic), func(a arrival) bool {
		unfit := w.settings.mayRefuse(a.to, a.message) || w.settings.isRevoked(a) || int(partition) >= w.settings.partitions(a.to)
		return a.at.partition == partition && !time.Now().Before(a.due) && unfit
	})
}
