package operations

import (
	"slices"
	"strings"
	"time"
)

const (
	admin    = "admin"
	password = "secret"
)

// teams own the names that begin with theirs, also behind "dlq.".
var teams = []string{"bank", "shop"}

func teamOf(name string) string {
	team, _, _ := strings.Cut(strings.TrimPrefix(originalOf(name), "dlq."), ".")
	return team
}

const (
	payments   = "bank.payments"
	ledger     = "bank.ledger"
	users      = "shop.users"
	usersLater = "shop.users.later"
	jobs       = "shop.jobs"
	jobsLater  = "shop.jobs.later"
)

// topicSpec is a topic as the application creates it.
type topicSpec struct {
	part, name string
	// flags are those of topic create.
	flags string
}

const (
	tiered       = "-c remote.storage.enable=true -c segment.ms=3000 -c local.retention.ms=1000"
	takesLetters = "-c errors.deadletterqueue.group.enable=true"
	delaysTo     = "-c ottla.run.as=" + timer + " -c ottla.delay.target="
)

var topics = []topicSpec{
	{"ledger", payments, "-p 2 -c ottla.durability=page-cache"},
	{"ledger", ledger, tiered},

	{"table", users, "-c cleanup.policy=compact -c segment.ms=3000 -c min.cleanable.dirty.ratio=0.01"},
	{"table", usersLater, delaysTo + users},
	{"table", "dlq." + users, takesLetters},

	{"queue", jobs, "-p 2 " + tiered},
	{"queue", jobsLater, delaysTo + jobs},
	{"queue", "dlq." + jobs, takesLetters},
}

func partOf(topic string) string {
	return topics[slices.IndexFunc(topics, func(t topicSpec) bool { return t.name == topic })].part
}

// setUp has no check of its own: the first round compares all that it has created.
func (w *world) setUp() {
	w.site.start()
	for _, team := range teams {
		w.ottla("acl allow %[1]s --operation all --topic %[1]s.* --topic dlq.%[1]s.* --group %[1]s.* --transactional-id %[1]s.*", team)
	}
	w.ottla("acl allow %s --operation write --topic shop.*", timer)
	for _, t := range topics {
		w.ottla("topic create %s %s", t.name, t.flags)
		w.topics[t.name] = newTopic(t.name)
	}
	for _, q := range queues {
		w.ottla("group config %s %s", q.group, q.flags())
	}
	w.files["job.avsc"] = `"string"`
	w.ottla("schema create %s-value job.avsc", jobs)
	w.setQuotas()
	w.settings = w.readSettings()
}

// runRound lets the application do what has waited, and leave new work for the next action to meet.
// Its clients start anew, as they must after a restore.
func (w *world) runRound() {
	w.round++
	w.journal.logf("round %d", w.round)
	time.Sleep(2 * time.Second) // a backoff ends, and a short delay
	w.checkSettings()
	w.checkRecords()

	backlog := w.backlog()
	clients := w.newProducers()
	defer clients.close()
	w.bookPayments(clients)
	for _, q := range queues {
		w.work(q)
	}
	for _, writer := range writers {
		if slices.Contains(w.writers, writer.name) {
			writer.write(w, clients)
		}
	}

	w.awaitPoint()
	w.checkRecords()
	w.checkHandled(backlog)
	w.expected = slices.DeleteFunc(slices.Clone(w.expected), w.hasLapsed)
	w.snapshots = append(w.snapshots, snapshot{time.Now(), w.model.clone()})
	time.Sleep(time.Millisecond) // or a restore to the snapshot's time could include the next action
}

// awaitPoint waits until a restore point has the present state, and no delayed record is about to change it.
func (w *world) awaitPoint() {
	const saving, margin = 3 * pointInterval, time.Second
	end := time.Now().Add(saving)
	for _, due := range w.dueTimes() {
		if due.After(time.Now().Add(-margin)) && due.Before(end.Add(margin)) && due.Add(saving).After(end) {
			end = due.Add(saving)
		}
	}
	time.Sleep(time.Until(end))
}
