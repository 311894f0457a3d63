package operations

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/sites"
)

// reverse lets the site that the application has left follow the other. If it follows already, the two change places.
func (w *world) reverse(c choice) bool {
	b := w.standby
	if b.follows() {
		w.moveAsPlanned(c, func() {
			w.site, b.site = b.site, w.site // the command runs on the site that is to follow
			w.mirror("reverse", "--execute --from "+w.site.bootstrap())
			w.site, b.site = b.site, w.site
		})
		b.left = nil
		return true
	}
	w.mendLink()
	var owed map[string][]record
	w.at(b.site, func() { owed = w.stillUnmirrored() })
	var result sites.Reversed
	w.throttleReversal(func() { w.mirror("reverse", "--execute --from "+w.site.bootstrap()).decode(&result) })
	for _, name := range b.left.topicNames() {
		former := w.topics[name].former
		replaced := len(former) == 0 || former[len(former)-1] != b.left.topics[name].id
		w.mayWarn(b.unmirrored != nil || b.outdated[name], client.RecordsDeleted, name)
		w.mustWarn(len(owed[name]) > 0, client.RecordsDeleted, name)
		w.at(b.site, func() { w.checkSaved(name, owed[name], result.Saved) })
		if replaced { // the reversal copies it anew
			delete(b.outdated, name)
		}
	}
	b.left = nil
	w.catchUp()
	return true
}

// stillUnmirrored leaves out what retention or compaction has taken since the failover, or may take any moment.
func (w *world) stillUnmirrored() map[string][]record {
	left, still := w.standby.left, map[string][]record{}
	for name, records := range w.standby.unmirrored {
		stored := w.readTopic(name).records
		for _, r := range records {
			replaces := func(got *kgo.Record) bool {
				return got.Partition == r.partition && got.Offset > r.offset && string(got.Key) == r.key
			}
			mayGo := left.settings.expired(name, r.time) || left.settings.compacted(name) && slices.ContainsFunc(stored, replaces)
			if !mayGo && slices.ContainsFunc(stored, r.isAt) {
				still[name] = append(still[name], r)
			}
		}
	}
	return still
}

func (r record) isAt(got *kgo.Record) bool { return r.position == position{got.Partition, got.Offset} }

// checkSaved reads as the topic's team, which must keep its rights to those records.
func (w *world) checkSaved(name string, owed []record, saved []*sites.SavedTopic) {
	var stored []*kgo.Record
	for _, s := range saved {
		if s.Topic == name {
			stored = append(stored, w.readTopic(s.As).records...)
		}
	}
	for _, got := range stored {
		if m := w.messages[labelOf(got)]; m != nil && m.aborted {
			fail(revived, name, "%s was aborted, and is saved", m.id)
		}
	}
	for _, r := range owed {
		i := slices.IndexFunc(stored, func(got *kgo.Record) bool { return labelOf(got) == r.label })
		if i < 0 {
			fail(lost, name, "only the old site had %s, and it is not saved", r.content)
		}
		checkContent(w.topics[name], r, stored[i])
		stored = slices.Delete(stored, i, i+1)
	}
}
