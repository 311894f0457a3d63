package iosched

import "time"

// Limits are what a disk does in a second. A field is 0 if it is not known.
type Limits struct{ Operations, Bytes float64 }

// learner finds out whether a disk can do more than the budget assumes.
//
//  1. A limit that the operator has stated is not learned.
//  2. A full queue delays every write. The file system delays some, while it waits for other writes. So if
//     no queue formed in a period, and most writes were not delayed, the disk has done that period's work with
//     ease. Its limits are then taken to be half as much again. So they rise with the load, and stay ahead of it.
//  3. When a queue forms, the limits are halved, because a volume may have used up its burst credit. If the
//     load was above what the budget assumes, the disk may have shown its limit. It then gets no more than
//     it has done with ease, for a while.
//  4. That time grows if a queue forms again as soon as the limits rise. Otherwise the flushes would drive
//     the disk to its limit again and again.
//
// Rejected: a test of the disk at the start. It would delay the start, and measure the burst credit.
type learner struct {
	stated, learned Limits
	// hold is the rest of the time of step 3. Below 0 it is the time since its end.
	hold, lastHold time.Duration

	// These describe the current period. done has sums, and not rates.
	elapsed         time.Duration
	done            Limits
	writes, delayed int
	hadQueue        bool
	// last has the rates of the period before.
	last Limits
}

const (
	// learnPeriod is far longer than the bursts that a volume takes above its limits.
	learnPeriod = time.Second
	// A period needs minWrites to count.
	minWrites = 16
	headroom  = 1.5
	// A queue within soonAfterHold of the end of a hold makes the next one holdFactor times as long.
	firstHold, maxHold, holdFactor = 2 * time.Second, 10 * time.Minute, 8
	soonAfterHold                  = 4 * learnPeriod
	// usable is the part of a stated limit that the budget takes. The rest is for what it does not see, such as the file system's own writes.
	usable = 0.85
)

// advance ends the period when it is over.
func (l *learner) advance(elapsed time.Duration) {
	l.hold, l.elapsed = max(l.hold-elapsed, -soonAfterHold), l.elapsed+elapsed
	if l.elapsed < learnPeriod {
		return
	}
	l.last = l.done.times(1 / l.elapsed.Seconds())
	if l.writes >= minWrites && l.delayed < l.writes/2 && !l.hadQueue {
		shown := l.last.times(headroom)
		if l.hold > 0 {
			shown = l.last.times(usable)
		}
		l.learned = Limits{max(l.learned.Operations, shown.Operations), max(l.learned.Bytes, shown.Bytes)}
	}
	l.elapsed, l.done, l.writes, l.delayed, l.hadQueue = 0, Limits{}, 0, 0, false
}

// queued does steps 3 and 4.
func (l *learner) queued(assumed Limits) {
	now := l.done.times(1 / max(l.elapsed, learnPeriod/4).Seconds())
	above := max(now.Operations, l.last.Operations) > assumed.Operations || max(now.Bytes, l.last.Bytes) > assumed.Bytes
	l.learned, l.hadQueue = l.learned.times(0.5), true
	if !above || l.hold > 0 {
		return
	}
	if l.hold == -soonAfterHold {
		l.lastHold = 0
	}
	l.lastHold = min(max(l.lastHold*holdFactor, firstHold), maxHold)
	l.hold = l.lastHold
}

// limits returns what the budget may use.
func (l *learner) limits(assumed Limits) Limits {
	one := func(stated, learned, assumed float64) float64 {
		if stated > 0 {
			return stated * usable
		}
		return max(learned, assumed)
	}
	return Limits{one(l.stated.Operations, l.learned.Operations, assumed.Operations), one(l.stated.Bytes, l.learned.Bytes, assumed.Bytes)}
}

func (l Limits) times(factor float64) Limits { return Limits{l.Operations * factor, l.Bytes * factor} }

// MaxSpeed limits Speed, and with it the memory that unflushed records take.
const MaxSpeed = 8

// Speed returns how many times the bandwidth of the smallest common cloud volume the disk has, from 1 to MaxSpeed.
func (s *Scheduler) Speed() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(s.budget.limits().Bytes/assumedBytes, 1), MaxSpeed)
}
