package budgets

import (
	"context"
	"fmt"
	"math"
)

// Use is what the owner of a budget reports.
type Use struct {
	// Limit is 0 on a node without the budget, and math.MaxInt64 if there is none.
	Used, Limit int64
	// Refusals counts the requests that the limit has refused since the start.
	Refusals int64
	// SetBy replaces Row.Key where something else sets the limit.
	SetBy string
	// Users adds up who uses the budget. It may be nil, and may take until ctx ends.
	Users func(ctx context.Context, t *Tally)
}

// Uses has the Use of each budget.
type Uses [Count]Use

// A Source fills in the budgets of one owner. It does no I/O, and any goroutine may call it.
type Source func(*Uses)

// Ratio is the used part of the limit.
func (u Use) Ratio() float64 {
	if u.Limit <= 0 {
		return 0
	}
	return float64(u.Used) / float64(u.Limit)
}

// Unlimited tells whether the budget has no limit, as on a node whose memory is unknown.
func (u Use) Unlimited() bool { return u.Limit == math.MaxInt64 }

// Fuller returns the one of two parts of a budget that is nearer to its limit, with the refusals of both.
func Fuller(a, b Use) Use {
	if a.Limit == 0 || b.Ratio() > a.Ratio() {
		a, b = b, a
	}
	a.Refusals += b.Refusals
	return a
}

// Amount returns n of the budget's unit as text.
func (r Row) Amount(n int64) string {
	switch {
	case r.Unit != Bytes:
		return fmt.Sprint(n, " ", r.Unit)
	case n < 1<<20:
		return fmt.Sprintf("%.0f KiB", math.Ceil(float64(n)/(1<<10)))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}
