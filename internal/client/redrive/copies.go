package redrive

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// A dead-letter topic and its restored copies have the same letters, and the progress of each is
// deleted with it. So a redrive of one commits the progress of all.

// findCopies returns the other topics that have some of the letters. The progress of a mirrored one is left to its mirror.
func (r *run) findCopies() (copies []*client.TopicIdentity) {
	self := r.identity()
	for _, name := range slices.Sorted(maps.Keys(r.topics.ByName)) {
		t := r.topics.ByName[name]
		if name != r.Topic && !r.topics.IsMirrored(name) && slices.ContainsFunc(r.scans, func(p *fetch.Scan) bool { return self.Shares(t.Identity, p.Partition) > 0 }) {
			copies = append(copies, t)
		}
	}
	return copies
}

func (r *run) offsetsOfCopies() (all []kmsg.TxnOffsetCommitRequestTopic) {
	for _, other := range r.copies {
		t := kmsg.TxnOffsetCommitRequestTopic{Topic: other.Name}
		for _, p := range r.scans {
			end, stored := r.identity().Shares(other.Identity, p.Partition), r.letters.stored[client.Partition{Topic: other.Name, Number: p.Partition}]
			if end > 0 && !stored.storedAs("") { // an operator's reset stays
				t.Partitions = append(t.Partitions, r.offsetOfCopy(p.Partition, stored, end))
			}
		}
		if len(t.Partitions) > 0 {
			all = append(all, t)
		}
	}
	return all
}

// offsetOfCopy adds the letters below end to the stored progress of another topic, which may be nil.
func (r *run) offsetOfCopy(partition int32, stored *progress, end int64) kmsg.TxnOffsetCommitRequestTopicPartition {
	own, after := r.letters.progress[partition], &progress{}
	if stored != nil {
		after.last = stored.last
		after.merged(stored, stored.end())
	}
	if stored == nil || stored.received {
		after.merged(&progress{next: own.next, chosen: own.chosen, ids: []string{r.letters.TopicID}}, end)
		return after.committed(partition, receivedMark+strings.Join(after.ids, ","))
	}
	// The other topic may still have the letters that vanished here before this redrive began.
	after.addRange(r.began[partition], min(own.next, end))
	return after.merged(&progress{chosen: own.chosen}, end).committed(partition, stored.ids[0])
}

func (r *run) warnOfCopies() {
	for _, t := range r.copies {
		if err := r.writer.unstored[t.Name]; err != nil && r.result.Letters > 0 {
			r.warn("%s has the same letters, and its progress is not stored, so a redrive from there may repeat them: %s", t.Name, client.Explain(err))
		}
	}
}

// unknownCopy returns the missing right, if without it a letter may have been redriven from another topic.
func (r *run) unknownCopy(id LetterID) error {
	self, alone := r.identity(), true
	for at, p := range r.letters.stored {
		other := r.topics.ByName[at.Topic]
		if p == nil || other == nil {
			continue
		}
		alone = false
		if err := cmp.Or(self.Unread, other.Unread); err != nil && at.Topic != r.Topic && at.Number == id.Partition && p.has(id.Offset) {
			return err
		}
	}
	if alone && r.producer >= 0 { // there was a redrive, and its topic may be deleted
		return self.Unread
	}
	return nil
}

// addRange leaves out a range that the metadata cannot hold. A redrive from there then stops.
func (p *progress) addRange(from, until int64) {
	switch {
	case from <= p.next:
		p.advance(until)
	case p.countOpen(from, until)+int64(len(p.chosen)) <= maxLetters:
		for offset := from; offset < until; offset++ {
			p.add(offset)
		}
	}
}
