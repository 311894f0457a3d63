package inflight

import (
	"math"
	"time"
)

// Pace sizes the polls of one member of a group that keeps keys in order. It knows only how
// long the member has held its polls, so it includes the time that they wait in the client.
//
//  1. The first poll has one record. So has the poll after an expired lock.
//  2. A poll has at most twice as many records as the member has finished in one poll.
//  3. At the pace of the last poll, the next one takes shortPoll. That leaves room for the work to
//     become much slower, and the member soon comes back for keys that have become free.
//  4. Some members take hardly longer for more records, because they process them all at once.
//     Short polls would only slow those down. Their polls double while they take at most half of the lock,
//     and they do not fall below the largest poll that has taken no longer than a smaller one.
//  5. Only a larger poll can show whether rule 4 applies. If a poll that is larger than the last one could take
//     more than half of the lock, its records get a longer lock. So finding out costs no member its work.
//
// The zero value is a member of which nothing is known.
type Pace struct {
	open []openPoll // the oldest first
	held int64

	// last is the last finished poll, and together is the largest one of rule 4.
	last, together poll
	// size is that of the next poll.
	size int64
	// serial says that the time of a poll grows with its size. finished counts the polls.
	serial   bool
	finished int
}

type poll struct {
	records int64
	took    time.Duration
}

type openPoll struct {
	records  int64
	at, lock time.Duration
}

const (
	shortPoll = 500 * time.Millisecond
	// Polls of one size cannot show whether rule 4 applies. So one in this many is sized for the opposite case.
	pollsPerTrial = 32
	// longLock is the factor of rule 5. A poll of twice the size needs 2, and the rest allows for uneven work.
	longLock = 3
)

// Acquired notes a poll, whose records are locked for so long.
func (p *Pace) Acquired(records int64, now, lock time.Duration) {
	p.open, p.held = append(p.open, openPoll{records, now, lock}), p.held+records
}

// Holds takes the number of records that the member still holds, and learns from the polls that are finished.
// lock is that of the group.
func (p *Pace) Holds(held int64, now, lock time.Duration) {
	p.held = held
	finished := -held
	for _, o := range p.open {
		finished += o.records
	}
	for ; len(p.open) > 0 && p.open[0].records <= finished; p.open = p.open[1:] {
		o := p.open[0]
		finished -= o.records
		if took := max(1, now-o.at); took < o.lock {
			p.learn(poll{o.records, took}, lock)
		} else {
			*p = Pace{open: p.open, held: p.held}
		}
	}
}

func (p *Pace) learn(next poll, lock time.Duration) {
	p.compare(next, lock)
	p.last = next
	p.finished++
	if p.finished%pollsPerTrial == 0 {
		p.serial = !p.serial
	}
	size := p.recordsIn(lock / 2)
	switch {
	case p.serial:
		size = min(size, p.recordsIn(shortPoll))
	case next.took <= lock/2, next.took < lock && next.records <= max(1, p.together.records):
		size = max(size, 2*next.records)
	}
	p.size = max(p.together.records, min(size, max(p.size, 2*next.records)))
}

// compare finds out from the last poll and the next one how the time depends on the size.
func (p *Pace) compare(next poll, lock time.Duration) {
	if next.records <= p.together.records && next.took > 2*p.together.took {
		p.together = poll{} // the work has changed
	}
	larger := math.Log2(float64(next.records) / float64(max(1, p.last.records)))
	if p.last.records == 0 || math.Abs(larger) < 0.5 {
		return
	}
	// The time counts as growing with the size if its factor is above the square root of the size's factor.
	// If the time has doubled or halved, the work itself may have changed, and short polls are the safe choice.
	longer := math.Log2(float64(next.took) / float64(p.last.took))
	p.serial = longer/larger > 0.5 || math.Abs(longer) > 1
	if larger > 0 && math.Abs(longer) < 0.25 && next.took < lock && next.records > p.together.records {
		p.together = next
	}
}

// recordsIn returns how many records the member finishes in a time, 0 if that is not known.
func (p *Pace) recordsIn(d time.Duration) int64 {
	return p.last.records * int64(d) / int64(max(1, p.last.took))
}

// Limit returns how many records the next poll may have. A member that still holds records gets
// only as many as it can finish with those in half of the lock, which may be none.
func (p *Pace) Limit(lock time.Duration) int64 {
	if p.held == 0 {
		return max(1, p.size)
	}
	return max(0, min(max(1, p.size), p.recordsIn(lock/2)-p.held))
}

// Lock returns for how long a poll of up to so many records is locked, by rule 5. queued says that the poll may wait
// in the client behind those of other brokers. They can grow too, so a slow member then always needs the longer lock.
func (p *Pace) Lock(records int64, queued bool, lock time.Duration) time.Duration {
	if records > max(1, p.last.records, p.together.records, p.recordsIn(lock/2)) || queued && p.last.took > lock/4 {
		return longLock * lock
	}
	return lock
}

// Fits reports whether the member is known to finish so many polls in half of the lock.
func (p *Pace) Fits(polls int, lock time.Duration) bool {
	return int64(polls)*max(1, p.size) <= p.recordsIn(lock/2)
}

// Busy reports whether the member holds records.
func (p *Pace) Busy() bool { return p.held > 0 }
