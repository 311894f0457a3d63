package broker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"ottla/internal/vfs"
)

// probe flushes a small file when the controller wants to compare an idle disk with a slow one.
// If shared storage stalls, producers soon wait for one broker, and the others would look healthy.
type probe struct {
	wanted chan struct{} // one token

	mu      sync.Mutex
	running bool
	began   time.Duration
	took    time.Duration // by the last one, until it is reported
}

// probeFile exists in a log dir only during a probe.
const probeFile = ".ottla_probe"

// take returns the age of the running probe, or once the time of the last.
func (p *probe) take(now time.Duration) (took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if took, p.took = p.took, 0; p.running {
		return max(took, now-p.began)
	}
	return took
}

func (p *probe) measure(elapsed func() time.Duration, flush func() error) {
	p.mu.Lock()
	p.running, p.began = true, elapsed()
	p.mu.Unlock()
	err := flush()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running = false; err == nil { // the logs find out for themselves what is wrong
		p.took = max(p.took, elapsed()-p.began, 1)
	}
}

// runProbes answers requests for a probe until ctx is done.
func (n *Node) runProbes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.probe.wanted:
		}
		for _, d := range n.storage.Dirs() {
			n.probe.measure(n.clock.Elapsed, func() error { return flushFile(n.env.FS, filepath.Join(d.Path, probeFile)) })
		}
	}
}

func flushFile(fsys vfs.FS, path string) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt([]byte{0}, 0); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), fsys.Remove(path))
}
