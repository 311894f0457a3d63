// Package placement plans where the replicas of partitions should be. It is pure
// and deterministic. A plan starts from the current assignment and changes only
// what its goal needs, because every new replica is a copy of a whole log.
//
// Balance, Drain and Resize count replicas, so the plan that a user reviews is the one
// that runs, unless a disk is short of room (room.go). Even, Relieve and Replace weigh bytes and
// traffic (load.go), which change meanwhile.
//
// Start reading at Cluster.Balance.
package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Cluster is the current assignment.
type Cluster struct {
	// Brokers are those that are online. Replicas may also be on others.
	Brokers    []Broker
	Partitions []Partition
}

// Broker is a broker that is online. All without a rack share one.
type Broker struct {
	ID   int32
	Rack string
	// Cordoned brokers get replicas only as the named receivers of Balance.
	Cordoned bool
	// Room is the number of bytes that a plan by load may add. Spare is what the other disks
	// of the broker take. Each is negative beyond the limit.
	Room, Spare int64
	// Measured tells that Room and Spare are known. Then a plan by numbers keeps to them, too.
	Measured bool
}

// Partition has its preferred leader first in Replicas.
type Partition struct {
	Topic    string  `json:"topic"`
	Index    int32   `json:"partition"`
	Replicas []int32 `json:"replicas"`
	Load     Load    `json:"-"`
}

// Move is a partition with its new replicas, and those that it has now.
type Move struct {
	Partition
	From []int32 `json:"from"`
}

// Added lists the brokers that must copy the partition.
func (m Move) Added() []int32 {
	return slices.DeleteFunc(slices.Clone(m.Replicas), func(id int32) bool { return slices.Contains(m.From, id) })
}

// Drain replaces every replica on the given brokers, which may be offline.
func (c Cluster) Drain(ids ...int32) ([]Move, error) {
	return c.pack(func(p *planner) ([]Move, error) { return p.drain(ids) })
}

func (p *planner) drain(ids []int32) ([]Move, error) {
	drained := func(b *broker) bool { return slices.Contains(ids, b.ID) }
	p.targets = slices.DeleteFunc(p.targets, drained)
	for _, part := range p.partitions {
		// Survivors stay in front: they have the data and can lead at once.
		for _, b := range slices.Clone(part.on) {
			if drained(b) {
				part.remove(b)
			}
		}
		if err := p.grow(part, len(part.Replicas)); err != nil {
			return nil, err
		}
	}
	p.balanceLeaders(p.changed())
	return p.moves(), nil
}

// Resize gives each partition of the topics that many replicas, at least 1. It
// removes offline replicas first, and never a preferred leader that is online.
func (c Cluster) Resize(replicas int, topics ...string) ([]Move, error) {
	return c.pack(func(p *planner) ([]Move, error) { return p.resize(replicas, topics) })
}

func (p *planner) resize(replicas int, topics []string) ([]Move, error) {
	for _, part := range p.partitions {
		if !slices.Contains(topics, part.Topic) {
			continue
		}
		for len(part.on) > replicas {
			if i := slices.IndexFunc(part.on, isOffline); i >= 0 {
				part.remove(part.on[i])
			} else {
				part.remove(slices.MaxFunc(part.on[1:], part.compare))
			}
		}
		if err := p.grow(part, replicas); err != nil {
			return nil, err
		}
	}
	return p.moves(), nil
}

// Balance evens out the cluster. If receivers are given, only they get replicas.
// Partitions with an offline replica stay as they are.
//
//  1. A partition that is crowded in one rack spreads out.
//  2. The fullest broker gives a replica to the emptiest one, while they differ by
//     two or more and no partition becomes more crowded. It picks the topic of
//     which it has the largest surplus. The receiver keeps its headroom.
//  3. Preferred leaders are evened out by reordering replicas, which copies nothing.
func (c Cluster) Balance(receivers ...int32) []Move {
	p := newPlanner(c)
	if len(receivers) > 0 {
		p.targets = slices.DeleteFunc(slices.Clone(p.online), func(b *broker) bool { return !slices.Contains(receivers, b.ID) })
	}
	movable := slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool { return !part.movable() })
	for _, part := range movable {
		p.spread(part)
	}
	p.balanceReplicas()
	p.balanceLeaders(movable)
	return p.moves()
}

// planner is the assignment while it changes.
type planner struct {
	online, targets []*broker // targets may get replicas
	partitions      []*partition
}

type broker struct {
	Broker
	offline bool
	holds   []*partition
	byTopic []int // the number of replicas
	// received is the size of its new replicas.
	received int64
	// Only plans by load have these.
	bytes, traffic gauge
	// Only plans by numbers have it: what a measured broker takes without its headroom.
	ample int64
}

func isOffline(b *broker) bool { return b.offline }

type partition struct {
	Partition // as it is now
	topic     int
	on        []*broker
	// Only plans by load have these.
	weight float64
	reason Reason
}

func newPlanner(c Cluster) *planner {
	topics := map[string]int{}
	for _, part := range c.Partitions {
		if _, ok := topics[part.Topic]; !ok {
			topics[part.Topic] = len(topics)
		}
	}
	p := buildPlanner(c, topics, func(Load) float64 { return 0 })
	for _, b := range p.online {
		b.ample = b.ampleRoom()
	}
	return p
}

// buildPlanner takes the number of each topic. Without them all count as one topic.
func buildPlanner(c Cluster, topics map[string]int, weight func(Load) float64) *planner {
	p, brokers := &planner{}, map[int32]*broker{}
	newBroker := func(b Broker, offline bool) *broker {
		return &broker{Broker: b, offline: offline, byTopic: make([]int, max(1, len(topics))), bytes: gauge{capacity: 1}, traffic: gauge{capacity: 1}}
	}
	for _, b := range c.Brokers {
		brokers[b.ID] = newBroker(b, false)
		p.online = append(p.online, brokers[b.ID])
	}
	p.targets = slices.DeleteFunc(slices.Clone(p.online), func(b *broker) bool { return b.Cordoned })
	for _, current := range c.Partitions {
		part := &partition{Partition: current, topic: topics[current.Topic], weight: weight(current.Load), on: make([]*broker, 0, len(current.Replicas))}
		for _, id := range current.Replicas {
			if brokers[id] == nil {
				brokers[id] = newBroker(Broker{ID: id}, true)
			}
			part.add(brokers[id])
		}
		p.partitions = append(p.partitions, part)
	}
	return p
}

func (part *partition) add(b *broker) {
	part.on, b.holds = append(part.on, b), append(b.holds, part)
	b.byTopic[part.topic]++
	b.bytes.load += part.weight
	if !slices.Contains(part.Replicas, b.ID) {
		b.received += part.Load.Bytes
	}
}

func (part *partition) remove(b *broker) {
	part.on, b.holds = without(part.on, b), without(b.holds, part)
	b.byTopic[part.topic]--
	b.bytes.load -= part.weight
}

func without[T comparable](all []T, one T) []T {
	i := slices.Index(all, one)
	return slices.Delete(all, i, i+1)
}

func (part *partition) movable() bool {
	return len(part.on) > 0 && !slices.ContainsFunc(part.on, isOffline)
}

// inRack counts the replicas in the rack of b.
func (part *partition) inRack(b *broker) (n int) {
	for _, other := range part.on {
		if other.Rack == b.Rack && !other.offline {
			n++
		}
	}
	return n
}

// compare orders brokers from the best place for a replica to the worst.
func (part *partition) compare(a, b *broker) int {
	return cmp.Or(part.inRack(a)-part.inRack(b), part.compareRoom(a, b), cmp.Compare(a.bytes.with(part.weight), b.bytes.with(part.weight)),
		len(a.holds)-len(b.holds), a.byTopic[part.topic]-b.byTopic[part.topic], cmp.Compare(a.ID, b.ID))
}

// best is the target for one more replica, or nil.
func (p *planner) best(part *partition) (best *broker) {
	crowd := 0 // in the rack of best
	for _, b := range p.targets {
		if best != nil && crowd == 0 && b.bytes.with(part.weight) > best.bytes.with(part.weight) { // most cannot win, and compare is slow
			continue
		}
		if part.fits(b) && (best == nil || part.compare(b, best) < 0) {
			best, crowd = b, part.inRack(b)
		}
	}
	return best
}

func (p *planner) grow(part *partition, replicas int) error {
	for len(part.on) < replicas {
		b := p.best(part)
		if b == nil {
			if err := p.lackOfRoom(part); err != nil {
				return err
			}
			return fmt.Errorf("%s [%d] needs a broker for each replica (%d), but only %d can take one%s", part.Topic, part.Index, replicas, len(part.on), p.cordons(part))
		}
		part.add(b)
	}
	return nil
}

// cordons names the cordoned brokers that could take a new replica of the partition.
func (p *planner) cordons(part *partition) string {
	var text strings.Builder
	for _, b := range p.online {
		if b.Cordoned && !slices.Contains(part.Replicas, b.ID) {
			fmt.Fprintf(&text, "; broker %d is cordoned until 'ottla broker add %[1]d --execute'", b.ID)
		}
	}
	return text.String()
}

func (p *planner) spread(part *partition) {
	for range part.Replicas {
		from := slices.MaxFunc(part.on, part.compare)
		if part.inRack(from) < 2 {
			return
		}
		to := p.best(part)
		if to == nil || part.inRack(from)-part.inRack(to) < 2 {
			return
		}
		part.remove(from)
		part.add(to)
	}
}

// balanceReplicas ends because each move lowers the sum of the squared loads. A
// pair without a possible move is tried again only in the next pass.
func (p *planner) balanceReplicas() {
	for moved := true; moved; {
		moved = false
		for stuck := map[[2]*broker]bool{}; p.moveOne(stuck); {
			moved = true
		}
	}
}

func (p *planner) moveOne(stuck map[[2]*broker]bool) bool {
	byLoad := func(a, b *broker) int { return cmp.Or(len(a.holds)-len(b.holds), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(p.online, byLoad)
	slices.SortFunc(p.targets, byLoad)
	for _, from := range slices.Backward(p.online) {
		for _, to := range p.targets {
			if len(from.holds)-len(to.holds) < 2 || stuck[[2]*broker{from, to}] {
				continue
			}
			if part := pick(from, to); part != nil {
				part.remove(from)
				part.add(to)
				return true
			}
			stuck[[2]*broker{from, to}] = true
		}
	}
	return false
}

// pick selects the partition that from gives to to, or nil.
func pick(from, to *broker) (best *partition) {
	lead := func(part *partition) int { return from.byTopic[part.topic] - to.byTopic[part.topic] }
	for _, part := range from.holds {
		if (best == nil || lead(part) > lead(best)) && part.movable() && part.fits(to) && !part.cramps(to) && part.keepsSpread(from, to) {
			best = part
		}
	}
	return best
}

// keepsSpread tells whether a move leaves the partition no more crowded in a rack.
func (part *partition) keepsSpread(from, to *broker) bool {
	return from.Rack == to.Rack || part.inRack(to) < part.inRack(from)
}

func (part *partition) changed() bool {
	return !slices.EqualFunc(part.on, part.Replicas, func(b *broker, id int32) bool { return b.ID == id })
}

func (part *partition) move() Move {
	m := Move{Partition{Topic: part.Topic, Index: part.Index, Load: part.Load}, part.Replicas}
	for _, b := range part.on {
		m.Replicas = append(m.Replicas, b.ID)
	}
	return m
}

func (p *planner) changed() []*partition {
	return slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool { return !part.changed() })
}

func (p *planner) moves() (moves []Move) {
	for _, part := range p.changed() {
		moves = append(moves, part.move())
	}
	return moves
}
