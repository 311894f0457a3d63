package storage

import (
	"slices"

	"ottla/internal/iosched"
	"ottla/internal/vfs"
)

// schedulerFor returns the scheduler of the disk with a dir. Dirs on one device share it.
func (m *Manager) schedulerFor(path string) *iosched.Scheduler {
	device := func(path string) (uint64, bool) {
		info, err := m.env.fs.Stat(path)
		if err != nil {
			return 0, false
		}
		return vfs.Device(info)
	}
	if own, known := device(path); known {
		for _, d := range m.dirs {
			if other, _ := device(d.path); other == own {
				return d.disk
			}
		}
	}
	return iosched.New(m.env.now, m.options.DiskLimits)
}

// Disk is the I/O of the log dirs on one device.
type Disk struct {
	// Dirs are their paths, in the order of log.dirs.
	Dirs []string
	iosched.Stats
	// JournalBytes is the size of their journals.
	JournalBytes int64
	// JournalBypassed is true while the disk is too busy to write records twice.
	JournalBypassed bool
}

// Disks describes the disks of the dirs that were online at open. It waits for no I/O.
func (m *Manager) Disks() []Disk {
	var disks []Disk
	var schedulers []*iosched.Scheduler
	for _, d := range m.dirs {
		i := slices.Index(schedulers, d.disk)
		if i < 0 {
			i, schedulers, disks = len(disks), append(schedulers, d.disk), append(disks, Disk{Stats: d.disk.Stats()})
		}
		disk := &disks[i]
		disk.Dirs = append(disk.Dirs, d.path)
		if j := d.journal; j != nil {
			disk.JournalBytes += j.fileBytes.Load()
			disk.JournalBypassed = disk.JournalBypassed || j.bypassed.Load()
		}
	}
	return disks
}

// idleReadAhead keeps a disk without flushes busy while a response is sent.
const idleReadAhead = 4 << 20

// load brings the bytes [from, to) of a file of size bytes into the page cache, and returns how many it
// has read. Cached bytes do not wait for the scheduler. It reads whole steps, so a small fetch also
// loads what follows it.
func (d *dir) load(kind iosched.Kind, h vfs.File, from, to, size int64) (loaded int64) {
	if d.disk == nil {
		return 0
	}
	size = min(size, waitsFrom(h))
	to = min(to, size)
	last := min((to+iosched.MinStep-1)/iosched.MinStep*iosched.MinStep, size)
	for from < to {
		if from += vfs.Cached(h, from, to-from); from == to {
			break
		}
		n := min(from/iosched.MinStep*iosched.MinStep+d.disk.Step(), last) - from
		ahead := int64(0)
		if from+n >= to && kind != iosched.Scrub && !d.disk.Pacing() {
			ahead = min(idleReadAhead, size-from-n)
		}
		_ = d.disk.Do(iosched.Request{Kind: kind, Bytes: n + ahead}, func() error {
			if vfs.Cached(h, from, n) == n { // another reader was first
				return iosched.ErrNeedless
			}
			vfs.Load(h, from, n, ahead)
			return nil
		})
		from, loaded = from+n, loaded+n
	}
	return loaded
}

// scheduledFile is a file of size bytes whose uncached reads wait for the scheduler.
type scheduledFile struct {
	vfs.File
	dir  *dir
	kind iosched.Kind
	size int64
}

func (f *scheduledFile) ReadAt(p []byte, off int64) (int, error) {
	f.dir.load(f.kind, f.File, off, off+int64(len(p)), f.size)
	return f.File.ReadAt(p, off)
}

// inSteps calls do for consecutive parts of [from, to), each when the scheduler admits it.
func (d *dir) inSteps(r iosched.Request, from, to int64, do func(off, n int64) error) error {
	for ; from < to; from += r.Bytes {
		r.Bytes = min(d.disk.Step()*max(r.Urgency, 1), 2*iosched.MaxStep, to-from)
		if err := d.disk.Do(r, func() error { return do(from, r.Bytes) }); err != nil {
			return err
		}
	}
	return nil
}

// unwritten returns the position of the first byte that may not have reached the disk. The caller holds
// Log.mu.
func (s *segment) unwritten() int64 { return max(s.synced, min(s.writtenBack, s.size)) }

// unwrittenBytes returns what a sync of the log would write.
func (l *Log) unwrittenBytes() (bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		bytes += s.size - s.unwritten()
	}
	return bytes
}

func unwrittenBytes(logs []*Log) (bytes int64) {
	for _, l := range logs {
		bytes += l.unwrittenBytes()
	}
	return bytes
}

// count tells the scheduler that logs are about to be synced without waiting for it.
func (d *dir) count(kind iosched.Kind, logs []*Log) {
	if len(logs) > 0 {
		d.disk.Count(kind, len(logs), unwrittenBytes(logs))
	}
}

// writeBack sends the unsynced bytes of the log to the disk in steps, and leaves a rest that is smaller
// than a step. A sync would queue all bytes at once. Nothing becomes durable. An error takes the dir
// offline.
func (l *Log) writeBack(r iosched.Request) {
	l.mu.Lock()
	segments := l.segments
	first := slices.IndexFunc(segments, func(s *segment) bool { return s.unwritten() < s.size })
	l.mu.Unlock()
	for i := first; i >= 0 && i < len(segments); i++ {
		l.writeBackSegment(r, segments[i])
	}
}

func (l *Log) writeBackSegment(r iosched.Request, s *segment) {
	l.mu.Lock()
	from, to := s.unwritten(), s.size/iosched.MinStep*iosched.MinStep
	l.mu.Unlock()
	if to-from >= iosched.MinStep {
		l.writeBackUpTo(r, s, to)
	}
}

// writeBackActive sends all unsynced bytes of the active segment to the disk, even less than a step.
func (l *Log) writeBackActive(r iosched.Request) {
	l.mu.Lock()
	s := l.active()
	to := s.size
	l.mu.Unlock()
	l.writeBackUpTo(r, s, to)
}

func (l *Log) writeBackUpTo(r iosched.Request, s *segment, to int64) {
	l.mu.Lock()
	from := min(s.unwritten(), waitsFrom(s.pinned)) // writtenBack may be too high after a truncation
	l.mu.Unlock()
	h := s.file.TryAcquire() // if it is closed, it was synced or removed
	if h == nil {
		return
	}
	defer s.file.Release()
	_ = l.dir.inSteps(r, from, to, func(off, n int64) error {
		// The kernel may report a failed write here instead of in a concurrent sync. That sync must
		// find the dir offline.
		l.syncing.Lock()
		defer l.syncing.Unlock()
		if err := h.WriteBack(off, n); err != nil {
			return l.dir.fail(err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		s.writtenBack = off + n
		return l.usable()
	})
}

// syncInSteps syncs the log as background work: it writes most bytes back in steps, and lets the rest
// wait for the disk's scheduler. An error takes the dir offline.
func (l *Log) syncInSteps(r iosched.Request) {
	r.Bytes = l.unwrittenBytes()
	if r.Bytes >= 2*iosched.MinStep { // less is not worth a further operation
		l.writeBack(r)
		r.Bytes = l.unwrittenBytes()
	}
	_ = l.dir.disk.Do(r, func() (err error) {
		if r.Kind != iosched.Replication {
			return l.syncFiles()
		}
		l.dir.timeFlush(func() { err = l.syncFiles() }) // a follower that lags has no other flushes
		return err
	})
}
