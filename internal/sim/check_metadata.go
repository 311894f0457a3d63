package sim

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/replica"
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/workload"
)

// metadataChecker checks every image that a node applies, and the state of the
// quorum at each inspection.
type metadataChecker struct {
	*world
	newest  *metadata.Image  // that any node has applied
	hashes  map[int64]uint32 // of the image at an offset
	leaders map[int32]int32  // of the quorum, by epoch
	epoch   int32            // the highest key of leaders
	// thinned is set when a client cancels a reassignment and leaves one replica that may lead.
	// Kafka allows that, too. The partition then depends on this node.
	thinned bool
}

func newMetadataChecker(w *world) metadataChecker {
	return metadataChecker{world: w, newest: metadata.Empty(), hashes: map[int64]uint32{}, leaders: map[int32]int32{}}
}

func (c *metadataChecker) applied(m *machine, p *process, img *metadata.Image) {
	defer withoutNaps()()
	if c.plan.Profile == plan.Recovery {
		c.follow(img)
		return
	}
	hash := hashOf(img)
	if first, ok := c.hashes[img.Offset]; ok {
		c.check("M5", hash == first, "%s has other metadata at offset %d than a node had before", m.name, img.Offset)
	}
	c.hashes[img.Offset] = hash
	startsAgain := p.node == nil && len(c.plan.Operations) > 0 // after the repair of a stale folder
	c.check("M2", img.Offset >= p.image.Offset || startsAgain, "%s applied offset %d after %d", m.name, img.Offset, p.image.Offset)
	if was, is := p.image.Broker(m.id), img.Broker(m.id); is != nil && (was == nil || was.Epoch != is.Epoch) {
		p.registered = img
	}
	p.image = img
	if was := c.newest; img.Offset > was.Offset {
		c.newest = img
		c.checkChange(was)
		if img.Epoch > was.Epoch || c.rand.IntN(10) == 0 {
			c.checkDurable(img)
		}
	}
}

// follow only notes and logs the newest image. A recovery of the quorum may take it back to a lower offset.
func (c *metadataChecker) follow(img *metadata.Image) {
	if cmp.Or(cmp.Compare(img.Epoch, c.newest.Epoch), cmp.Compare(img.Offset, c.newest.Offset)) <= 0 {
		return
	}
	for _, t := range metadata.Diff(c.newest, img).Topics {
		if t.New != nil {
			c.logf("@%d %v", img.Offset, described{t.New, t.New.Partition(0)})
		}
	}
	c.newest = img
}

func (c *metadataChecker) created(topicID [16]byte) {
	c.check("M11", c.newest.TopicByID(topicID) != nil, "topic %s was acknowledged and is not committed", metadata.FormatUUID(topicID))
}

func hashOf(img *metadata.Image) (hash uint32) {
	var buf []byte
	for r := range img.Records() {
		buf = metadata.AppendValue(buf[:0], r)
		hash = crc32.Update(hash, crc32.IEEETable, buf)
	}
	return hash
}

// checkChange checks and logs the step to the newest image.
func (c *metadataChecker) checkChange(before *metadata.Image) {
	delta := metadata.Diff(before, c.newest)
	c.followRetention(c.newest)
	for _, b := range delta.Brokers {
		if b.Old != nil && b.New != nil {
			c.logf("@%d n%d: epoch %d, fenced %t, shuts down %t", c.newest.Offset, b.ID, b.New.Epoch, b.New.Fenced, b.New.InControlledShutdown)
			c.check("R12", b.New.Epoch > b.Old.Epoch || b.New.Epoch == b.Old.Epoch && b.New.IncarnationID == b.Old.IncarnationID,
				"broker %d has the epoch %d after %d", b.ID, b.New.Epoch, b.Old.Epoch)
			if b.New.Epoch != b.Old.Epoch {
				c.machines[b.ID-1].formerEpoch = b.Old.Epoch
			}
		}
		c.machines[b.ID-1].checkSickness(b.Old.Sickness(), b.New.Sickness())
	}
	for _, t := range delta.Topics {
		for _, id := range t.Partitions {
			if t.New == nil {
				continue
			}
			is := described{t.New, t.New.Partition(id)}
			c.logf("@%d %v", c.newest.Offset, is)
			if t.Old != nil && t.Old.Partition(id) != nil {
				c.checkStep(t.Old.Partition(id), is)
				c.followMove(before, t.Old.Partition(id), is)
			}
		}
	}
	for t := range c.newest.Topics() {
		for p := range t.Partitions() {
			c.checkPartition(described{t, p})
		}
	}
}

// described prints the state of a partition.
type described struct {
	topic *metadata.Topic
	*metadata.Partition
}

func (p described) String() string {
	return fmt.Sprintf("%s-%d: leader %d, epochs %d/%d, replicas %v, ISR %v, ELR %v, last ISR %v of %d",
		p.topic.Name, p.ID, p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.Replicas, p.ISR, p.ELR, p.LastISR, p.Quorum)
}

func (c *metadataChecker) checkPartition(p described) {
	sound := p.Leader == metadata.NoLeader || slices.Contains(p.ISR, p.Leader)
	for _, id := range p.ISR {
		sound = sound && slices.Contains(p.Replicas, id) && !slices.Contains(p.ELR, id) && !c.newest.Broker(id).Fenced
	}
	c.check("R3", sound, "the ISR lacks the leader, or has a broker that is fenced, eligible or no replica: %v", p)
	c.checkFactor(p)
	if c.plan.Profile == plan.Pauses && p.topic.Name != workload.UncleanTopic {
		c.check("R22", !p.Recovering, "an election was unclean: %v", p)
	}
	if p.Incomplete() && len(p.LastKnownELR) > 0 && (p.Quorum == 0 || len(p.LastISR) < int(p.Quorum)) {
		c.lastResort(p, p.LastKnownELR[0])
	}
}

// lastResort is called if no replica is known to be complete. The last leader is then
// elected (KIP-966). Nothing is promised if that one may have lost data.
func (c *metadataChecker) lastResort(p described, leader int32) {
	mayLose := p.topic.Name == workload.UncleanTopic && !c.isMirror() || c.catalogLost && p.topic.Name == metadata.TierTopic
	if last := c.machines[leader-1]; !mayLose && (last.wiped || (last.lossy() || last.unrepaired != "") && !c.plan.Durable()) {
		c.reach("beyond-guarantees")
		c.unpromised = true
		c.end()
	}
}

func (c *metadataChecker) checkStep(was *metadata.Partition, is described) {
	c.check("R1", is.Leader == was.Leader || is.LeaderEpoch > was.LeaderEpoch, "broker %d led in the same epoch: %v", was.Leader, is)
	c.check("R2", is.LeaderEpoch >= was.LeaderEpoch && is.PartitionEpoch > was.PartitionEpoch, "the epochs were %d/%d: %v", was.LeaderEpoch, was.PartitionEpoch, is)
	// One change may remove the last eligible replica, as it registers, and elect the last leader.
	if is.Quorum == 0 && len(was.ISR) == 0 && len(was.ELR) == 1 && was.ELR[0] != is.Leader && slices.Index(was.LastKnownELR, is.Leader) == 0 &&
		c.newest.Broker(was.ELR[0]).Epoch == c.newest.Offset {
		c.lastResort(is, is.Leader)
	}
	if is.Leader != was.Leader && is.Leader != metadata.NoLeader {
		c.machines[is.Leader-1].becameLeader()
	}
	for _, id := range is.ISR {
		if p := c.machines[id-1].process; p != nil && !slices.Contains(was.ISR, id) && len(p.joinedISR) == 0 {
			p.joinedISR <- struct{}{}
		}
	}
	for event, happened := range map[string]bool{
		"leader-failover":  is.Leader != was.Leader && is.Leader != metadata.NoLeader,
		"no-leader":        is.Leader != was.Leader && is.Leader == metadata.NoLeader,
		"elr-election":     slices.Contains(was.ELR, is.Leader),
		"quorum-election":  was.Quorum > 0 && len(was.ISR) == 0 && is.Leader != metadata.NoLeader && !is.Recovering && !slices.Contains(was.ELR, is.Leader),
		"unclean-election": is.topic.Name == workload.UncleanTopic && is.Recovering && !was.Recovering,
		"isr-shrink":       len(is.ISR) < len(was.ISR),
		"isr-expand":       len(is.ISR) > len(was.ISR),
		"reassignment":     len(is.Replicas) < len(was.Replicas),
	} {
		if happened {
			c.reach(event)
		}
	}
}

// followMove notes how a reassignment begins or ends. The balancer changes its note in the same batch.
// Its own cancels excuse nothing.
func (c *metadataChecker) followMove(before *metadata.Image, was *metadata.Partition, is described) {
	noted := func(img *metadata.Image) bool {
		notes, _ := img.Config(metadata.ResourceTopic, is.topic.Name, config.BalanceMoves)
		return strings.Contains(","+notes, fmt.Sprintf(",%d:", is.ID))
	}
	cancelled := len(was.Adding) > 0 && !slices.Contains(is.Replicas, was.Adding[0])
	switch wasNoted, isNoted := noted(before), noted(c.newest); {
	case isNoted && !wasNoted:
		c.reach("balancer-began")
	case cancelled && wasNoted && !isNoted:
		c.reach("balancer-cancelled")
	case cancelled:
		c.thinned = c.thinned || len(is.ISR)+len(is.ELR) == 1 && len(was.ISR)+len(was.ELR) > 1
	case wasNoted && len(was.Adding) > 0 && len(is.Adding) == 0:
		c.reach("balancer-completed")
	}
}

// checkQuorum checks what a node believes about the quorum.
func (c *metadataChecker) checkQuorum(m *machine, f raft.Metrics) {
	if f.State != raft.Leader {
		return
	}
	if leader, ok := c.leaders[f.LeaderEpoch]; ok {
		c.check("M1", leader == m.id, "n%d and %s have led the quorum in epoch %d", leader, m.name, f.LeaderEpoch)
		return
	}
	if len(c.leaders) > 0 {
		c.reach("controller-failover")
	}
	c.leaders[f.LeaderEpoch], c.epoch = m.id, max(c.epoch, f.LeaderEpoch)
}

// checkStarted checks that a broker that has started has the replicas that it was
// given before its registration.
func (m *machine) checkStarted(p *process, replicas *replica.Manager) {
	if !m.broker || p.hadDiskFault || m.wiped || m.damaged || m.catalogLost {
		return
	}
	for t := range p.registered.Topics() {
		for was := range t.Partitions() {
			if now := p.image.TopicByID(t.ID); now != nil && now.Partition(was.ID).PartitionEpoch == was.PartitionEpoch && slices.Contains(was.Replicas, m.id) {
				id := partitionID{Topic: t.Name, TopicID: t.ID, Partition: was.ID}
				// A checkpoint has no topic ids. After a kill, a deleted topic's line holds back the replica of its successor until it is not needed.
				waits := strings.HasPrefix(t.Name, "recreator") && replicas.Lost(t.Name, was.ID)
				m.check("M12", p.replicas[id] != nil || waits, "%s is unfenced and has no replica of %v", m.name, described{t, was})
			}
		}
	}
}
