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
//     Short polls would only slow those down, so their polls may take half of the lock.
//  5. That would keep such a member at one record if a poll takes over a quarter of the lock. So a poll may double
//     within four fifths of the lock: once to find out, and afterwards if the member has shown that rule 4 applies.
//
// The zero value is a member of which nothing is known.
type Pace struct {
	open []poll // not finished, the oldest first
	held int64

	// records and took describe the last finished poll. size is that of the next one.
	records, size int64
	took          time.Duration
	// serial says that the time of a poll grows with its size. finished counts the polls.
	serial   bool
	finished int
	// severalTried is set once a poll has had several records. atOnce is the last evidence against serial.
	severalTried, atOnce bool
}

type poll struct {
	records int64
	at      time.Duration
}

const (
	shortPoll = 500 * time.Millisecond
	// Polls of one size cannot show whether rule 4 applies. So one in this many is sized for the opposite case.
	pollsPerTrial = 32
)

// Acquired notes a poll.
func (p *Pace) Acquired(records int64, now time.Duration) {
	p.open, p.held = append(p.open, poll{records, now}), p.held+records
}

// Holds takes the number of records that the member still holds, and learns from the polls that are finished.
func (p *Pace) Holds(held int64, now, lock time.Duration) {
	p.held = held
	finished := -held
	for _, o := range p.open {
		finished += o.records
	}
	for ; len(p.open) > 0 && p.open[0].records <= finished; p.open = p.open[1:] {
		finished -= p.open[0].records
		p.learn(p.open[0].records, max(1, now-p.open[0].at), lock)
	}
}

func (p *Pace) learn(records int64, took, lock time.Duration) {
	p.severalTried = p.severalTried || records > 1
	if took >= lock {
		*p = Pace{open: p.open, held: p.held, severalTried: p.severalTried}
		return
	}
	// The time counts as growing with the size if its factor is above the square root of the size's factor.
	// If the time has doubled or halved, the work itself may have changed, and short polls are the safe choice.
	if larger := math.Log2(float64(records) / float64(max(1, p.records))); p.records > 0 && math.Abs(larger) >= 0.5 {
		longer := math.Log2(float64(took) / float64(p.took))
		p.serial = longer/larger > 0.5 || math.Abs(longer) > 1
		p.atOnce = math.Abs(longer) < 0.25
	}
	p.finished++
	if p.finished%pollsPerTrial == 0 {
		p.serial = !p.serial
	}
	p.records, p.took = records, took
	aim := lock / 2
	if p.serial {
		aim = min(aim, shortPoll)
	} else if p.atOnce || !p.severalTried {
		aim = max(aim, min(2*took, lock*4/5))
	}
	p.size = min(p.recordsIn(aim), max(p.size, 2*records))
}

// recordsIn returns how many records the member finishes in a time, 0 if that is not known.
func (p *Pace) recordsIn(d time.Duration) int64 { return p.records * int64(d) / int64(max(1, p.took)) }

// Limit returns how many records the next poll may have. A member that still holds records gets
// only as many as it can finish with those in half of the lock, which may be none.
func (p *Pace) Limit(lock time.Duration) int64 {
	if p.held == 0 {
		return max(1, p.size)
	}
	return max(0, min(max(1, p.size), p.recordsIn(lock/2)-p.held))
}

// Fits reports whether the member is known to finish so many polls in half of the lock.
func (p *Pace) Fits(polls int, lock time.Duration) bool {
	return int64(polls)*max(1, p.size) <= p.recordsIn(lock/2)
}

// Busy reports whether the member holds records.
func (p *Pace) Busy() bool { return p.held > 0 }
