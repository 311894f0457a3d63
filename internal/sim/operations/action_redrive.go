package operations

import (
	"slices"
	"strings"

	"ottla/internal/cli"
	"ottla/internal/client"
)

const fromBeginning = "--from beginning"

// redriveHints are the flags with which an operator goes on, if the error of a redrive names them.
var redriveHints = []string{fromBeginning, "--skip-missing", "--skip-refused"}

// redrive takes the letters from the group's topic, or from a restored copy of it.
func (w *world) redrive(c choice) bool {
	q := queueFor(c)
	names := slices.DeleteFunc(w.topicNames(), func(name string) bool { return w.topics[name].source != q.letters() })
	letters := w.topics[pick(c.Rand, names)]
	r := redrive{world: w, queue: q, letters: letters}
	r.run()
	for _, letter := range letters.stored() {
		r.expectCopy(letter)
	}
	r.warnOfVanished()
	// The copies of an attempt that fails halfway are aborted.
	w.mayWarn(len(letters.stored()) > 0 && !w.settings.readsCommitted(q.group), client.RecordsRepeated, q.topic)
	return true
}

// redrive is one run of that action.
type redrive struct {
	*world
	queue   queue
	letters *topic
	// hints are those that it has needed.
	hints []string
}

func (r *redrive) run() {
	line := "group redrive " + r.queue.group + " --execute"
	if r.letters.name != r.queue.letters() {
		line += " --dead-letter-topic " + r.letters.name
	}
	for out := r.tryWithinQuota(line); out.code != cli.ExitOK; out = r.tryWithinQuota(line) {
		i := slices.IndexFunc(redriveHints, func(hint string) bool {
			return strings.Contains(out.stderr, hint) && !slices.Contains(r.hints, hint)
		})
		if i < 0 {
			fail(stuck, r.letters.name, "the redrive stops, and names no way on: %s", strings.TrimSpace(out.stderr))
		}
		r.hints = append(r.hints, redriveHints[i])
		line += " " + redriveHints[i]
	}
}

// warnOfVanished knows that only its progress tells a redrive whether a deleted letter was done.
func (r *redrive) warnOfVanished() {
	t := r.letters
	r.mustWarn(t.vanished && t.progress, client.DeadLettersSkipped, t.name)
	r.mayWarn(!t.progress && t.written > int64(len(t.stored())), client.DeadLettersSkipped, t.name)
	t.progress, t.vanished = true, false
}

// expectCopy decides what must become of a letter.
func (r *redrive) expectCopy(letter record) {
	target, done := r.topics[r.queue.topic], r.has(redriven, letter.label)
	r.note(redriven, letter.label)
	inDoubt := slices.Contains(r.hints, fromBeginning)
	r.mayWarn(inDoubt, client.RecordsRepeated, target.name)
	if done && !inDoubt {
		return
	}
	superseded := r.isSuperseded(target, letter.message)
	missing := letter.bare && !target.holdsOriginal(letter)
	// It has failed in another restore of the same records. That topic is gone, so nothing shows that they are the same.
	untraceable := letter.bare && letter.failedIn != target.id && !slices.Contains(target.former, letter.failedIn)
	refusable := r.settings.mayRefuse(target.name, letter.message)
	r.mayWarn(letter.aborted || superseded || missing || untraceable || refusable, client.DeadLettersSkipped, r.letters.name)
	r.mustWarn(missing && !done && !r.hasOriginal(letter), client.DeadLettersSkipped, r.letters.name)
	if letter.aborted || done && !r.warned(client.RecordsRepeated, target.name) {
		return
	}
	optional := done || superseded || missing || refusable || untraceable && r.warned(client.DeadLettersSkipped, r.letters.name)
	r.expected = append(r.expected, arrival{content: letter.message.content(), to: target.name, optional: optional})
}

func (t *topic) holdsOriginal(letter record) bool {
	original, found := t.records[letter.origin]
	return found && original.message == letter.message && !original.removed
}

// hasOriginal also looks at restored copies.
func (m *model) hasOriginal(letter record) bool {
	return slices.ContainsFunc(m.topicNames(), func(name string) bool { return m.topics[name].holdsOriginal(letter) })
}

// isSuperseded reports whether a compacted topic has had a newer record with the key.
func (w *world) isSuperseded(t *topic, m *message) bool {
	return w.settings.compacted(t.name) && t.any(func(r record) bool { return r.key == m.key && r.number > m.number })
}
