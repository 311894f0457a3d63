package quota

import (
	"math"
	"time"
)

// maxThrottle is the longest throttle time that a response can carry.
const maxThrottle = math.MaxInt32 * time.Millisecond

// account measures one rate. Usage is counted as the time that it takes at the
// rate of the quota.
//
//  1. Each use moves paid forward by its time. The throttle time is how far paid
//     is ahead of the clock.
//  2. paid may fall behind the clock by one window. That is the credit for a burst.
//     So far this is a token bucket. Mutations and connections use it as it is.
//  3. Bytes and request time get a full credit only as an advance on the next
//     window. So the usage since an idle period stays below
//     quota × max(window, elapsed).
//  4. The clock costs as much as all the rest. While there is credit, it is read only
//     once in each millisecond of usage. So a burst may be that much larger.
//
// The throttle time of a burst is Kafka's: usage / quota − window.
//
// Rejected: Kafka's ring of samples. When the sample with a burst expires, the
// next burst passes. A throttled client then sends in waves of one window.
type account struct {
	limit        float64
	paid, lentTo time.Duration
	window       time.Duration
	// unclocked is the usage that may be charged without the clock (step 4).
	unclocked time.Duration
	// closed tells a Payer that the Manager has dropped the account.
	closed bool

	// For metrics.
	used      float64
	throttled time.Duration
	// lastUse is Manager.uses at the last use, which may have read no clock. activeAt is the first scrape after it.
	lastUse  uint64
	activeAt time.Duration
}

// refill is steps 2 and 3. A new limit starts with a full credit.
func (a *account) refill(now, window time.Duration, limit float64, lend bool) {
	if a.limit == limit && !a.idle(now) {
		return
	}
	a.limit, a.window, a.paid, a.lentTo = limit, window, now-window, now
	if lend {
		a.paid, a.lentTo = now, now+window
	}
}

// idle tells whether the account has its full credit, like a new one.
func (a *account) idle(now time.Duration) bool { return now-a.paid >= a.window }

// debt is the throttle time. A negative one is a credit.
func (a *account) debt(now time.Duration) time.Duration { return a.paid - max(now, a.lentTo) }

// charge is step 1. The debt does not grow beyond most.
func (a *account) charge(now time.Duration, amount float64, most time.Duration) {
	a.used += amount
	a.paid += time.Duration(min(amount/a.limit*float64(time.Second), float64(most-a.debt(now))))
}

// chargeUnclocked is step 4. It returns false, and charges nothing, if the clock is needed.
func (a *account) chargeUnclocked(amount, limit float64) bool {
	takes := amount / limit * float64(time.Second)
	if a == nil || a.closed || a.limit != limit || takes >= float64(a.unclocked) {
		return false
	}
	a.used += amount
	a.paid += time.Duration(takes)
	a.unclocked -= time.Duration(takes)
	return true
}
