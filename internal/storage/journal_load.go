package storage

import (
	"errors"
	"sync/atomic"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// A checkpoint costs an operation for each log, however little it has. So the ring grows
// until a checkpoint finds about bytesPerLog for each, or until checkpoints are rare.
const (
	bytesPerLog = 256 << 10
	// A checkpoint begins each time that the rounds have filled one of ringParts.
	ringParts = 3
	// growTime is how rare checkpoints should be. With up to half of bytesPerLog they should
	// be rarer on a slow disk: one flush after the other, they should take one of idleParts of the time.
	// With more, the kernel would find too much to write back at once.
	growTime, idleParts = 8 * time.Second, 4
	// Growth need only stay ahead of the rounds. It becomes urgent when urgentPercent are used.
	urgentPercent = 60
	// growBytes is what one call of maintain adds. A round may wait for it.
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

// mustGrow is called with mu held.
func (j *journal) mustGrow() bool { return j.wanted > j.fileBytes.Load()-logfile.JournalBlock }

// grow appends zeros to the file. The caller holds maintaining.
func (j *journal) grow() {
	d := j.dir
	j.mu.Lock()
	from := j.fileBytes.Load()
	to := min(from+growBytes, j.wanted+logfile.JournalBlock) / logfile.JournalBlock * logfile.JournalBlock
	j.mu.Unlock()
	if to <= from || d.spareBytes(to) < to {
		j.stopGrowing()
		return
	}
	var err error
	if j.commitBytes() > iosched.MaxStep { // each step would cost more than it adds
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
	if j.fileBytes.Store(to); !j.noSpace {
		_ = j.writeHeader(j.version) // the dir is offline, or the next checkpoint removes the file
	}
}

// stopGrowing lasts as long as the file.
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

// writeZeros writes every block: after fallocate the first write to each would still change metadata.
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

// bypass keeps the rounds from the journal while the disk cannot write their bytes twice.
//
//  1. That shows when the ring becomes full, or when a checkpoint is late and the rounds take
//     so long that many logs outgrow an entry.
//  2. The rounds then sync their segments for a pause. It is longer each time that step 1
//     soon recurs, because each attempt ends in a slow round.
//  3. The pause ends early when the load has fallen well below that of step 1, or when the
//     syncs have become small.
//  4. A round with little for each of many logs still uses the journal. Its disk is short
//     of operations, not of bandwidth.
//  5. A log with much in the journal stays there until a checkpoint has synced it. Otherwise
//     the first round would write all that the ring holds.
//
// Only isOn may be called by others than the flusher.
type bypass struct {
	until atomic.Int64 // Unix ns; also after the pause
	pause time.Duration
	// rate is the bytes a second in the last whole interval, tooMuch that of step 1.
	rate, tooMuch float64
	since         time.Time
	bytes, logs   int64
}

const (
	rateInterval = time.Second
	firstBypass  = time.Second
	maxBypass    = 5 * time.Minute
	// relapseTime is how soon after a pause step 1 makes the next one longer.
	relapseTime = 5 * time.Second
)

// watchLoad takes a round: the jobs that suit the journal, and the other logs.
func (j *journal) watchLoad(now time.Time, jobs []journalJob, others []*Log) {
	bytes, large := 0, 0
	count := func(n int) {
		if bytes += n; n > maxEntryBytes {
			large++
		}
	}
	for i := range jobs {
		count(jobs[i].bytes)
	}
	for _, l := range others {
		n, _ := l.entryBytes()
		count(int(n))
	}
	if j.bypass.count(now, bytes, len(jobs)+len(others)); large >= syncfsLogs && !j.bypass.isOn(now) && j.isLate() {
		j.bypass.begin(now)
	}
	if j.hindersBypass(now) {
		xsync.Signal(j.wake)
	}
}

// isLate tells whether the checkpoint has fallen behind the rounds.
func (j *journal) isLate() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lag() > latePercent || j.percentUsed.Load() >= fullPercent
}

// hindersBypass tells whether a checkpoint is due for step 5. Its entries also keep the rounds from syncfs.
func (j *journal) hindersBypass(now time.Time) bool {
	logs := j.listed.Load()
	return j.bypass.isOn(now) && logs > 0 && j.unsynced.Load() > logs*iosched.OperationCost
}

// left returns the rest of the pause, which is negative after it.
func (b *bypass) left(now time.Time) time.Duration { return time.Unix(0, b.until.Load()).Sub(now) }

func (b *bypass) isOn(now time.Time) bool {
	left := b.left(now)
	return left > 0 && left <= maxBypass // the clock may jump back
}

// count notes the bytes and logs of a round, and does step 3.
func (b *bypass) count(now time.Time, bytes, logs int) {
	b.bytes, b.logs = b.bytes+int64(bytes), b.logs+int64(logs)
	elapsed := now.Sub(b.since).Abs()
	if elapsed < rateInterval {
		return
	}
	small := b.logs >= manyLogs && b.bytes < b.logs*minSyncBytes/2
	b.rate, b.since, b.bytes, b.logs = float64(b.bytes)/elapsed.Seconds(), now, 0, 0
	if b.isOn(now) && (small || b.rate < b.tooMuch*2/3) {
		b.until.Store(now.UnixNano())
	}
}

// begin does step 2.
func (b *bypass) begin(now time.Time) {
	if b.left(now).Abs() > relapseTime {
		b.pause = 0
	}
	b.pause, b.tooMuch = min(max(8*b.pause, firstBypass), maxBypass), b.rate
	b.until.Store(now.Add(b.pause).UnixNano())
}
