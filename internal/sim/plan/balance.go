package plan

import "math/rand/v2"

// balanceKnobs let the balancer act within the seconds that a fault lasts.
var balanceKnobs = [][]string{
	{"ottla.balance.mode", "heal", "full", "full"},
	{"ottla.balance.heal.after.ms", "1000", "3000"},
	{"ottla.balance.interval.ms", "200", "500"},
	{"ottla.balance.moves.max", "1", "5"},
}

// Balances reports whether the plan of a seed usually has the balancer on.
func Balances(seed uint64) bool { return seed%3 == 1 }

// DrawBalance lets the controller move replicas and leaders by itself.
func (p *Plan) DrawBalance() {
	r := rand.New(rand.NewPCG(p.Seed, 7))
	for _, knob := range balanceKnobs {
		p.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	if p.HasLull() { // its plans would only repeat
		p.Settings["ottla.balance.interval.ms"] = "5000"
	}
}
