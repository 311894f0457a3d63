package health

import (
	"fmt"
	"slices"
)

// Topic is a topic with its effective min.insync.replicas.
type Topic struct {
	Name       string
	MinISR     int
	Internal   bool
	Partitions []Partition
}

// Partition is the state of a partition's replicas.
type Partition struct {
	Index              int32
	Leader             int32 // -1: none
	Replicas, ISR, ELR []int32
	// Adding are the new replicas of a move.
	Adding []int32
	// Offline are the replicas whose broker or log dir is down.
	Offline []int32
}

// ExcuseDemoted lets a demoted broker stop like one that is down, which its remedy may need. A node
// does not answer so for itself: a roll would take that for having caught up.
func (c *Cluster) ExcuseDemoted() {
	for _, w := range c.Answers.Sum().Warnings {
		if w.Demoted == nil {
			continue
		}
		for _, t := range c.Topics {
			for i := range t.Partitions {
				t.Partitions[i].Offline = append(t.Partitions[i].Offline, *w.Demoted)
			}
		}
	}
}

// condition is what a partition means for the stop of a node.
type condition int

const (
	leaderless condition = iota
	outOfSync
	moving
	onlyReplica
	noSpareReplica
	fewInternalReplicas
	unaffected
)

const addReplicas = "'ottla topic alter TOPIC --replication-factor 3 --execute'"

var conditions = [unaffected]struct {
	code            Code
	blocks          bool
	message, remedy string
}{
	leaderless: {NoLeader, true, "no leader", "start their brokers with their data. " +
		"If the data is lost, see the plan of 'ottla cluster elect --unclean', then run 'ottla cluster elect --unclean --execute'"},
	outOfSync:           {ReplicasOutOfSync, true, "too few replicas in sync", ""},
	moving:              {ReplicasMoving, true, "new replicas from a move that are not in sync yet", "'ottla cluster reassign' shows the progress"},
	onlyReplica:         {SingleReplica, false, "only one replica, so stopping a broker takes data offline, and losing a disk loses data", "with three brokers, run " + addReplicas + ", and then 'ottla topic config TOPIC --set min.insync.replicas=2'"},
	noSpareReplica:      {NoSpareReplica, false, "no more replicas than min.insync.replicas, so writes fail while a broker is stopped", "add replicas, or lower min.insync.replicas"},
	fewInternalReplicas: {FewInternalReplicas, false, "fewer than three replicas of the cluster's internal data", "run " + addReplicas},
}

// tally sums up the partitions of one condition.
type tally struct {
	partitions int
	topics     []string
	awaited    []int32
	// refusing counts the partitions that have a leader, but fewer replicas in sync than min.insync.replicas.
	refusing int
}

func (t *tally) add(topic *Topic, p *Partition, inSync []int32, runs map[int32]bool) {
	t.partitions++
	if len(t.topics) == 0 || t.topics[len(t.topics)-1] != topic.Name {
		t.topics = append(t.topics, topic.Name)
	}
	if p.Leader >= 0 && len(inSync) < min(topic.MinISR, len(p.Replicas)) {
		t.refusing++
	}
	for _, id := range p.Replicas {
		if p.awaits(id, inSync, runs[id]) && !slices.Contains(t.awaited, id) {
			t.awaited = append(t.awaited, id)
		}
	}
}

// awaits tells whether the partition waits for a replica. An election waits only for brokers that
// do not run: for those with all committed records, or for all if none is known to have them.
func (p *Partition) awaits(id int32, inSync []int32, runs bool) bool {
	if p.Leader >= 0 {
		return !slices.Contains(inSync, id)
	}
	return !runs && (len(p.ISR)+len(p.ELR) == 0 || slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id))
}

func (t *tally) report(r *Report, c condition) {
	f := Finding{Code: conditions[c].code, Message: "1 partition has ", Topics: t.topics, Remedy: conditions[c].remedy}
	if t.partitions > 1 {
		f.Message = fmt.Sprint(t.partitions, " partitions have ")
	}
	f.Message += conditions[c].message
	if !conditions[c].blocks {
		r.Warnings = append(r.Warnings, f)
		return
	}
	if len(t.awaited) > 0 {
		f.Message += ", waiting for " + Nodes("broker", t.awaited)
	}
	if t.refusing > 0 {
		f.Detail = fmt.Sprintf("writes with acks=all fail in %d of them, because of min.insync.replicas", t.refusing)
	}
	r.Problems = append(r.Problems, f)
}

func (c *Cluster) running() map[int32]bool {
	runs := map[int32]bool{}
	for _, id := range c.Brokers {
		runs[id] = c.Quorum == nil || c.Quorum.runs(id)
	}
	return runs
}

func (c *Cluster) checkTopics(r *Report, node int32) {
	runs := c.running()
	var tallies [unaffected]tally
	var inSync []int32
	for _, t := range c.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			inSync = slices.DeleteFunc(append(inSync[:0], p.ISR...), func(id int32) bool { return !runs[id] })
			if found := t.condition(p, inSync, node); found != unaffected {
				tallies[found].add(&t, p, inSync, runs)
			}
			if t.Internal && len(p.Replicas) < safeReplicas && len(c.Brokers) >= safeReplicas {
				tallies[fewInternalReplicas].add(&t, p, inSync, runs)
			}
		}
	}
	for found := range unaffected {
		if tallies[found].partitions > 0 {
			tallies[found].report(r, found)
		}
	}
}

// condition judges one partition. inSync are the members of its ISR that run.
//
// A replica that is catching up needs a spare one in sync, as a member of the ISR does.
// Otherwise a roll that asks only the restarted node would go on too early.
func (t *Topic) condition(p *Partition, inSync []int32, node int32) condition {
	complete := len(inSync) == len(p.Replicas)
	holds := slices.Contains(p.ISR, node) || slices.Contains(p.ELR, node)
	switch {
	case node != AnyNode && !slices.Contains(p.Replicas, node):
		return unaffected
	case p.Leader < 0:
		return leaderless
	case !holds && slices.Contains(p.Offline, node):
		return unaffected
	case len(inSync) > t.MinISR && (complete || node != AnyNode):
		return unaffected
	case !complete && p.lacksOnlyNewReplicas(inSync):
		return moving
	case !complete:
		return outOfSync
	case len(p.Replicas) == 1:
		return onlyReplica
	}
	return noSpareReplica
}

func (p *Partition) lacksOnlyNewReplicas(inSync []int32) bool {
	return !slices.ContainsFunc(p.Replicas, func(id int32) bool { return !slices.Contains(inSync, id) && !slices.Contains(p.Adding, id) })
}
