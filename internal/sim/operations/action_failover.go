package operations

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
)

// failover lets the mirror fall behind, and the application's site fail. That site is back after the command.
//
// Only the application runs while the mirror falls behind: the model cannot take back half of an action.
func (w *world) failover(c choice) bool {
	if !w.standby.follows() {
		return w.reverse(c)
	}
	w.failoverAfter(c, func() {
		switch c.IntN(5) {
		case 0, 1:
			w.disturbLink(c)
		case 2, 3:
			w.pauseMirror(c)
		}
	})
	return true
}

// failoverAfter calls disturb once the mirror has caught up.
func (w *world) failoverAfter(c choice, disturb func()) {
	f := w.newFailover(c)
	disturb()
	for range 1 + c.IntN(2) {
		w.extraRound()
	}
	w.journal.command("# the nodes of %s stop until the failover is done", w.site.bootstrap())
	w.site.stop()
	f.open()
	w.site.start()

	running := w.changeSites()
	f.dropMissing()
	w.notePauses(running)
	f.rewindReaders()
	f.rewindDelays()
	f.warn()
	w.restartDelays(c, running)
}

// failover is one run of that action. It takes out of the model what has not arrived.
type failover struct {
	*world
	// copied is a model of which all has arrived.
	copied     *model
	consistent bool
}

func (w *world) newFailover(c choice) *failover {
	return &failover{world: w, copied: w.catchUp(), consistent: w.standby.consistent && c.IntN(3) > 0}
}

func (w *world) extraRound() {
	w.journal.command("# the application runs a round")
	w.runRound()
}

func (f *failover) open() {
	if f.consistent {
		f.mirror("failover", "--consistent --execute")
	} else {
		f.mirror("failover", "--execute")
	}
}

func (f *failover) dropMissing() {
	f.standby.unmirrored = map[string][]record{}
	for _, name := range f.topicNames() {
		t, stored := f.topics[name], f.readTopic(name).records
		for _, r := range slices.SortedFunc(maps.Values(t.records), func(a, b record) int { return a.compare(b.position) }) {
			if before, copied := f.copied.topics[name].records[r.position]; copied {
				t.records[r.position] = before // what has replaced it may be missing
			} else if !slices.ContainsFunc(stored, r.isAt) {
				f.drop(t, r, stored)
			}
		}
		t.recallTombstones()
	}
}

// drop keeps a record that compaction may have removed after it arrived.
func (f *failover) drop(t *topic, r record, stored []*kgo.Record) {
	replaces := func(got *kgo.Record) bool {
		return got.Partition == r.partition && got.Offset > r.offset && string(got.Key) == r.key
	}
	if f.settings.compacted(t.name) && slices.ContainsFunc(stored, replaces) {
		return
	}
	delete(t.records, r.position)
	f.standby.unmirrored[t.name] = append(f.standby.unmirrored[t.name], r)
	if !r.isLetter() && !f.copied.has(delivered, r.label) {
		delete(f.facts, fact{delivered, r.label})
	}
}

// rewindReaders lets them repeat their work since the copy. They must if its output is missing.
func (f *failover) rewindReaders() {
	outputs := map[string]string{payments: ledger}
	for _, q := range queues {
		outputs[q.topic] = q.letters()
	}
	for input, output := range outputs {
		t := f.topics[input]
		for at := range t.handled {
			r, arrived := t.records[at]
			undone := slices.ContainsFunc(f.standby.unmirrored[output], func(out record) bool {
				return out.message == r.message && (!out.isLetter() || out.origin == at)
			})
			switch {
			case f.copied.topics[input].handled[at]:
			case !arrived:
				delete(t.handled, at)
			case undone:
				delete(t.handled, at)
				delete(f.facts, fact{failed, r.id})
			case input != payments || !f.consistent:
				t.repeatable = append(t.repeatable, at)
				f.mustWarn(!f.consistent, client.OffsetsOutdated, input)
			}
		}
	}
	for _, payment := range f.standby.unmirrored[payments] {
		if f.consistent && f.topics[ledger].holds(payment.label) {
			fail(lost, payments, "the cut lacks %s, and has its booking", payment.id)
		}
	}
}

// rewindDelays expects what the delay topics have, unless its delivery or its cancel has arrived too.
func (f *failover) rewindDelays() {
	for _, name := range f.topicNames() {
		if f.settings.target(name) == "" {
			continue
		}
		stored, copied := f.readTopic(name).records, f.copied.pending(name)
		has := func(key, id string) bool {
			return slices.ContainsFunc(stored, func(got *kgo.Record) bool { return header(got, key) == id })
		}
		all := slices.Clone(copied)
		for _, a := range f.delayed {
			isNew := !slices.ContainsFunc(copied, func(other arrival) bool { return other.label == a.label })
			if a.from == name && isNew && has(idHeader, a.id) && !f.copied.has(cancelled, a.label) {
				all = append(all, a)
			}
		}
		f.expected = slices.DeleteFunc(f.expected, func(a arrival) bool { return a.from == name })
		for _, a := range all {
			if !has(cancelHeader, a.id) && !f.copied.has(cancelled, a.label) {
				delete(f.facts, fact{cancelled, a.label})
			}
			settled := f.has(cancelled, a.label) && has(cancelHeader, a.id) || f.consistent && f.has(delivered, a.label)
			if !settled || f.copied.settings.paused(name) && !has(cancelHeader, a.id) {
				f.expected = append(f.expected, a)
			}
		}
	}
}

func (f *failover) warn() {
	f.mustWarn(f.standby.consistent && !f.consistent, client.RecordsRepeated, "")
	for _, given := range f.plan.given {
		if config.IsInternal(given.Topic) {
			f.mayWarn(true, given.Code, given.Topic)
		}
	}
	for _, name := range f.topicNames() {
		f.mustWarn(true, client.RecordsLost, name) // a plan does not know what the source got
		f.mayWarn(f.consistent, client.RecordsDeleted, name)
		f.mayWarn(!f.consistent, client.OffsetsOutdated, name)
		f.mayWarn(!f.consistent, client.TransactionAborted, name)
	}
}
