package monitoring

import (
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/placement"
)

// balance emits the work of the balancer. Only the active controller has a status.
func (s *scrape) balance(status *health.Balance, counts controller.BalanceCounts) {
	for _, reason := range placement.Reasons {
		s.counter("ottla_balance_moves_total", "Moves that this node has begun as the active controller.", counts.Begun[reason], "reason", string(reason))
	}
	s.counter("ottla_balance_cancelled_moves_total", "Moves that this node has given up as the active controller.", counts.Cancelled)
	if status == nil {
		status = &health.Balance{}
	}
	s.gauge("ottla_balance_running_moves", "Moves of the balancer that are running.", float64(status.Running))
	s.gauge("ottla_balance_planned_moves", "Moves of the balancer's plan that have not begun.", float64(status.Planned))
	s.gauge("ottla_balance_planned_bytes", "Bytes that the planned moves will copy.", float64(status.PlannedBytes))
	s.gauge("ottla_balance_waiting", "1 while something keeps the balancer from beginning moves.", boolValue(status.Waiting != ""))
	s.gauge("ottla_balance_warnings", "Warnings of 'ottla cluster health' about balancing, such as a plan that needs a command.", float64(len(status.Warnings)))
}
