package main

import (
	"ottla/internal/sim/plan"
	"ottla/internal/sim/shrink"
)

// shrinkPlan returns the outcome of a smaller plan that violates the same
// invariant, or o itself. It removes faults, operations and clients, and calls run at most
// budget times.
//
// A removal changes the order of everything after it. A bug that needs a rare
// order therefore loses only the faults that come after it.
func shrinkPlan(o outcome, budget int, run func(plan.Plan) outcome) outcome {
	fails := func(p plan.Plan) bool {
		budget--
		if budget < 0 {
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
	shrink.List(o.plan.Faults, func(faults []plan.Fault) bool {
		p := o.plan
		p.Faults = faults
		return fails(p)
	})
	if o.plan.Mirror != nil {
		shrink.List(o.plan.Mirror.Cluster.Faults, func(faults []plan.Fault) bool {
			p := o.plan
			p.Mirror = new(*p.Mirror)
			p.Mirror.Cluster.Faults = faults
			return fails(p)
		})
	}
	shrink.List(o.plan.Operations, func(operations []plan.Operation) bool {
		p := o.plan
		p.Operations = operations
		return fails(p)
	})
	shrink.List(o.plan.Clients, func(clients []string) bool {
		p := o.plan
		p.Clients = clients
		return len(clients) > 0 && fails(p) // without a client there are no topics, so the final read always fails
	})
	return o
}
