package plan

import "slices"

// Delays reports whether the plan of a seed usually has delayed records.
func Delays(seed uint64) bool { return seed%4 == 2 }

// DrawDelays adds the client of a delay topic, whose leader gets the least memory.
func (p *Plan) DrawDelays() {
	p.Clients, p.Settings["ottla.delay.memory.bytes"] = append(p.Clients, "delayer"), "0"
}

// HasWrongClocks reports whether one of the faults is a ClockJump or a FarClock.
func (p *Plan) HasWrongClocks() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == ClockJump || f.Kind == FarClock })
}
