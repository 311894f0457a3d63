package raft

import (
	"errors"
	"slices"
	"time"

	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// loop is the state of run about its workers.
type loop struct {
	*Node
	saving, applying, snapshotting bool
	job                            *snapshotJob // the next job of the snapshotter
	unsaved                        []*saveTask  // failed because the disk is full; retried at the next tick
	full                           bool         // a full disk was logged
	ticks                          int          // since the start
	stride                         int          // ticks per period of the ticker
	savingTicks                    int          // since the saver got its work
	slowTicks                      int          // spent on slow saves in a row
	changed                        bool         // something was applied since the last snapshot
}

// run is the node's goroutine.
func (n *Node) run() {
	l := &loop{Node: n, stride: 1}
	l.stop(guard(l.serve))
}

// serve handles one event at a time until the node is closed or fails.
func (l *loop) serve() error {
	ticker := time.NewTicker(l.tick)
	defer ticker.Stop()
	if err := l.core.campaignAlone(); err != nil {
		return err
	}
	for worked := false; ; {
		if err := l.dispatch(); err != nil {
			return err
		}
		if worked { // after dispatch, which publishes the view
			xsync.Signal(l.progressed)
			worked = false
		}
		l.pace(ticker)
		l.core.watch.turn(false)
		select {
		case <-l.closing:
			return nil
		case <-ticker.C:
			l.core.watch.turn(true)
			for range l.stride {
				l.core.tick()
				l.checkpoint()
				l.retry()
				l.checkDisk()
			}
		case f := <-l.inbox:
			l.core.watch.turn(true)
			l.drain(f)
		case r := <-l.results:
			l.core.watch.turn(true)
			if err := l.take(r); err != nil {
				return err
			}
			worked = true
		}
	}
}

// pace sets the period of the ticker. While a leader is known, the loop wakes only as
// often as heartbeats are sent. An election needs every tick, because voters take turns.
func (l *loop) pace(ticker *time.Ticker) {
	stride := 1
	if l.core.leader >= 0 {
		stride = heartbeatTicks
	}
	if stride != l.stride {
		l.stride = stride
		ticker.Reset(time.Duration(stride) * l.tick)
	}
}

// drain runs all waiting calls, so that proposals that arrived together are
// written together.
func (l *loop) drain(f func(*core)) {
	f(l.core)
	for range inboxSize {
		select {
		case f := <-l.inbox:
			f(l.core)
		default:
			return
		}
	}
}

// take passes the result of a worker to the core.
func (l *loop) take(r result) error {
	switch {
	case r.saved != nil:
		return l.takeSaved(r)
	case r.applied != nil:
		return l.takeApplied(r)
	}
	l.snapshotting = false
	if storage.IsNoSpace(r.err) {
		l.logger.Warn("no space for a snapshot of the metadata log; it is tried again later", "error", r.err)
		return nil
	}
	return r.err
}

// takeSaved processes the saver's result. When the disk is full, all changes
// wait: entries that raft has decided to store cannot be withdrawn, and no
// message about them was sent. The whole work is retried at each tick.
func (l *loop) takeSaved(r result) error {
	var full *noSpaceError
	if errors.As(r.err, &full) {
		if !l.full {
			l.logger.Error("no space for the metadata log; changes of metadata wait", "error", r.err, "remedy", "free space and inodes on that disk, or enlarge it")
		}
		l.unsaved, l.full = r.saved, true
		return nil
	}
	l.saving, l.full = false, false
	if l.savingTicks <= quickTicks && slices.ContainsFunc(r.saved, func(t *saveTask) bool { return len(t.entries) > 0 }) {
		l.slowTicks = 0
	}
	if r.err != nil {
		return r.err
	}
	return l.core.saved(r.saved)
}

// retry hands the tasks that failed on a full disk to the saver again.
func (l *loop) retry() {
	if l.unsaved != nil {
		l.saves <- l.unsaved
		l.unsaved = nil
	}
}

func (l *loop) takeApplied(r result) error {
	l.applying = false
	if r.err != nil {
		return r.err
	}
	changed := l.core.votersChanged
	if err := l.core.finished(r.applied); err != nil {
		return err
	}
	if l.core.votersChanged != changed {
		l.core.toApply = append(l.core.toApply, &applyTask{saveVoters: true})
	}
	l.changed = l.changed || len(r.applied.entries) > 0
	if r.job != nil {
		// These are the voters at the job's index: nothing was applied since.
		r.job.voters, r.job.static = l.core.voters, l.core.static
		l.job, l.changed = r.job, false
	}
	return l.core.campaignAlone()
}

// checkpoint makes the idle applier check whether a snapshot is due by time or for a repair. It does
// so only at some ticks, because waking a goroutine is most of an idle node's work.
func (l *loop) checkpoint() {
	l.ticks++
	if l.ticks%electionTicks != 0 || l.applying || len(l.core.toApply) > 0 {
		return
	}
	// The voters are still unsaved if the disk was full.
	needed := !l.snapshotting && (!l.core.votersSaved() || l.store.repairAt(l.core.applied.offset) != nil)
	if needed || l.changed {
		l.core.toApply = append(l.core.toApply, &applyTask{saveVoters: needed})
	}
}

// dispatch hands pending work to idle workers and messages to the network.
func (l *loop) dispatch() error {
	c := l.core
	if err := c.collect(); err != nil {
		return err
	}
	l.publishView()
	if len(c.toSend) > 0 {
		if l.send != nil {
			l.send(slices.Clone(c.toSend))
		}
		c.toSend = nil
	}
	if !l.saving && len(c.toSave) > 0 {
		l.saving, l.savingTicks = true, 0
		l.saves <- c.toSave
		c.toSave = nil
	}
	if !l.applying && len(c.toApply) > 0 {
		l.applying = true
		l.applies <- c.toApply[0]
		c.toApply = slices.Delete(c.toApply, 0, 1)
	}
	if !l.snapshotting && l.job != nil {
		l.snapshotting = true
		l.jobs <- l.job
		l.job = nil
	}
	return nil
}

// stop ends the workers, fails waiting proposals, and closes done.
func (l *loop) stop(err error) {
	close(l.served)
	close(l.saves)
	close(l.applies)
	close(l.jobs)
	l.workers.Wait()
	for len(l.results) > 0 {
		r := <-l.results
		err = errors.Join(err, r.err)
	}
	l.mu.Lock()
	l.err = err
	l.mu.Unlock()
	why := ErrClosed
	if err != nil {
		why = errors.Join(ErrClosed, err)
	}
	l.core.failParked(why)
	l.core.leader = -1
	l.publishView()
	close(l.done)
}

// saver runs the saves that the loop hands over.
func (n *Node) saver() {
	for tasks := range n.saves {
		n.results <- result{saved: tasks, err: n.store.save(tasks)}
	}
}

// applying hands committed batches to the owner.
func (n *Node) applying() {
	for task := range n.applies {
		job, err := n.applier.run(task)
		n.results <- result{applied: task, job: job, err: err}
	}
}

// snapshotter writes snapshots.
func (n *Node) snapshotter() {
	for job := range n.jobs {
		n.results <- result{snapshotted: true, err: n.store.snapshot(job, n.retention)}
	}
}
