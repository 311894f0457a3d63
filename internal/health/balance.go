package health

import (
	"slices"
	"strconv"
	"strings"
)

// Balance is what the active controller plans and does to keep the cluster whole and even.
type Balance struct {
	Mode string `json:"mode"`
	// Waiting is why no move begins; empty if nothing is in the way.
	Waiting string `json:"waiting,omitempty"`
	// Running moves have begun, and Planned ones have not. Moves has the first of the latter.
	Running      int           `json:"running_moves"`
	Planned      int           `json:"planned_moves"`
	PlannedBytes int64         `json:"planned_bytes"`
	Moves        []PlannedMove `json:"moves,omitempty"`
	// Warnings never forbid a stop.
	Warnings []Finding `json:"warnings,omitempty"`
}

// PlannedMove is one move of the plan. Bytes is what it copies.
type PlannedMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes"`
	Reason    string  `json:"reason"`
}

// DrainCommand returns the command that replaces the replicas of brokers, in quotes.
func DrainCommand(brokers []int32) string { return brokerCommand("drain", brokers) }

// CordonRemedy says how cordoned brokers take replicas again.
func CordonRemedy(brokers []int32) string {
	return "end the cordon of " + Nodes("broker", brokers) + " with " + brokerCommand("add", brokers)
}

func brokerCommand(verb string, brokers []int32) string {
	words := []string{"'ottla broker", verb}
	for _, id := range slices.Sorted(slices.Values(brokers)) {
		words = append(words, strconv.Itoa(int(id)))
	}
	return strings.Join(words, " ") + " --execute'"
}

// checkGone names the brokers that are down while others could take their replicas.
func (c *Cluster) checkGone(r *Report, cordoned []int32) {
	var down []int32
	blocked := false
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || len(p.ISR) == len(p.Replicas) || len(c.Brokers) < len(p.Replicas) {
				continue
			}
			for _, id := range p.Replicas {
				if !slices.Contains(c.Brokers, id) {
					blocked = blocked || c.canHold(&p, cordoned) < len(p.Replicas)
					if !slices.Contains(down, id) {
						down = append(down, id)
					}
				}
			}
		}
	}
	switch {
	case blocked:
		r.Warnings = append(r.Warnings, Finding{
			Code:    DrainCordoned,
			Message: "cordoned brokers cannot take over the replicas of " + Nodes("broker", down),
			Remedy:  "if a broker is gone for good, " + CordonRemedy(cordoned) + ", then run " + DrainCommand(down),
		})
	case len(down) > 0:
		r.Warnings = append(r.Warnings, Finding{
			Code:    DrainPossible,
			Message: "other brokers can take the replicas of " + Nodes("broker", down),
			Remedy:  "if a broker is gone for good, run " + DrainCommand(down),
		})
	}
}

// canHold counts the brokers that have a replica of the partition or would take one.
func (c *Cluster) canHold(p *Partition, cordoned []int32) (n int) {
	for _, id := range c.Brokers {
		if slices.Contains(p.Replicas, id) || !slices.Contains(cordoned, id) {
			n++
		}
	}
	return n
}
