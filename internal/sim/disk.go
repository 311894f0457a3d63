package sim

import (
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const (
	dataDir = "/data"
	opSyncs = vfs.OpSync | vfs.OpSyncDir | vfs.OpSyncFS
	// burstLength is long enough for the steps of one flush.
	burstLength = 20 * time.Millisecond
	// maxBacklog holds up the writes to a limited disk, as the kernel's limit on dirty pages does.
	maxBacklog = 500 * time.Millisecond
)

// disk is the content of a machine's disk and the state of its faults.
type disk struct {
	mem                          *vfs.Mem
	faults                       *vfs.Fault // of the running process
	volume                       *volume    // nil: it has no queue
	slow, full, syncsPaused      bool
	stalledTo, metadataStalledTo time.Time
	// syncDelay is added to each fsync. With a burstInterval, changes wait for its next multiple.
	syncDelay, burstInterval time.Duration
	// A limited disk has written its backlog at busyTo.
	limited bool
	busyTo  time.Time
	// heldTo is the time until which an fsync of the whole disk does not return, once it
	// has made the data durable. Other operations go on.
	heldTo time.Time
	// beforeSync, if set, is called at the start of each fsync.
	beforeSync func(path string)
}

// mount returns the file system for a new process.
func (m *machine) mount() vfs.FS {
	m.disk.faults = vfs.NewFault(m.disk.mem, vfs.Rule{Op: vfs.OpChange, Hook: func(e vfs.Event) {
		m.trace(e.Path)
		m.awaitDisk(e)
		if e.Op == vfs.OpRemove {
			m.checkRemoval(e.Path)
		}
		if e.Op == vfs.OpCreate && path.Ext(e.Path) == logfile.DoubtSuffix {
			m.checkBlame("it creates " + e.Path)
		}
		if e.Op&opSyncs != 0 {
			if m.disk.beforeSync != nil {
				m.disk.beforeSync(e.Path)
			}
			m.halfSync()
		}
	}})
	return mounted{m.disk.faults, m}
}

// awaitDisk waits for as long as the faults of the disk hold up a change.
func (m *machine) awaitDisk(e vfs.Event) {
	d := &m.disk
	time.Sleep(time.Until(d.stalledTo))
	if strings.HasPrefix(e.Path, metadataDir) {
		time.Sleep(time.Until(d.metadataStalledTo))
	}
	for d.syncsPaused && e.Op&opSyncs != 0 && !strings.HasPrefix(e.Path, metadataDir) {
		time.Sleep(20 * time.Millisecond)
	}
	for d.burstInterval > 0 && time.Since(m.began)%d.burstInterval > burstLength {
		next := d.burstInterval - time.Since(m.began)%d.burstInterval
		time.Sleep(min(next, 100*time.Millisecond)) // the fault may end before
	}
	switch backlog := max(0, time.Until(d.busyTo)); {
	case e.Op&opSyncs != 0:
		time.Sleep(d.syncDelay + backlog)
	case e.Op == vfs.OpWrite:
		time.Sleep(backlog - maxBacklog)
	}
}

// written adds to the backlog of a limited disk.
func (d *disk) written(bytes int) {
	if d.limited {
		d.busyTo = time.Now().Add(max(0, time.Until(d.busyTo)) + time.Duration(bytes)*time.Second/limitedRate)
	}
}

// halfSync waits for half of an fsync. The data becomes durable between the
// halves. So a write during an fsync may or may not be covered by it.
func (m *machine) halfSync() {
	if m.disk.slow {
		time.Sleep(m.upTo(250 * time.Millisecond))
	}
	time.Sleep(m.around(m.plan.SyncLatency / 2))
}

// mounted is the disk as one process sees it.
type mounted struct {
	vfs.FS
	machine *machine
}

// Lock takes no lock, because a killed process could not release it.
func (mounted) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (d mounted) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return file{f, d.machine, flag&vfs.Direct != 0}, nil
}

func (d mounted) SyncDir(name string) error {
	d.machine.disk.volume.commit()
	return d.FS.SyncDir(name)
}

type file struct {
	vfs.File
	machine *machine
	direct  bool
}

func (f file) written(bytes int) {
	f.machine.disk.written(bytes)
	f.machine.disk.volume.written(f.Name(), bytes, f.direct)
}

func (f file) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	f.written(n)
	return n, err
}

func (f file) Writev(bufs [][]byte, off int64) (int, error) {
	n, err := f.File.Writev(bufs, off)
	f.written(n)
	return n, err
}

func (f file) Truncate(size int64) error {
	f.machine.disk.volume.written(f.Name(), 0, false)
	return f.File.Truncate(size)
}

func (f file) WriteBack(off, n int64) error {
	f.machine.disk.volume.writeBack(int(n), f.Name())
	return f.File.WriteBack(off, n)
}

func (f file) Sync() error {
	m, p := f.machine, f.machine.process
	m.disk.volume.sync(f.Name())
	err := f.File.Sync()
	synced, _ := f.Size()
	m.halfSync()
	if path.Base(f.Name()) == logfile.JournalFile && m.rand.IntN(100) == 0 {
		time.AfterFunc(1, func() { m.checkOvertaken(p, func(string) bool { return true }) })
	}
	if size, _ := f.Size(); size > synced && m.plan.Durable() && m.rand.IntN(5) == 0 {
		time.AfterFunc(1, func() { m.checkOvertaken(p, func(dir string) bool { return dir == path.Dir(f.Name()) }) })
	}
	return err
}

func (d mounted) OpenSyncer(dir string) (vfs.Syncer, error) {
	s, err := d.FS.OpenSyncer(dir)
	if err != nil {
		return nil, err
	}
	return syncer{s, d.machine}, nil
}

type syncer struct {
	vfs.Syncer
	machine *machine
}

func (s syncer) Sync() error {
	m, p := s.machine, s.machine.process
	m.disk.volume.syncAll()
	err := s.Syncer.Sync()
	m.halfSync()
	if m.plan.Durable() && time.Now().Before(m.disk.heldTo) {
		m.reach("syncfs-held")
		for time.Now().Before(m.disk.heldTo) { // the end of the fault moves it
			time.Sleep(100 * time.Millisecond)
		}
		time.AfterFunc(1, func() { m.checkOvertaken(p, func(string) bool { return true }) })
	}
	return err
}
