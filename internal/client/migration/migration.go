// Package migration decides the next step in replacing Apache Kafka by Ottla, or back. It is
// pure: internal/client fills a Cluster from Kafka's requests.
//
// Start reading at Cluster.Check. docs/migration.md has the steps.
package migration

import (
	"fmt"
	"slices"

	"ottla/internal/health"
)

// Program is what a node runs.
type Program string

// The programs.
const (
	Kafka Program = "kafka"
	Ottla Program = "ottla"
)

// Node is a broker, a voter or both.
type Node struct {
	ID         int32   `json:"id"`
	Broker     bool    `json:"broker"`
	Controller bool    `json:"controller"`
	Program    Program `json:"program"`
	// Address is empty unless the node is a broker that runs.
	Address string `json:"address"`

	// Configs are those that are set on such a broker. A hidden value is nil.
	Configs map[string]*string `json:"-"`
	// Release is the highest metadata.version that its program supports.
	Release int16 `json:"-"`
}

// Cluster is the state that a check reads.
type Cluster struct {
	// Nodes are sorted by id. A cluster on ZooKeeper has no controller among them.
	Nodes    []Node
	Features map[string]int16
	// Topics has the configs that are set on each topic.
	Topics map[string]map[string]string
	// Extensions are the configs and quotas in use that Apache Kafka lacks.
	Extensions []string
	Health     health.Report
}

// Report is the result of a check.
type Report struct {
	Nodes []Node `json:"nodes"`
	// Obstacles need a change by the operator. Waits may end by themselves.
	Obstacles []health.Finding `json:"obstacles"`
	Waits     []health.Finding `json:"waits"`
	Warnings  []health.Finding `json:"warnings"`
	Next      Step             `json:"next"`
}

// Step is what to do next, and to which nodes.
type Step struct {
	// Action is remove-obstacles, wait, replace-broker, replace-controllers, full-stop or done.
	Action  string  `json:"action"`
	Nodes   []int32 `json:"nodes"`
	Message string  `json:"message"`
}

// Check tells what stands between the cluster and one that runs only the given program.
func (c *Cluster) Check(to Program) Report {
	r := Report{Nodes: c.Nodes, Obstacles: []health.Finding{}, Waits: c.Health.Problems, Warnings: []health.Finding{}}
	for _, w := range c.Health.Warnings {
		if w.Code == health.HiddenTopics { // their configs may be obstacles
			r.obstacle(w.Code, "the topics that you may not describe are not checked", w.Remedy)
		} else {
			r.Warnings = append(r.Warnings, w)
		}
	}
	if to == Ottla {
		c.checkCluster(&r)
		c.checkBrokers(&r)
		c.checkTopics(&r)
	} else {
		c.checkWayBack(&r)
	}
	switch {
	case len(r.Obstacles) > 0:
		r.Next = Step{"remove-obstacles", []int32{}, "Remove the obstacles, or copy the cluster with MirrorMaker 2."}
	case len(r.Waits) > 0:
		r.Next = Step{"wait", []int32{}, "Stop no node now. Wait with 'ottla cluster health --wait', then check again."}
	default:
		r.Next = c.next(to)
	}
	return r
}

// next replaces the controllers last, and gives them back first.
func (c *Cluster) next(to Program) Step {
	name, start := "Ottla", "'ottla serve -c server.properties'"
	if to == Kafka {
		name, start = "Apache Kafka", "Kafka"
	}
	brokers := c.ids(func(n Node) bool { return n.Program != to && !n.Controller })
	controllers := c.ids(func(n Node) bool { return n.Program != to && n.Controller })
	switch {
	case len(brokers) > 0 && (to == Ottla || len(controllers) == 0):
		return Step{"replace-broker", brokers[:1], fmt.Sprintf("Stop broker %d, and start %s on its folders.", brokers[0], start)}
	case len(controllers) == 0:
		return Step{"done", []int32{}, "Nothing: all nodes run " + name + "."}
	case slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Broker && n.Controller }):
		return Step{"full-stop", controllers, fmt.Sprintf("Stop %s. Only then start %s on each. Controllers are brokers here, so clients wait meanwhile.", health.Nodes("node", controllers), start)}
	}
	return Step{"replace-controllers", controllers, fmt.Sprintf("Stop %s. Only then start %s on each. The brokers keep serving.", health.Nodes("controller", controllers), start)}
}

func (c *Cluster) ids(wanted func(Node) bool) (ids []int32) {
	for _, n := range c.Nodes {
		if wanted(n) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func (r *Report) obstacle(code health.Code, message, remedy string, topics ...string) {
	r.Obstacles = append(r.Obstacles, health.Finding{Code: code, Message: message, Remedy: remedy, Topics: topics})
}

func (r *Report) warn(code health.Code, message, remedy string, topics ...string) {
	r.Warnings = append(r.Warnings, health.Finding{Code: code, Message: message, Remedy: remedy, Topics: topics})
}
