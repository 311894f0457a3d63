package operations

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"ottla/internal/cli"
	"ottla/internal/client"
)

// trim deletes all records, or those from before the end of an earlier round.
func (w *world) trim(c choice) bool {
	t, before := w.topics[c.topic], w.earlier(c).time
	if w.settings.compacted(t.name) { // it must be refused, and so warn of nothing
		w.try("topic trim %s --before end --execute", t.name)
		return true
	}
	switch c.IntN(5) {
	case 0, 1:
		before = time.Now().Add(time.Millisecond)
		w.ottla("topic trim %s --before end --execute", t.name)
	case 2:
		w.ottla("topic trim %s --before @%s --execute", t.name, timeText(before))
	case 3:
		w.ottla("topic trim %s --before @%d --execute", t.name, before.UnixMilli())
	case 4: // a mistake, which must be refused or understood
		out := w.try("topic trim %s --before @%s --execute", t.name, strconv.FormatInt(before.UnixMicro(), 10))
		if out.code == cli.ExitUsage {
			return false
		}
		w.mustSucceed(out)
	}
	w.deleteRecords(t, before)
	return true
}

func timeText(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// earlier returns the snapshot of one of the last rounds.
func (w *world) earlier(c choice) snapshot {
	return w.snapshots[max(0, len(w.snapshots)-1-c.IntN(3))]
}

// deleteRecords takes the records before a time out of the model.
func (w *world) deleteRecords(t *topic, before time.Time) {
	before = before.Truncate(time.Millisecond)
	if w.standby != nil {
		w.standby.outdated[t.name] = true
	}
	w.mayWarn(t.offsets > 0, client.RecordsDeleted, t.name)
	for _, r := range t.stored() {
		if r.time.Before(before) {
			w.mustWarn(true, client.RecordsDeleted, t.name)
			w.noteVanished(t, r)
		}
	}
	maps.DeleteFunc(t.records, func(_ position, r record) bool { return r.time.Before(before) })

	w.mayWarn(len(w.pending(t.name)) > 0, client.PendingDeleted, t.name) // a plan counts them by partition
	w.expected = slices.DeleteFunc(w.expected, func(a arrival) bool {
		gone := a.from == t.name && a.written.Before(before)
		w.mustWarn(gone && w.isOwed(a), client.PendingDeleted, t.name)
		return gone
	})
	for _, name := range w.delayTopicsOf(t.name) { // their start can no longer see what was delivered
		w.mayWarn(w.settings.paused(name) && len(w.pending(name)) > 0, client.RecordsRepeated, name)
	}
}
