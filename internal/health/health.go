// Package health decides whether a node may stop now. It is pure: a node fills a Cluster
// from its metadata, and a client from Kafka's requests.
//
// An operator may wipe a disk after a yes. So a node counts only if the quorum's leader
// has heard from it after the question was asked (Quorum).
//
// Start reading at Cluster.Check.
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
	Bucket       *Bucket // may be nil
}

// Report is the result of a check.
type Report struct {
	// Problems forbid the stop.
	Problems []Finding `json:"problems"`
	// Warnings are risks that no waiting removes.
	Warnings []Finding `json:"warnings"`
	// Bucket has the totals; nil without a bucket.
	Bucket *Bucket `json:"bucket,omitempty"`
}

// Finding is one problem or warning. Only Topics and Detail hold names of topics.
type Finding struct {
	Message string   `json:"message"`
	Topics  []string `json:"topics,omitempty"`
	Detail  string   `json:"detail,omitempty"`
	Remedy  string   `json:"remedy,omitempty"`
	// RefusesWrites makes a node's warning a problem for AnyNode. It does not forbid the stop of
	// a named node, which the remedy may need.
	RefusesWrites bool `json:"refuses_writes,omitempty"`
	// Demoted is the broker that the controller keeps out of the ISRs, if the finding is about one.
	Demoted *int32 `json:"demoted,omitempty"`
}

// Check tells whether a node, or AnyNode, may stop.
func (c *Cluster) Check(node int32) Report {
	r := Report{Problems: []Finding{}, Warnings: []Finding{}}
	if c.Quorum != nil {
		c.checkQuorum(&r, node)
	}
	c.checkTopics(&r, node)
	c.checkHidden(&r, node)
	if node == AnyNode {
		c.checkGone(&r)
	}
	c.checkBucket(&r, node)
	if len(c.KafkaBrokers) > 0 {
		r.Warnings = append(r.Warnings, Finding{
			Message: "Apache Kafka on " + Nodes("broker", c.KafkaBrokers) + " acknowledges records before they are on disk, so a power loss of several brokers can lose some",
			Remedy:  "run Ottla on all brokers",
		})
	}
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
	return Report{Problems: []Finding{{Message: cause.Error()}}, Warnings: []Finding{}}
}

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

// WithoutTopics returns the report for a caller who may not know the names of topics.
func (r Report) WithoutTopics() Report {
	strip := func(findings []Finding) []Finding {
		findings = slices.Clone(findings)
		for i := range findings {
			findings[i].Topics, findings[i].Detail = nil, ""
		}
		return findings
	}
	return Report{strip(r.Problems), strip(r.Warnings), r.Bucket}
}

// maxNames limits the topics in the text of a finding.
const maxNames = 5

func (f Finding) String() string {
	text := f.Message
	if more := len(f.Topics) - maxNames; more > 0 {
		text += fmt.Sprintf(" (%s and %d more)", strings.Join(f.Topics[:maxNames], ", "), more)
	} else if len(f.Topics) > 0 {
		text += " (" + strings.Join(f.Topics, ", ") + ")"
	}
	if f.Detail != "" {
		text += ": " + f.Detail
	}
	if f.Remedy != "" {
		text += ": " + f.Remedy
	}
	return text
}

// Nodes returns a text such as "voter 1" or "voters 1, 2".
func Nodes(role string, ids []int32) string {
	if len(ids) > 1 {
		role += "s"
	}
	return role + " " + strings.ReplaceAll(strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(ids))), "[]"), " ", ", ")
}
