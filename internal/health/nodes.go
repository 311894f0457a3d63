package health

import (
	"maps"
	"slices"
	"strings"
)

// Node is the verdict on one node.
type Node struct {
	ID    int32 `json:"id"`
	State State `json:"status"`
	// Codes are those of the findings about it.
	Codes []Code `json:"codes"`
}

// State sums up a node in a word.
type State string

// The states. A node has the first that applies.
const (
	StateDown    State = "down"    // stopped, fenced or cut off
	StateProblem State = "problem" // it refuses writes or clients
	StateBehind  State = "behind"  // as a voter or as a replica
	StateUnknown State = "unknown" // it has not reported its findings
	StateWarning State = "warning"
	StateOK      State = "ok"
)

// Findings returns the codes as text for a table.
func (n Node) Findings() string {
	if n.State == StateUnknown && len(n.Codes) == 0 {
		return "not reported by Apache Kafka"
	}
	names := make([]string, len(n.Codes))
	for i, code := range n.Codes {
		names[i] = code.name
	}
	return strings.Join(names, ", ")
}

// checkAnswers makes a problem of each node of Ottla that does not answer, because it may have
// one. Such a node may itself stop, which is often the remedy.
func (c *Cluster) checkAnswers(r *Report, node int32) {
	failed := slices.DeleteFunc(c.Answers.Failed(), func(f Finding) bool {
		return !slices.Contains(c.Brokers, *f.Node) && !c.votesAndRuns(*f.Node) // it is down, which has other findings
	})
	// Two such nodes must not block each other. But some broker has to tell of hidden topics.
	excused := slices.ContainsFunc(failed, func(f Finding) bool { return *f.Node == node }) &&
		slices.ContainsFunc(c.Brokers, func(id int32) bool { return c.Answers[id].Failure == "" })
	for _, f := range failed {
		// A cluster without a quorum runs on ZooKeeper or is hosted. In any other a silent node may run Ottla.
		mustAnswer := c.Quorum != nil && !slices.Contains(c.KafkaBrokers, *f.Node)
		r.add(f, mustAnswer && *f.Node != node && !excused)
	}
}

func (c *Cluster) votesAndRuns(id int32) bool {
	return c.Quorum != nil && hasReplica(c.Quorum.latest.CurrentVoters, id) && c.Quorum.runs(id)
}

// progress is what the quorum and the partitions show of a node.
type progress struct{ down, behind bool }

// progress has the voters, the brokers that run, and those that have replicas.
func (c *Cluster) progress() map[int32]progress {
	all, runs := map[int32]progress{}, c.running()
	for _, id := range c.Brokers {
		all[id] = progress{down: !runs[id]}
	}
	if q := c.Quorum; q != nil {
		for _, v := range q.latest.CurrentVoters {
			all[v.ReplicaID] = progress{down: !q.runs(v.ReplicaID), behind: slices.Contains(q.lagging(), v.ReplicaID)}
		}
	}
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if !runs[id] || !slices.Contains(p.ISR, id) {
					all[id] = progress{down: !runs[id], behind: true}
				}
			}
		}
	}
	return all
}

func (c *Cluster) describeNodes(findings []Finding) []Node {
	nodes, all := []Node{}, c.progress()
	for _, f := range findings {
		if _, known := all[f.node()]; !known && f.Node != nil {
			all[*f.Node] = progress{down: c.Quorum == nil || !c.Quorum.runs(*f.Node)}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		nodes = append(nodes, c.describeNode(id, all[id], findings))
	}
	return nodes
}

func (c *Cluster) describeNode(id int32, p progress, findings []Finding) Node {
	n, refuses := Node{ID: id, State: StateOK, Codes: []Code{}}, false
	for _, f := range findings {
		if f.node() != id {
			continue
		}
		refuses = refuses || f.RefusesWrites || f.Code == RecordsDamaged
		if !slices.Contains(n.Codes, f.Code) {
			n.Codes = append(n.Codes, f.Code)
		}
	}
	switch {
	case p.down:
		n.State = StateDown
	case refuses:
		n.State = StateProblem
	case p.behind:
		n.State = StateBehind
	case c.Answers[id].Status == nil:
		n.State = StateUnknown
	case len(n.Codes) > 0:
		n.State = StateWarning
	}
	return n
}
