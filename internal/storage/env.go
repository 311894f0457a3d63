package storage

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/metrics"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// env is the state that all logs of a Manager share.
type env struct {
	fs     vfs.FS
	now    func() time.Time
	expiry func() (nowMs int64, configsKnown bool)
	log    *slog.Logger
	// quotaDelay is Options.QuotaDelay, and never nil.
	quotaDelay func() (longest time.Duration, limited bool)
	// repaired is Options.OnRepair, and never nil.
	repaired func(file, what string)
	codecs   *record.Codecs
	files    *logfile.FileCache
	// durable is ottla.durability=fsync: a segment is durable before the next one
	// begins, and every append requests a flush.
	durable bool
	// buffers is true if the dirs may have buffers.
	buffers          bool
	producerExpiryMs atomic.Int64
	limit            producerLimit
	segments         segmentLimit
	metrics          *metrics.Metrics
	scanBytes        int // the constant logfile.ScanBytes, except in tests

	configs config.SharedTopics
	// unmade is what the logs without files share: an empty segment and no snapshots.
	// It never changes.
	unmade struct {
		segments  []*segment
		snapshots snapshots
	}

	// scan has the buffers of recoveries. It is scanBuffers, except in tests.
	scan *sync.Pool

	mu  sync.Mutex
	rng *rand.Rand
	// flushed wakes the two tasks of Manager.afterFlushes. Each channel gets a token when any log is
	// flushed.
	flushed [2]chan struct{}
}

func newEnv(e *env, openFilesMax, openFilesLimit int, seed uint64) *env {
	e.flushed = [...]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}
	if e.scanBytes == 0 {
		e.scanBytes, e.scan = logfile.ScanBytes, scanBuffers
	} else {
		e.scan = bufferPool(e.scanBytes)
	}
	if openFilesMax == 0 {
		openFilesMax = DefaultOpenFiles
	}
	segments := e.fs
	if e.buffers {
		segments = bufferedFS{e.fs}
	}
	e.files = logfile.NewFileCache(segments, openFilesMax, openFilesLimit)
	empty := openSegment(e.files, "", 0)
	empty.startEmpty(0)
	empty.retire() // it opens no file
	e.unmade.segments = []*segment{empty}
	e.limit.set(0)
	if e.expiry == nil {
		e.expiry = func() (int64, bool) { return e.nowMs(), true }
	}
	if e.quotaDelay == nil {
		e.quotaDelay = func() (time.Duration, bool) { return 0, false }
	}
	if e.repaired == nil {
		e.repaired = func(file, what string) { e.log.Warn("found a damaged file", "file", file, "repair", what) }
	}
	if e.metrics == nil {
		e.metrics = new(metrics.Metrics)
	}
	if e.now != nil {
		// Two runs of a node must generate different ids, also with the same seed.
		e.rng = rand.New(rand.NewPCG(seed, uint64(e.now().UnixNano())))
	}
	return e
}

func (e *env) nowMs() int64 { return e.now().UnixMilli() }

func (e *env) expiryMs() int64 {
	now, _ := e.expiry()
	return now
}

// newID returns a version 4 UUID. As in Kafka, its text form does not begin with a dash,
// because Kafka's tools would take it for an option.
func (e *env) newID() (id [16]byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for {
		for i := 0; i < len(id); i += 8 {
			v := e.rng.Uint64()
			for k := range 8 {
				id[i+k] = byte(v >> (8 * k))
			}
		}
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if logfile.FormatID(id)[0] != '-' {
			return id
		}
	}
}

// jitterMs returns a random part of segment.jitter.ms, so that the segments of many
// partitions are not finished at the same time.
func (e *env) jitterMs(limit time.Duration) int64 {
	if limit < time.Millisecond {
		return 0
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.rng.Int64N(limit.Milliseconds())
}

// noteFlush wakes the tasks of Manager.afterFlushes.
func (e *env) noteFlush() {
	for _, task := range e.flushed {
		xsync.Signal(task)
	}
}

// These pools belong to the process, not to a Manager. The runtime keeps a pool alive for two garbage
// collections, together with the struct that contains it. A test that opens thousands of Managers would
// fill the memory.
var (
	searchBuffers = bufferPool(logfile.SearchBytes)
	scanBuffers   = bufferPool(logfile.ScanBytes)
	batchLists    = &sync.Pool{New: func() any { return new(batchList) }}
)

func bufferPool(size int) *sync.Pool {
	return &sync.Pool{New: func() any { return new(make([]byte, size)) }}
}
