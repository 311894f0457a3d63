package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/facts"
)

// Topic has the facts about a topic.
type Topic struct {
	facts.Topic
	Name string
	Now  time.Time
	// Open has the oldest open transaction of each partition that has one.
	Open map[int32]OpenTxn
	// Keys has the keys of the latest records in the partitions that WantsKeys names.
	Keys map[int32][]string
	// Similar has the topics that IsSimilar accepts, if WantsSimilar asks for them.
	Similar []Topic
	Denials []facts.Event
}

// OfTopic diagnoses a topic.
func OfTopic(t Topic) (r Result) {
	r.denials(t.Now, filter(t.Denials, func(e facts.Event) bool { return len(t.Partitions) == 0 || !isCreation(e) }), "Topic", t.Name)
	for _, e := range slices.Backward(eventsAfter(t.Events, t.Now.Add(-recent), facts.Refused)) {
		if e.Request == "Produce" {
			r.refusedEvent(t.Now, e)
		}
	}
	t.similarTopics(&r)
	for _, partition := range slices.Sorted(maps.Keys(t.Open)) {
		r.openTransaction(t.Now, t.Name, partition, t.Open[partition], t.Open[partition].isOverdue(t.Now))
	}
	t.oldTimestamps(&r)
	if found := t.futureTimestamps(&r); !found {
		t.retentionWaits(&r)
	}
	t.compactionWaits(&r)
	t.producerChurn(&r)
	t.mixedPartitioners(&r)
	if hot, share := t.hottest(); share > 0 {
		r.note(t.hotPartition(hot, share))
	}
	return r.explained()
}

func (t *Topic) active(clients []facts.TopicClient) []facts.TopicClient {
	return filter(clients, func(c facts.TopicClient) bool { return t.Now.Sub(c.LastSeen) < recent })
}

// deleted is for a group that still has partitions of the topic.
func (t *Topic) deleted(r *Result) {
	changes := eventsAfter(t.Events, time.Time{}, facts.TopicCreated, facts.TopicAutoCreated, facts.TopicDeleted)
	if n := len(changes); n > 0 && changes[n-1].Kind == facts.TopicDeleted && len(t.Partitions) == 0 {
		r.add(Diagnosis{
			Code:    TopicDeleted,
			Message: fmt.Sprintf("Client %s deleted the topic %s %s ago, with the group's offsets in it.", who(changes[n-1].Client), t.Name, span(t.Now.Sub(changes[n-1].Time))),
			Remedy:  "Create or restore the topic, or change the members' subscription.",
		})
	}
}

func (t *Topic) producerChurn(r *Result) {
	for _, c := range t.active(t.Writers) {
		if over := c.LastSeen.Sub(c.FirstSeen); c.ProducerIDs >= 20 && over >= 10*time.Second && float64(c.ProducerIDs) >= 10*over.Minutes() {
			r.add(Diagnosis{
				Code: ProducerChurn, Command: []string{"client", "top"},
				Message: fmt.Sprintf("Client %s has used %d producer ids in %s, so it probably creates a producer for each record.", who(c.Client), c.ProducerIDs, span(over)),
				Remedy:  "Create one producer, and share it. Each new one costs connections and the brokers' memory.",
			})
		}
	}
}

// WantsSimilar reports whether a typing error in a name could explain the state of the topic.
func (t *Topic) WantsSimilar() bool {
	return t.awaitsFirstRecord() || t.unread() && len(t.autoCreations()) > 0
}

func (t *Topic) awaitsFirstRecord() bool {
	return len(t.active(t.Readers)) > 0 && !slices.ContainsFunc(t.Partitions, func(p facts.Partition) bool { return p.End > 0 })
}

func (t *Topic) unread() bool { return len(t.active(t.Writers)) > 0 && len(t.active(t.Readers)) == 0 }

func (t *Topic) autoCreations() []facts.Event {
	return eventsAfter(t.Events, time.Time{}, facts.TopicAutoCreated)
}

// IsSimilar reports whether two names differ by one wrong, missing or swapped letter. Digits differ on purpose.
func IsSimilar(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	swapped := len(a) == 2 && b == a[1:]+a[:1]
	return (swapped || max(len(a), len(b)) == 1) && !strings.ContainsAny(a+b, "0123456789")
}

// SimilarNames returns the names that IsSimilar accepts, unless they are so many that they are a naming scheme.
func SimilarNames(name string, all []string) []string {
	const maxSimilar = 5
	if names := filter(all, func(other string) bool { return IsSimilar(name, other) }); len(names) <= maxSimilar {
		return names
	}
	return nil
}

// similarTopics finds a producer and a consumer that miss each other, because one of them has created a topic by mistake.
// It is a note if the other topic has both, because then the two may be siblings.
func (t *Topic) similarTopics(r *Result) {
	for _, other := range t.Similar {
		written, read := t, &other
		if t.awaitsFirstRecord() {
			written, read = read, written
		}
		switch {
		case len(written.autoCreations()) > 0 && written.unread() && len(t.active(read.Readers)) > 0:
			r.addOrNote(len(t.active(read.Writers)) == 0, misspelled(written, written, read))
		case len(read.autoCreations()) > 0 && read.awaitsFirstRecord() && len(t.active(written.Writers)) > 0:
			r.addOrNote(len(t.active(written.Readers)) == 0, misspelled(read, written, read))
		}
	}
}

func misspelled(created, written, read *Topic) Diagnosis {
	e, verdict := created.autoCreations()[0], "A name is probably misspelled"
	if len(read.active(read.Writers))+len(written.active(written.Readers)) > 0 {
		verdict = "Two topics have similar names"
	}
	return Diagnosis{
		Code: SimilarTopic,
		Message: fmt.Sprintf("%s: %s writes to %s, but %s reads %s. The broker created %s automatically %s ago, when %s asked for it.",
			verdict, who(written.Writers[0].Client), written.Name, who(read.Readers[0].Client), read.Name, created.Name, span(created.Now.Sub(e.Time)), who(facts.Client{ID: e.Client.ID})),
		Remedy: "Unless that is intended, correct the name. With auto.create.topics.enable=false on the brokers, such a client gets an error.",
	}
}
