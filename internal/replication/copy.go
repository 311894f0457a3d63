package replication

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/xsync"
)

const (
	// repairInterval is the time between two searches for known damage.
	repairInterval = 5 * time.Second
	// copyPause is the longest time before a copy that failed is tried again.
	copyPause = 10 * time.Minute
	// nearBytes ends the catching up: once a step copies no more than this, appends are stopped for the
	// rest.
	nearBytes = 256 << 10
)

// moves carries out the moves between log dirs, one at a time.
func (s *Service) moves(m *replica.Manager) {
	throttle := iosched.NewThrottle(s.o.Elapsed, func() int64 { return s.o.Config().Replication.MoveRate })
	for pause := copyPause; xsync.SleepOrWake(s.ctx, pause, m.Moved()); {
		pause = copyPause
		for p := range m.All() {
			move := p.Move()
			if move == nil {
				continue
			}
			err := (&copier{service: s, replicas: m, partition: p, move: move, throttle: throttle}).run(move.To)
			switch {
			case s.ctx.Err() != nil:
				return
			case errors.Is(err, storage.ErrExists):
				pause = checkInterval // a repair is copying the log, and will stop because of the move
			case !move.End():
			case errors.Is(err, logfile.ErrClosed): // the replica was removed
			case err != nil:
				s.o.Log.Error("cannot move a partition to another log dir", "log", p.Log().Path(), "error", err)
			default:
				s.o.Log.Info("moved a partition to another log dir", "log", p.Log().Path())
			}
			_ = m.SaveMoves() // storage logs the error; a stale entry only repeats a move
			s.assignDir(p, p.Log().DirID())
		}
	}
}

// assignDir tells the controller the log dir of a replica, until it has answered.
func (s *Service) assignDir(p *replica.Partition, dir [16]byte) {
	for s.o.AssignDir(s.ctx, p.TopicPartition(), dir) != nil {
		if !xsync.Sleep(s.ctx, checkInterval) {
			return
		}
	}
}

// retry is when a failed repair is tried again.
type retry struct{ at, pause time.Duration }

// repairs replaces the logs with known damage, one at a time. The pause after a failure
// doubles, because each attempt may copy the whole log.
func (s *Service) repairs(m *replica.Manager) {
	failed := map[*storage.Log]retry{}
	s.findAllDamage()
	for xsync.Sleep(s.ctx, repairInterval) {
		maps.DeleteFunc(failed, func(_ *storage.Log, r retry) bool { return s.o.Elapsed() > r.at+copyPause })
		var waits error
		for _, p := range m.WithDamage() {
			log := p.Log()
			offset, damaged := log.FirstDamage()
			if !damaged || s.o.Elapsed() < failed[log].at || p.Move() != nil {
				continue
			}
			c := copier{service: s, replicas: m, partition: p, unlinked: !log.CheckLinked()}
			var err error
			if !c.unlinked {
				err = c.probe(offset)
			}
			if errors.Is(err, errMayHaveRecords) {
				waits = fmt.Errorf("%s: %w", log.Path(), err)
			}
			if err != nil && !c.mayGiveUp(err) {
				continue // copying is useless until a replica has the records
			}
			file := log.Path()
			if ranges := log.Damaged(); len(ranges) > 0 {
				file = ranges[0].File
			}
			if err = c.run(log.DirID()); err == nil {
				s.o.Metrics.Repairs.Add(1)
				c.logRepair(file, offset)
			} else if s.ctx.Err() == nil {
				pause := min(max(repairInterval, 2*failed[log].pause), copyPause)
				failed[log] = retry{s.o.Elapsed() + pause, pause}
				s.o.Log.Error("cannot repair a partition", "log", log.Path(), "error", err, "next try in", pause)
			}
		}
		s.repairWaits.Store(&waits)
	}
}

// copier replaces the log of a partition with a copy; see storage.Future.
type copier struct {
	service   *Service
	replicas  *replica.Manager
	partition *replica.Partition
	// move and throttle are nil for a repair.
	move     *replica.Move
	throttle *iosched.Throttle
	// borrowsAll is true once a compacted log was unreadable, or a log had foreign batches. The copy then takes all records from
	// another replica. Each replica compacts by itself, so a mix of two logs could have a value without
	// its tombstone.
	borrowsAll bool
	// unlinked is true if somebody has removed a file that the log has open. The copy then needs no other replica.
	unlinked bool
	// givenUp has the ranges for which the copy has no records (accept_loss.go).
	givenUp []lostRange
}

func (c *copier) run(dir [16]byte) error {
	s := c.service
	f, err := s.o.Storage.NewFuture(c.partition.Log(), dir)
	if err != nil {
		return err
	}
	if c.move != nil {
		c.move.Future.Store(f)
		// The metadata names the new dir first. Otherwise a start without that dir
		// would create an empty log in the old one.
		if err = c.catchUp(f); err == nil {
			s.assignDir(c.partition, dir)
		}
	}
	if err == nil {
		err = c.catchUp(f)
	}
	if err == nil {
		err = c.replicas.Promote(c.partition, f, c.move)
	}
	return errors.Join(err, f.Close())
}

// catchUp copies the committed records until few are left.
func (c *copier) catchUp(f *storage.Future) error {
	for ctx := c.service.ctx; ctx.Err() == nil; {
		if c.partition.Move() != c.move {
			return replica.ErrMoveChanged
		}
		if delay := c.delay(0); delay > 0 {
			xsync.Sleep(ctx, delay)
			continue
		}
		goal, acceptsLoss := c.partition.HighWatermark(), c.acceptsLoss()
		if acceptsLoss { // followers cannot fetch past damage, so it may hold back the high watermark
			goal = c.partition.Log().EndOffset()
		}
		if c.borrowsAll && f.EndOffset() < goal && c.borrow(f.EndOffset(), false, f.Fill) == nil {
			f.KeepSource()
			continue
		}
		n, err := f.Copy(goal)
		if errors.Is(err, storage.ErrUnreadable) {
			if failure := c.fill(f, f.DamageEnd()); failure != nil {
				return errors.Join(err, failure)
			}
			continue
		}
		if acceptsLoss && err == nil && n == 0 && f.EndOffset() < goal {
			// The last records are missing. In a compacted log, a read does not take that for damage.
			if err := c.fill(f, goal); err != nil {
				return err
			}
			continue
		}
		c.delay(n)
		if err != nil || n == 0 || n <= nearBytes && f.EndOffset() >= goal {
			return err
		}
	}
	return c.service.ctx.Err()
}

// fill continues the copy where the log is unreadable: with the batches of another replica, or by
// giving up the records below end. A compacted log is copied again from its start instead.
func (c *copier) fill(f *storage.Future, end int64) error {
	if f.Compacted() && !c.borrowsAll {
		c.borrowsAll = true
		return f.Restart()
	}
	err := c.borrow(f.EndOffset(), c.acceptsLoss(), func(batches []byte) error {
		if !c.borrowsAll && end > f.EndOffset() { // the other replica may be wrong too, so it replaces nothing that is intact
			batches = leading(batches, func(b record.Batch) bool { return b.BaseOffset() < end })
		}
		return f.Fill(batches)
	})
	if errors.Is(err, storage.ErrOtherBatches) && !c.borrowsAll {
		c.borrowsAll = true
		return f.Restart()
	}
	if err != nil && c.mayGiveUp(err) {
		return c.giveUp(f, end, err)
	}
	return err
}

// delay counts copied bytes and returns how long the throttle wants to wait.
func (c *copier) delay(bytes int) time.Duration {
	if c.throttle == nil {
		return 0
	}
	return c.throttle.Add(bytes)
}
