// Package health decides whether a node may stop now. It is pure: a node fills a Cluster
// from its metadata, and a client from Kafka's requests.
//
// An operator may wipe a disk after a yes. So a node counts only if the quorum's leader
// has heard from it after the question was asked (Quorum).
//
// Start reading at Cluster.Check. codes.go lists all that it and the nodes can find.
package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// AnyNode asks whether all voters and replicas are in sync, so that any one node may stop.
const AnyNode int32 = -1

// safeReplicas is the least number of voters or replicas that can lose one and still
// write to two.
const safeReplicas = 3

// Cluster is the state that a check reads.
type Cluster struct {
	// Quorum is nil for a cluster that runs on ZooKeeper.
	Quorum *Quorum
	// Controllers is the number of configured controllers.
	Controllers int
	// Brokers are those that are neither fenced nor shutting down.
	Brokers []int32
	// KafkaBrokers run Apache Kafka in a cluster that also has Ottla.
	KafkaBrokers []int32
	Topics       []Topic
	// Answers are those of the nodes that were asked for their status.
	Answers Answers
}

// Report is the result of a check.
type Report struct {
	// Problems forbid the stop.
	Problems []Finding `json:"problems"`
	// Warnings are risks that will not go away by themselves.
	Warnings []Finding `json:"warnings"`
	// Nodes is sorted by id. It is empty if the check failed.
	Nodes []Node `json:"nodes"`
	// Bucket has the totals; nil without a bucket.
	Bucket *Bucket `json:"bucket,omitempty"`
}

// Check tells whether a node, or AnyNode, may stop.
func (c *Cluster) Check(node int32) Report {
	r := Report{Problems: []Finding{}, Warnings: []Finding{}}
	if c.Quorum != nil {
		c.checkQuorum(&r, node)
	}
	c.checkTopics(&r, node)
	sum := c.Answers.Sum()
	c.checkHidden(&r, node, sum.Hidden)
	if node == AnyNode {
		c.checkGone(&r, sum.Cordoned)
	}
	c.checkAnswers(&r, node)
	r.addStatus(sum, node)
	if len(c.KafkaBrokers) > 0 {
		r.Warnings = append(r.Warnings, Finding{
			Code:    KafkaBrokers,
			Message: "Apache Kafka on " + Nodes("broker", c.KafkaBrokers) + " acknowledges records before they are on disk, so a power loss of several brokers can lose some",
			Remedy:  "run Ottla on all brokers",
		})
	}
	r.Nodes = c.describeNodes(slices.Concat(r.Problems, r.Warnings))
	return r
}

// Has tells whether a node runs, votes, observes or has a replica.
func (c *Cluster) Has(node int32) bool {
	if q := c.Quorum; q != nil && (hasReplica(q.latest.CurrentVoters, node) || hasReplica(q.latest.Observers, node)) {
		return true
	}
	return slices.Contains(c.Brokers, node) || slices.ContainsFunc(c.Topics, func(t Topic) bool {
		return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return slices.Contains(p.Replicas, node) })
	})
}

// Unknown is the report on a cluster whose state could not be read.
func Unknown(cause error) Report {
	r := Report{Problems: []Finding{{Code: CheckFailed, Message: cause.Error()}}, Warnings: []Finding{}, Nodes: []Node{}}
	if failed, ok := errors.AsType[*answeredError](cause); ok {
		r.Warnings = append(r.Warnings, failed.warnings...)
	}
	return r
}

// Despite returns an error for which Unknown still shows the findings of the nodes.
func (a Answers) Despite(cause error) error { return &answeredError{cause, a.Sum().Warnings} }

type answeredError struct {
	error
	warnings []Finding
}

func (e *answeredError) Unwrap() error { return e.error }

// Err returns the problems as one error, or nil.
func (r Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	texts := make([]string, len(r.Problems))
	for i, f := range r.Problems {
		texts[i] = f.String()
	}
	return errors.New(strings.Join(texts, "; "))
}

// Interrupts tells whether the stop would take data or the quorum offline, or refuse writes, although all is in sync.
func (r Report) Interrupts() bool {
	return slices.ContainsFunc(r.Warnings, func(f Finding) bool {
		return f.Code == SingleReplica || f.Code == NoSpareReplica || f.Code == FewVoters
	})
}

// WithoutTopics returns the report for a caller who may not know the names of topics.
func (r Report) WithoutTopics() Report {
	strip := func(findings []Finding) []Finding {
		findings = slices.Clone(findings)
		for i := range findings {
			findings[i].Topics, findings[i].Detail = nil, ""
		}
		return findings
	}
	r.Problems, r.Warnings = strip(r.Problems), strip(r.Warnings)
	return r
}

// Nodes returns a text such as "voter 1" or "voters 1, 2".
func Nodes(role string, ids []int32) string {
	if len(ids) > 1 {
		role += "s"
	}
	return role + " " + strings.ReplaceAll(strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(ids))), "[]"), " ", ", ")
}
