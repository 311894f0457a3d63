package storage

import (
	"errors"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// A checkpoint costs one operation for each log, however few bytes the log has. So the ring grows until
// a checkpoint finds about bytesPerLog in each log, or until checkpoints are rare.
const (
	bytesPerLog = 256 << 10
	// A checkpoint begins each time that the rounds have filled 1/ringParts of the ring.
	ringParts = 3
	// growTime is the time between two checkpoints at which they are rare enough.
	growTime = 8 * time.Second
	// idleParts limits background syncs to 1/idleParts of the time. On a slow disk, the ring grows
	// until a checkpoint keeps to that. It grows so only up to half of bytesPerLog for each log,
	// because the kernel would otherwise find too much to write back at once.
	idleParts = 4
	// The ring need only grow faster than the rounds fill it. Growth becomes urgent when urgentPercent
	// of the ring are used.
	urgentPercent = 60
	// growBytes is what the ring gains at a time. A round may wait for it.
	growBytes  = 4 << 20
	zerosBytes = 64 << 10
	// shrinkChecks is the number of idle checks after which a grown file is removed: five minutes.
	shrinkChecks = 100
)

// planGrowth sets the size that the ring should have. The caller holds mu.
func (j *journal) planGrowth(now time.Time) {
	if bytes := j.end - j.latest.from; bytes >= j.size/(2*ringParts) {
		elapsed := max(now.Sub(j.latest.began).Abs(), growTime/64)
		bytesIn := func(d time.Duration) int64 { return bytes * d.Milliseconds() / elapsed.Milliseconds() }
		logs := int64(len(j.logs))
		slowTime := idleParts * time.Duration(logs) * j.dir.disk.BaseLatency()
		part := max(min(bytesIn(growTime), bytesPerLog*logs), min(bytesIn(slowTime), bytesPerLog/2*logs))
		if ringParts*part > j.size*5/4 { // a little more is not worth the writes
			j.wanted = max(j.wanted, min(ringParts*part, j.maxBytes-logfile.JournalBlock))
		}
	}
}

// mustGrow tells whether the file is smaller than the ring should be. The caller holds mu.
func (j *journal) mustGrow() bool { return j.wanted > j.fileBytes.Load()-logfile.JournalBlock }

// growsSlowly tells whether the file grows only ringParts times as fast as the rounds fill it. At full
// speed the zeros would drive a volume to its limit, while acknowledgements wait for it.
func (j *journal) growsSlowly() bool {
	return j.percentUsed.Load() < urgentPercent && j.dir.flusher.paces()
}

// growthDue tells whether the file should grow by a further step now. The caller holds mu.
func (j *journal) growthDue() bool { return j.mustGrow() && (j.end >= j.growAt || !j.growsSlowly()) }

// grow appends a step of zeros to the file. The caller holds maintaining.
func (j *journal) grow() {
	d := j.dir
	j.mu.Lock()
	from := max(j.zeroed, j.fileBytes.Load())
	next := min(j.fileBytes.Load()+growBytes, j.wanted+logfile.JournalBlock) / logfile.JournalBlock * logfile.JournalBlock
	to, atOnce := next, j.commitBytes() > iosched.MaxStep // each sync would write more than a step adds
	if j.growsSlowly() {
		if !atOnce {
			to = min(to, from+d.disk.Step()) // frames queue behind a step, so fewer and larger steps would raise the p99
		}
		j.growAt = max(j.growAt, j.end-iosched.MaxStep/ringParts) + (to-from)/ringParts
	}
	j.mu.Unlock()
	if to <= from || d.spareBytes(next) < next {
		j.stopGrowing()
		return
	}
	var err error
	if atOnce {
		err = d.disk.Do(iosched.Request{Kind: iosched.Checkpoint, Bytes: to - from}, func() error { return syncZeros(j.file, from, to-from) })
	} else {
		err = d.writeZeros(j.file, from, to, min(max(3*(j.percentUsed.Load()-urgentPercent), 1), maxUrgency))
	}
	if err != nil {
		j.stopGrowing()
		if !vfs.IsNoSpace(err) {
			_ = d.fail(err)
		}
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.zeroed = to; to < next {
		return
	}
	j.fileBytes.Store(to)
	if !j.noSpace.Load() {
		_ = j.writeHeader() // the dir is offline, or the next checkpoint removes the file
	}
}

// stopGrowing keeps the file at its size, until a new file replaces it.
func (j *journal) stopGrowing() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.maxBytes, j.wanted = j.fileBytes.Load(), 0
}

// wraps tells whether the needed frames wrap around. The caller holds mu.
func (j *journal) wraps() bool { return j.start.Load() < j.end-j.offset(j.end) }

// extend lets the ring use what grow has added, unless it wraps. The caller holds mu.
func (j *journal) extend() {
	if size := j.fileBytes.Load() - logfile.JournalBlock; size > j.size && !j.wraps() {
		j.origin, j.size = j.end-j.offset(j.end), size
	}
}

// writeZeros fills a range of a file with zeros, in steps. fallocate would not do, because the first
// write to each allocated block would still change metadata.
func (d *dir) writeZeros(f vfs.File, from, to, urgency int64) error {
	r := iosched.Request{Kind: iosched.Checkpoint, Urgency: urgency}
	return d.inSteps(r, from, to, func(off, n int64) error { return syncZeros(f, off, n) })
}

func syncZeros(f vfs.File, off, n int64) error {
	zeros := vfs.AlignedBuffer(int(min(zerosBytes, n)))
	var pieces [][]byte
	for ; n > 0; n -= int64(len(zeros)) {
		pieces = append(pieces, zeros[:min(n, int64(len(zeros)))])
	}
	_, err := f.Writev(pieces, off)
	return errors.Join(err, f.Sync())
}
