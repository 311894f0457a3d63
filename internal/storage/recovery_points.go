package storage

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ottla/internal/iosched"
)

// Moving the recovery point of a log syncs several files, so a dir cannot do that for thousands
// of logs each minute. It moves enough of them to limit what a start after a crash has to read.
const (
	// pointsPerTurn is the number of logs whose recovery point moves in each interval, however few new
	// bytes they have.
	pointsPerTurn = 128
	// maxUnsavedBytes is how much all other logs together may keep above their recovery points.
	maxUnsavedBytes = 1 << 30
)

// moveRecoveryPointsEvery moves recovery points at an interval until Close. It works for at most
// 1/idleParts of the time, so on a slow disk the interval grows.
func (m *Manager) moveRecoveryPointsEvery(interval time.Duration) {
	for wait := interval; m.sleep(wait, nil); {
		began, pause := m.env.now(), m.pauser()
		_ = m.eachDir(func(d *dir) error { return d.moveDueRecoveryPoints(pause) }) // the dir is offline, or the next call retries
		pause()
		wait = interval - m.env.now().Sub(began).Abs()
	}
}

// pauser returns a function that sleeps in proportion to the work since its last sleep.
func (m *Manager) pauser() func() {
	const shortest, longest = 10 * time.Millisecond, 2 * time.Minute // the clock may jump
	began := m.env.now()
	return func() {
		if took := m.env.now().Sub(began).Abs(); took >= shortest {
			m.sleep((idleParts-1)*min(took, longest), nil)
			began = m.env.now()
		}
	}
}

func noPause() {}

// moveDueRecoveryPoints moves the recovery points that are due, or all if no acknowledgement waits for the disk.
func (d *dir) moveDueRecoveryPoints(pause func()) error {
	logs := d.manager.list(d)
	if d.disk.Pacing() {
		logs = dueLogs(logs, pointsPerTurn, maxUnsavedBytes)
	}
	if err := d.moveRecoveryPointsOf(logs, false, pause); err != nil {
		return err
	}
	d.flusher.cachedBytes.Store(0)
	return d.journal.freeSynced()
}

// dueLogs selects the logs whose recovery points should move. It takes the turns logs that have waited
// longest. It adds the logs with the most unsaved bytes, until the rest have at most maxBytes together.
// A log without unsaved bytes is always due, because it has little or nothing to write. A log whose
// retention waits for a snapshot is always due too.
func dueLogs(logs []*Log, turns int, maxBytes int64) (due []*Log) {
	var waiting []sizedLog
	savedMs := map[*Log]int64{}
	for _, l := range logs {
		l.mu.Lock()
		if l.unsaved == 0 || l.snapshots.wanted.Load() {
			due = append(due, l)
		} else {
			waiting, savedMs[l] = append(waiting, sizedLog{l, l.unsaved}), l.savedMs
		}
		l.mu.Unlock()
	}
	slices.SortStableFunc(waiting, func(a, b sizedLog) int { return cmp.Compare(savedMs[a.log], savedMs[b.log]) })
	turns, excess := min(turns, len(waiting)), -maxBytes
	for _, x := range waiting[:turns] {
		due = append(due, x.log)
	}
	for _, x := range waiting[turns:] {
		excess += x.size
	}
	return append(due, largestLogs(waiting[turns:], excess)...)
}

// moveRecoveryPoints checkpoints the journal, and moves the recovery points of all logs of the dir.
// With closing, it leaves the logs in the state of Kafka's clean stop, and also writes the other
// checkpoint files.
func (d *dir) moveRecoveryPoints(closing bool) error {
	if err := d.journal.checkpoint(); err != nil {
		return err
	}
	d.flusher.cachedBytes.Store(0)
	if err := d.moveRecoveryPointsOf(d.manager.list(d), closing, noPause); err != nil || !closing {
		return err
	}
	if err := d.writeStarts(); err != nil {
		return err
	}
	if err := d.writeCleaned(); err != nil {
		return err
	}
	return d.writeHighWatermarks()
}

// moveRecoveryPoint moves the recovery point of one log, whose compaction or eviction waits for that.
func (d *dir) moveRecoveryPoint(l *Log) error {
	return d.moveRecoveryPointsOf([]*Log{l}, false, noPause)
}

// moveRecoveryPointsOf writes the data that a recovery of the logs needs, makes it durable, and then
// writes their recovery points. It calls pause between its steps, and holds no lock then.
func (d *dir) moveRecoveryPointsOf(logs []*Log, closing bool, pause func()) error {
	for len(logs) > 0 {
		n := len(logs)
		if d.flusher.paces() {
			// One log at a time leaves most of the disk's operations to others, and never gives the
			// kernel many files to write at once.
			n = 1
		}
		if err := d.movePointsInMemory(logs[:n], closing); err != nil {
			return err
		}
		if logs = logs[n:]; len(logs) > 0 {
			pause()
		}
	}
	if err := d.writePoints(); err != nil || closing {
		return err
	}
	return d.writeFlushed() // it contains a hash of the points
}

// movePointsInMemory makes the data that a recovery of the logs needs durable, and raises Log.point. It
// does not write the checkpoint file.
func (d *dir) movePointsInMemory(logs []*Log, closing bool) error {
	d.movingPoints.Lock()
	defer d.movingPoints.Unlock()
	saves, err := d.saveLogs(logs, closing)
	for i := range saves {
		if err != nil {
			saves[i].undo()
		} else {
			saves[i].includeSynced()
			saves[i].finish()
		}
	}
	return err
}

// saveLogs saves each log and makes its records and those files durable.
// If there are many, and no acknowledgements
// would wait, it uses two syncfs: one for the content, one for the names.
func (d *dir) saveLogs(logs []*Log, closing bool) ([]saved, error) {
	all := make([]saved, len(logs))
	errs := make([]error, len(logs))
	parallel(len(logs), d.flusher.width(), func(i int) { all[i], errs[i] = logs[i].save(closing) })
	var saves []saved
	var failed error
	for i, err := range errs {
		switch {
		case err == nil:
			saves = append(saves, all[i])
		case !isClosed(err):
			failed = err
		}
	}
	if failed != nil {
		return saves, failed
	}
	// The records are synced after the saves, so that the new recovery points are not below the new
	// snapshots.
	if err := d.syncJournaled(logs, 1); err != nil {
		return saves, err
	}
	if err := d.syncSaves(saves, (*saved).contents, (*saved).sync); err != nil {
		return saves, err
	}
	for i := range saves {
		if err := saves[i].rename(); err != nil {
			return saves, err
		}
	}
	return saves, d.syncSaves(saves, (*saved).folders, (*saved).syncNames)
}

// syncSaves makes the files of the saves durable, by calling each for every save or with one syncfs for
// all. count returns the number of files of a save.
func (d *dir) syncSaves(saves []saved, count func(*saved) int, each func(*saved) error) error {
	total := 0
	for i := range saves {
		total += count(&saves[i])
	}
	if !d.flusher.paces() && d.flusher.bulk(total) {
		d.disk.Count(iosched.Checkpoint, total, 0)
		if err := d.flusher.saveSyncer.Sync(); err != nil {
			return d.fail(err)
		}
		return nil
	}
	errs := make([]error, len(saves))
	parallel(len(saves), d.flusher.width(), func(i int) {
		if count(&saves[i]) > 0 {
			errs[i] = d.disk.Do(iosched.Request{Kind: iosched.Checkpoint}, func() error { return each(&saves[i]) })
		}
	})
	return errors.Join(errs...)
}
