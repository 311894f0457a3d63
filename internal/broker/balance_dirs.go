package broker

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/placement"
	"ottla/internal/storage"
)

// disk is a device with log dirs that are online.
type disk struct {
	controller.DiskSpace
	dirs []storage.Dir
	// open are those that are not cordoned.
	open []storage.Dir
}

// disks counts deleted replicas as free space, or each move would call for another.
// A disk that cannot be read has no room.
func (n *Node) disks() (disks []disk) {
	full, online := n.fullDirs(), n.storage.Dirs()
	for _, device := range n.storage.Disks() {
		d := disk{dirs: slices.DeleteFunc(slices.Clone(online), func(dir storage.Dir) bool { return !slices.Contains(device.Dirs, dir.Path) })}
		if len(d.dirs) == 0 {
			continue
		}
		d.open = slices.DeleteFunc(slices.Clone(d.dirs), n.isCordoned)
		if usage, err := n.storage.Usage(d.dirs[0]); err == nil {
			d.Total, d.Free = int64(usage.Total), int64(usage.Free)
		}
		for _, dir := range d.dirs {
			d.Free = min(d.Total, d.Free+n.storage.Reclaimable(dir))
		}
		if slices.ContainsFunc(d.dirs, func(dir storage.Dir) bool { return slices.Contains(full, dir.Path) }) {
			d.Free = 0
		}
		disks = append(disks, d)
	}
	return disks
}

func (n *Node) isCordoned(dir storage.Dir) bool {
	return slices.Contains(n.config.Load().Logs.CordonedDirs, dir.Path)
}

// offerDisks returns the disk that the balancer's next moves get, and the others that take replicas.
func (n *Node) offerDisks(percent int) (roomiest, spare []controller.DiskSpace) {
	disks := slices.DeleteFunc(n.disks(), func(d disk) bool { return len(d.open) == 0 })
	if len(disks) == 0 {
		return nil, nil
	}
	slices.SortStableFunc(disks, func(a, b disk) int { return cmp.Compare(b.Room(percent), a.Room(percent)) })
	n.balancing.roomiest.Store(&disks[0].open[0])
	for _, d := range disks[1:] {
		spare = append(spare, d.DiskSpace)
	}
	return []controller.DiskSpace{disks[0].DiskSpace}, spare
}

// dirOfMove returns the log dir in which the balancer has counted on room for a new replica, or zero.
// Other replicas come many at once, and must not all go to one dir.
func (n *Node) dirOfMove(img *metadata.Image, tp storage.TopicPartition) metadata.UUID {
	dir := n.balancing.roomiest.Load()
	if dir == nil || !controller.BalancerMoves(img, tp.Topic, tp.Partition) || n.isCordoned(*dir) || !slices.Contains(n.storage.Dirs(), *dir) {
		return metadata.UUID{}
	}
	return dir.ID
}

const (
	// unevenDirRounds is how long the disks of a broker must be uneven.
	unevenDirRounds = 10
	// restRounds is how long a replica stays after its move was asked for, which may have failed or been cancelled.
	restRounds = 30
	// dirMoves limits the moves of a round. They run one at a time.
	dirMoves = 5
)

// dirBalancer decides when a plan for the disks of a broker runs. To the planner each disk is a broker.
type dirBalancer struct {
	round, uneven int
	// asked has the round of each replica's last move, for restRounds.
	asked map[replicaName]int
}

type replicaName struct {
	topic     string
	partition int32
}

// next returns the moves of one round.
func (b *dirBalancer) next(c placement.Cluster) []placement.Step {
	b.round++
	maps.DeleteFunc(b.asked, func(_ replicaName, round int) bool { return b.round-round > restRounds })
	for i, p := range c.Partitions {
		if _, rests := b.asked[replicaName{p.Topic, p.Index}]; rests {
			c.Partitions[i].Load.Fixed = true
		}
	}
	steps := c.Even()
	b.uneven++
	if len(steps) == 0 {
		b.uneven = 0
	}
	if b.uneven < unevenDirRounds {
		return nil
	}
	if steps = steps[:min(len(steps), dirMoves)]; b.asked == nil {
		b.asked = map[replicaName]int{}
	}
	for _, s := range steps {
		b.asked[replicaName{s.Topic, s.Index}] = b.round
	}
	return steps
}

// balanceDirs moves replicas between the disks of this broker.
func (n *Node) balanceDirs(b *dirBalancer, percent int) {
	if len(n.static.LogDirs) < 2 {
		return
	}
	disks := n.disks()
	c, busy := n.diskCluster(disks, percent)
	if busy {
		return
	}
	steps := b.next(c)
	for _, s := range steps {
		if p, err := n.replicas.Partition(s.Topic, s.Index); err == nil {
			to := disks[s.Replicas[0]].open[0]
			n.env.Log.Info("the balancer moves a replica to another log dir", "topic", s.Topic, "partition", s.Index,
				"to", to.Path, "bytes", s.Load.Bytes, "reason", string(s.Reason))
			n.replicas.MoveTo(p, to.ID)
		}
	}
	if len(steps) > 0 {
		_ = n.replicas.SaveMoves() // storage logs it, and the next start plans again
	}
}

// diskCluster returns the planner's input, unless a replica is being moved, also by an operator.
func (n *Node) diskCluster(disks []disk, percent int) (c placement.Cluster, busy bool) {
	diskOf, img := map[metadata.UUID]int32{}, n.controller.Image()
	for i, d := range disks {
		c.Brokers = append(c.Brokers, placement.Broker{ID: int32(i), Room: d.Room(percent), Cordoned: len(d.open) == 0 || d.Total == 0})
		for _, dir := range d.dirs {
			diskOf[dir.ID] = int32(i)
		}
	}
	for p := range n.replicas.All() {
		if p.Move() != nil {
			return c, true
		}
		tp := p.TopicPartition()
		log := n.storage.Log(tp.Topic, tp.Partition)
		if log == nil { // it was just deleted
			continue
		}
		if i, online := diskOf[log.DirID()]; online {
			load := placement.Load{Bytes: log.Size(), Fixed: controller.StaysPut(img, tp.Topic)}
			c.Partitions = append(c.Partitions, placement.Partition{Topic: tp.Topic, Index: tp.Partition, Replicas: []int32{i}, Load: load})
		}
	}
	return c, false
}
