package operations

import (
	"fmt"
	"slices"
	"time"
)

// writers are the kinds of records of the application. A sequence has most of them, so that one fault does not hide all others.
var writers = []struct {
	name string
	// percent is the share of the sequences that have it.
	percent int
	write   func(*world, *producers)
}{
	{"payments", 75, (*world).writePayments},
	{"users", 75, (*world).writeUsers},
	{"delayed users", 75, (*world).writeDelayedUsers},
	{"jobs", 75, (*world).writeJobs},
	{"jobs without schema", 60, (*world).writeJunk},
	{"aborted jobs", 50, (*world).writeAbortedJob},
	{"large jobs", 30, (*world).writeLargeJobs},
	{"delayed jobs", 75, (*world).writeDelayedJobs},
	{"reminders", 75, (*world).writeReminders},
}

// A short delay ends just after the next action. A long one needs days to pass.
const shortDelay, longDelay = 3 * time.Second, 2 * day

func (w *world) writePayments(p *producers) {
	w.transact(p, true, payments, message{key: "ann"}, message{key: "bob"})
	if w.round%2 == 1 {
		w.transact(p, false, payments, message{key: "ann"})
	}
}

// writeUsers fails one value in each round. Two rounds later its key has a newer one, or is deleted.
func (w *world) writeUsers(p *producers) {
	key := func(round int) string { return fmt.Sprint("user", round%4) }
	w.write(p, users, message{key: key(w.round), fate: rejected})
	w.write(p, users, message{key: key(w.round + 2), tombstone: w.round%3 == 0})
}

func (w *world) writeDelayedUsers(p *producers) {
	w.write(p, usersLater, message{key: "guest", delay: shortDelay})
	w.write(p, usersLater, message{key: "guest", delay: shortDelay, tombstone: w.round%3 == 0})
}

func (w *world) writeJobs(p *producers) {
	w.write(p, jobs, message{key: "ann"})
	w.write(p, jobs, message{key: "ann", fate: rejected})
	w.write(p, jobs, message{key: "bob", fate: released})
}

func (w *world) writeJunk(p *producers) {
	w.write(p, jobs, message{key: "bob", junk: true, fate: rejected})
}

func (w *world) writeAbortedJob(p *producers) {
	if w.round%2 == 1 {
		w.transact(p, false, jobs, message{key: "ann", fate: rejected})
	}
}

func (w *world) writeLargeJobs(p *producers) {
	if w.round%4 == 2 {
		w.write(p, jobs, message{key: "bob", large: true, fate: rejected})
		w.write(p, jobsLater, message{key: "ann", large: true, delay: shortDelay})
	}
}

func (w *world) writeDelayedJobs(p *producers) {
	w.write(p, jobsLater, message{key: "bob", delay: shortDelay, fate: []fate{accepted, rejected}[w.round%2]})
}

// writeReminders cancels every second reminder a round later.
func (w *world) writeReminders(p *producers) {
	waiting := slices.DeleteFunc(w.pending(jobsLater), func(a arrival) bool { return time.Until(a.due) < time.Hour })
	if w.round%2 == 0 && len(waiting) > 0 {
		w.cancel(p, waiting[len(waiting)-1])
	}
	w.write(p, jobsLater, message{key: "ann", delay: longDelay})
}
