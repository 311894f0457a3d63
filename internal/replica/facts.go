package replica

import (
	"time"

	"ottla/internal/facts"
)

// sampleSeconds is the least time between two samples of a partition's writes.
const sampleSeconds = 30

// writeSample is a batch that a client has written. The log's growth since then is the partition's rate, so the
// writes in between need not be counted.
type writeSample struct{ second, offset int64 }

// writeSamples are the last two samples. They are never changed.
type writeSamples struct{ older, newer writeSample }

// SampleWrite takes the base offset of a client's batch.
func (p *Partition) SampleWrite(now time.Time, offset int64) {
	sample, last := writeSample{now.Unix(), offset}, p.samples.Load()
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
