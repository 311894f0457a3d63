package storage

import (
	"cmp"
	"path/filepath"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// epochsPath returns the file of the leader epochs.
func (l *Log) epochsPath() string { return filepath.Join(l.path, logfile.LeaderEpochsFile) }

// loadEpochs reads the leader epoch checkpoint. It returns false if the file is
// missing or invalid; the epochs must then be found in the batches.
func (l *Log) loadEpochs() (bool, error) {
	name := l.epochsPath()
	data, err := vfs.ReadFile(l.env.fs, name)
	if err != nil {
		return false, vfs.IgnoreNotExist(err)
	}
	entries, err := logfile.DecodeEpochs(data)
	if err != nil {
		l.env.log.Warn("cannot use a leader epoch checkpoint, reading the epochs from the batches", "file", name, "err", err)
		return false, nil
	}
	for _, e := range entries {
		l.epochs.Assign(e.Epoch, e.Start)
	}
	l.epochs.Changed = false
	return true, nil
}

// readEarlierEpochs finds the leader epochs below the scan in the batches if the checkpoint does not
// have them: because it is invalid, or because the log start had moved when it was written, and a crash
// has undone that move.
func (r *recovery) readEarlierEpochs() error {
	l := r.log
	start := max(r.start, l.segments[0].base)
	upTo, missing := r.firstScanned, !r.haveEpochs
	switch e := l.epochs.Entries; {
	case len(e) == 0: // Kafka makes the file empty
		missing = true
	case e[0].Start > start:
		upTo, missing = min(upTo, e[0].Start), true
	}
	l.epochs.TruncateEnd(r.firstScanned)
	if !missing {
		r.epoch = l.latestEpoch()
		return nil
	}
	known := l.epochs.Entries
	l.epochs.Entries = nil
	from := floor(l.segments, start)
	for _, s := range l.segments[from:max(from, floor(l.segments, upTo)+1)] {
		if err := r.headers(s, upTo); err != nil {
			return err
		}
	}
	for _, e := range known {
		l.epochs.AssignNewer(e.Epoch, e.Start)
	}
	r.epoch = l.latestEpoch()
	return nil
}

// headers records the leader epochs of the batches of a segment below an offset.
func (r *recovery) headers(s *segment, upTo int64) error {
	if s.base >= upTo {
		return nil
	}
	return r.log.walkValid(s, func(scan *logfile.Scanner) error {
		b := scan.Header
		if b.BaseOffset() < upTo {
			r.log.epochs.AssignNewer(b.LeaderEpoch(), b.BaseOffset())
		}
		if b.NextOffset() >= upTo {
			return errStopWalk
		}
		return nil
	})
}

// walkValid visits the batch headers of a segment that the scan does not cover, until visit returns
// errStopWalk. It skips damage; a later read of the damage determines its extent.
func (l *Log) walkValid(s *segment, visit func(*logfile.Scanner) error) error {
	h, err := s.file.Acquire()
	if err != nil {
		return err
	}
	defer s.file.Release()
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	var bad error
	err = l.newOrder(s, h).walk(*buf, visit, func(d Damage) {
		if !l.keepsDamage() {
			bad = cmp.Or[error](bad, d.error())
		}
	})
	return cmp.Or(err, bad)
}
