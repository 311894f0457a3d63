package restore

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/internal/config"
)

// SetRacks takes the rack of each broker.
func (p *Plan) SetRacks(byID map[int32]string, cfg *config.Broker) error {
	p.Racks = nil
	for _, id := range p.Brokers {
		if byID[id] == "" || len(byID) != len(p.Brokers) {
			return fmt.Errorf("--broker-racks must name the rack of each of the brokers %v, and of no other. --broker-ids chooses the brokers", p.Brokers)
		}
		p.Racks = append(p.Racks, byID[id])
	}
	return p.checkRack(cfg)
}

func (p Plan) checkRack(cfg *config.Broker) error {
	i := slices.Index(p.Brokers, cfg.NodeID)
	if i < 0 || len(p.Racks) == 0 || cfg.Rack != nil && *cfg.Rack == p.Racks[i] {
		return nil
	}
	return fmt.Errorf("--broker-racks puts broker %d into the rack %q, but that is not its broker.rack. "+
		"Correct that setting, or empty the folders of all new nodes and begin again", cfg.NodeID, p.Racks[i])
}

// placer chooses the replicas of one partition after the other. All nodes must call it in the same order.
type placer struct {
	Plan
	load map[int32]int // replicas by broker
}

// replicas places the n-th partition. Leaders take turns, and so do the followers of each.
func (p *placer) replicas(n int, wanted int32) []int32 {
	first := n % len(p.Brokers)
	others := slices.Concat(p.Brokers[first+1:], p.Brokers[:first])
	shift := n / len(p.Brokers) % max(len(others), 1)
	all, count := slices.Concat(p.Brokers[first:first+1], others[shift:], others[:shift]), min(int(wanted), len(p.Brokers))
	if len(p.Racks) == 0 {
		return all[:count]
	}
	return p.spread(all, count)
}

// spread keeps the first broker. Each further one is from a rack with the fewest replicas of this
// partition, and has the fewest replicas in all.
func (p *placer) spread(brokers []int32, count int) (chosen []int32) {
	if p.load == nil {
		p.load = map[int32]int{}
	}
	inRack := map[string]int{}
	for next := brokers[0]; len(chosen) < count; {
		if len(chosen) > 0 {
			next = slices.MinFunc(brokers, func(a, b int32) int {
				return cmp.Or(cmp.Compare(inRack[p.rack(a)], inRack[p.rack(b)]), cmp.Compare(p.load[a], p.load[b]))
			})
		}
		chosen, brokers = append(chosen, next), slices.DeleteFunc(brokers, func(id int32) bool { return id == next })
		inRack[p.rack(next)]++
		p.load[next]++
	}
	return chosen
}

func (p Plan) rack(broker int32) string {
	i, _ := slices.BinarySearch(p.Brokers, broker)
	return p.Racks[i]
}
