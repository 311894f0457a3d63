package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"ottla/internal/testkit/history"
	"ottla/internal/testkit/workload"
)

// tripPace is the pause of a client between two operations.
const tripPace = 300 * time.Millisecond

// applications are the clients that live through a whole trip.
type applications struct {
	history *history.History
	log     io.Writer // of the errors after which a client goes on
	all     []*application

	mu      sync.Mutex
	last    history.Value   // that was sent
	written []history.Value // acknowledged, and committed if in a transaction
	failure error           // the errors that would need a restart
}

// application uses one client as a user's program would. It aborts a transaction that
// fails, and goes on after a failed acknowledgement. Any other error ends it.
type application struct {
	*applications
	name, role   string
	call         tripClient
	transactions int

	// Guarded by mu.
	reached  [workload.Partitions]history.Value // the highest that was written, or read and acknowledged
	accepted map[history.Value]bool             // has the values that were read; true after their acknowledgement
	ended    bool
}

func (s *applications) start(ctx context.Context, library string, roles []string, clients []tripClient) {
	for i, role := range roles {
		a := &application{applications: s, name: library + "-" + role, role: role, call: clients[i]}
		step := map[string]func() error{roleIdempotent: a.produce, roleTransactional: a.transact}[role]
		if step == nil {
			step, a.accepted = a.consume, map[history.Value]bool{}
		}
		s.all = append(s.all, a)
		go a.run(ctx, step)
	}
}

func (a *application) run(ctx context.Context, step func() error) {
	var err error
	for tick := time.Tick(tripPace); err == nil && ctx.Err() == nil; <-tick {
		err = step()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended = true; err != nil {
		a.failure = errors.Join(a.failure, fmt.Errorf("%s: %w", a.name, err))
	}
}

// note logs an error and reports whether there was none.
func (a *application) note(err error) bool {
	if err != nil {
		fmt.Fprintln(a.log, a.name, "goes on after:", err)
	}
	return err == nil
}

// send writes one value to each partition.
func (a *application) send(txn *history.Txn) (values [workload.Partitions]history.Value, err error) {
	var args []any
	a.mu.Lock()
	for i := range values {
		a.last = a.history.Send(history.Send{To: history.Partition{Topic: workload.Topic, ID: int32(i)}, Producer: a.name, Txn: txn})
		values[i], args = a.last, append(args, a.last)
	}
	a.mu.Unlock()
	offsets, err := a.call("send", args...)
	for i := 0; err == nil && i < len(values); i++ {
		a.history.Acked(values[i], offsets[i])
	}
	return values, err
}

func (a *application) wrote(values [workload.Partitions]history.Value) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reached, a.written = values, append(a.written, values[:]...)
}

func (a *application) produce() error {
	values, err := a.send(nil)
	if err == nil {
		a.wrote(values)
	}
	return err
}

// transact aborts every fourth transaction. Most of the time one is open, so that a
// new leader or coordinator has to take it over.
func (a *application) transact() error {
	if _, err := a.call("begin"); err != nil {
		return err
	}
	txn := new(history.Txn)
	values, err := a.send(txn)
	<-time.After(2 * tripPace)
	a.transactions++
	if !a.note(err) || a.transactions%4 == 0 {
		a.history.SetState(txn, history.Aborted)
	} else {
		a.history.SetState(txn, history.Committing)
		if _, err := a.call("commit"); a.note(err) {
			a.history.SetState(txn, history.Committed)
			a.wrote(values)
			return nil
		}
	}
	_, err = a.call("abort")
	return err
}

func (a *application) consume() error {
	numbers, err := a.call("poll")
	if err != nil || len(numbers) == 0 {
		return err
	}
	var records []history.Record
	for n := range slices.Chunk(numbers, 3) {
		r := history.Record{Partition: history.Partition{Topic: workload.Topic, ID: int32(n[0])}, Offset: n[1], Value: history.Value(n[2])}
		a.history.Read(history.Reader{Name: a.name, Group: true, Shared: a.role == roleShare}, r)
		records = append(records, r)
	}
	_, err = a.call("acknowledge")
	acknowledged := a.note(err)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range records {
		if a.role == roleShare && a.accepted[r.Value] {
			a.history.Report("redelivery", "%s got %v after it had accepted it", a.name, r)
		}
	}
	for _, r := range records {
		if a.accepted[r.Value] = acknowledged; acknowledged {
			a.reached[r.Partition.ID] = max(a.reached[r.Partition.ID], r.Value)
		}
	}
	return nil
}

// await waits until a condition holds for every application.
func (s *applications) await(c *Cluster, what string, holds func(*application) bool) {
	c.t.Helper()
	c.Eventually(what, func() (missing error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.check(s.failure)
		for _, a := range s.all {
			if !holds(a) {
				missing = errors.Join(missing, fmt.Errorf("%s is at the values %v of %d", a.name, a.reached, s.last))
			}
		}
		return missing
	})
}

// awaitProgress waits until each application is done with a new value in every partition.
func (s *applications) awaitProgress(c *Cluster) {
	c.t.Helper()
	s.mu.Lock()
	last := s.last
	s.mu.Unlock()
	s.await(c, "progress", func(a *application) bool { return slices.Min(a.reached[:]) > last })
}

// awaitReads waits until each consumer has read all that was written so far. The history
// allows gaps in a share group. It returns the number of these records.
func (s *applications) awaitReads(c *Cluster) int {
	c.t.Helper()
	s.mu.Lock()
	written := s.written
	s.mu.Unlock()
	s.await(c, "all records in all groups", func(a *application) bool {
		return a.accepted == nil || !slices.ContainsFunc(written, func(v history.Value) bool {
			_, read := a.accepted[v]
			return !read
		})
	})
	return len(written)
}
