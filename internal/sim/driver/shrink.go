package main

import (
	"slices"

	"ottla/internal/sim/plan"
)

// shrink returns the outcome of a smaller plan that violates the same
// invariant, or o itself. It removes faults, operations and clients, and calls run at most
// budget times.
//
// A removal changes the order of everything after it. A bug that needs a rare
// order therefore loses only the faults that come after it.
func shrink(o outcome, budget int, run func(plan.Plan) outcome) outcome {
	fails := func(p plan.Plan) bool {
		if budget--; budget < 0 {
			return false
		}
		next := run(p)
		if next.ended {
			budget = 0
		}
		if next.ended || next.Violated != o.Violated {
			return false
		}
		o = next
		return true
	}
	reduce(o.plan.Faults, func(faults []plan.Fault) bool {
		p := o.plan
		p.Faults = faults
		return fails(p)
	})
	if o.plan.Mirror != nil {
		reduce(o.plan.Mirror.Cluster.Faults, func(faults []plan.Fault) bool {
			p := o.plan
			p.Mirror = new(*p.Mirror)
			p.Mirror.Cluster.Faults = faults
			return fails(p)
		})
	}
	reduce(o.plan.Operations, func(operations []plan.Operation) bool {
		p := o.plan
		p.Operations = operations
		return fails(p)
	})
	reduce(o.plan.Clients, func(clients []string) bool {
		p := o.plan
		p.Clients = clients
		return fails(p)
	})
	return o
}

// reduce removes ever shorter parts of a list, the last ones first. It keeps a
// removal if accept is true for the rest.
func reduce[T any](list []T, accept func([]T) bool) {
	for size := len(list); size > 0; size /= 2 {
		for end := len(list); end > 0; end -= size {
			if rest := slices.Concat(list[:max(end-size, 0)], list[end:]); accept(rest) {
				list = rest
			}
		}
	}
}
