package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// cold drops the files of a side from the page cache.
func (x *side) cold() (err error) {
	for _, dir := range x.dirs {
		err = errors.Join(err, dropFiles(dir))
	}
	return err
}

// dropFiles syncs each file first, because only clean pages can be dropped.
func dropFiles(dir string) error {
	return filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close() //nolint:errcheck // opened for reading only
		if err := f.Sync(); err != nil {
			return err
		}
		return dropCache(f, 0)
	})
}

// settle waits for pending writes of earlier loads, so that they do not slow
// down the next one.
func settle() {
	_ = exec.Command("sync").Run() // without this the figures are noisier
	<-time.After(200 * time.Millisecond)
}

// awaitIdle waits up to 3 s until the sides rest. A JVM goes on compiling and collecting
// after its load, and would slow down the next side. Idle brokers need some CPU, too.
func awaitIdle(sides []*side) {
	const step = 200 * time.Millisecond
	used := func() (all, compiling float64) {
		for _, x := range sides {
			seconds, _, _ := x.usage() // a failure shows in the load
			all, compiling = all+seconds, compiling+x.compiling()
		}
		return all, compiling
	}
	for range 3 * time.Second / step {
		all, compiling := used()
		<-time.After(step)
		if a, c := used(); a-all <= step.Seconds()/2 && c-compiling <= step.Seconds()/8 {
			return
		}
	}
}

// besides returns the CPU seconds of all sides but one.
func besides(x *side, sides []*side) (sum float64) {
	for _, other := range sides {
		if other != x {
			seconds, _, _ := other.usage() // a failure shows in its own load
			sum += seconds
		}
	}
	return sum
}

// freePages drops the flushed records of a topic from the page cache, so that the next
// load gets these pages; see costOfReplicas. The end of each file stays, because the next
// append would have to read it.
func (x *side) freePages(topic string) {
	const kept = 8 << 10
	for _, dir := range x.dirs {
		for _, log := range logsOf(dir, topic) {
			segments, _ := filepath.Glob(filepath.Join(log, "*.log")) // the pattern is valid
			for _, name := range append(segments, log) {
				if f, err := os.Open(name); err == nil {
					if info, err := f.Stat(); err == nil && info.Size() > kept {
						_ = dropCache(f, info.Size()-kept) // only a hint
					}
					_ = f.Close() // opened for reading only
				}
			}
		}
	}
}
