package replica

import (
	"fmt"
	"time"

	"ottla/internal/facts"
)

// sampleSeconds is the least time between two samples of a partition's writes.
const sampleSeconds = 30

// writeSample is a batch that a client has written. The log's growth since then is the partition's rate, so the
// writes in between need not be counted.
type writeSample struct{ second, offset, timestampMs int64 }

// writeSamples are the last two samples. They are never changed.
type writeSamples struct{ older, newer writeSample }

// SampleWrite takes the base offset and the largest timestamp of a client's batch.
func (p *Partition) SampleWrite(now time.Time, offset, timestampMs int64) {
	sample, last := writeSample{now.Unix(), offset, timestampMs}, p.samples.Load()
	switch {
	case last == nil || sample.second < last.older.second:
		p.samples.Store(&writeSamples{sample, sample})
	case sample.second-last.newer.second >= sampleSeconds:
		p.samples.Store(&writeSamples{last.newer, sample})
	}
}

// Facts describes the partition's log and its rates.
func (p *Partition) Facts(now time.Time) facts.Partition {
	described, samples := p.Log().Facts(), p.samples.Load()
	if samples == nil {
		return described
	}
	for _, s := range []writeSample{samples.older, samples.newer} {
		if age := now.Unix() - s.second; age <= 3*sampleSeconds && s.offset < described.End {
			seconds := float64(max(age, sampleSeconds/3)) // one batch is no high rate
			described.RecordRate, described.ByteRate = float64(described.End-s.offset)/seconds, float64(p.SizeFrom(s.offset))/seconds
			break
		}
	}
	return described
}

// knownStart is a log start offset whose cause has been reported, and the leader epoch in which it was seen.
type knownStart struct {
	offset int64
	epoch  int32
}

// moveStart moves the log start for another cause than the log's own retention.
func (p *Partition) moveStart(to int64) error {
	if log := p.Log(); to > log.StartOffset() && to <= log.HighWatermark() {
		p.mu.Lock()
		p.knownStart.offset = max(p.knownStart.offset, to)
		p.mu.Unlock()
	}
	return p.Log().IncrementStartOffset(to)
}

// Expired returns the event for the records that retention has deleted since the last call. There is none unless this
// node has led the partition all that time, because a follower does not know why its leader's log start has moved.
func (p *Partition) Expired() (e facts.Event, found bool) {
	start, epoch := p.Log().StartOffset(), p.LeaderEpoch()
	p.mu.Lock()
	known := p.knownStart
	p.knownStart = knownStart{max(start, known.offset), epoch}
	p.mu.Unlock()
	if start <= known.offset || p.Leads(known.epoch) != nil {
		return e, false
	}
	c := p.Log().Config()
	switch {
	case !c.Delete:
		return e, false
	case c.RetentionBytes >= 0 && p.Size() >= c.RetentionBytes: // retention by size never leaves less
		e = p.RetentionEvent(facts.RetentionBySize, known.offset, start)
	default:
		e = p.RetentionEvent(facts.RetentionByTime, known.offset, start)
	}
	return e, true
}

// RetentionEvent describes a move of the log start by retention.
func (p *Partition) RetentionEvent(kind facts.Kind, from, to int64) facts.Event {
	c := p.Log().Config()
	e := facts.Event{
		Kind: kind, Detail: fmt.Sprintf("retention.ms is %d", c.RetentionMs),
		Offsets: facts.Offsets{Topic: p.tp.Topic, Partition: p.tp.Partition, From: from, To: to},
	}
	if kind == facts.RetentionBySize {
		e.Detail = fmt.Sprintf("retention.bytes is %d", c.RetentionBytes)
	}
	if samples := p.samples.Load(); samples != nil {
		for _, s := range []writeSample{samples.older, samples.newer} {
			if s.offset < to {
				e.Newest = facts.Millis(s.timestampMs)
			}
		}
	}
	return e
}
