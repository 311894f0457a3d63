package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// NodeStatus is what a node reports, or the sum of several such reports. In its JSON
// the fields of the bucket are at the top.
type NodeStatus struct {
	Bucket
	// Warnings are the node's findings. None forbids the stop of a named node.
	Warnings []Finding `json:"warnings,omitempty"`
	// Balance is the last that the broker has heard from the controller, or nil.
	Balance *Balance `json:"balance,omitempty"`
	// Hidden is nil from a dedicated controller.
	Hidden *Hidden `json:"hidden,omitempty"`
	// Cordoned are the brokers whose log dirs are all cordoned. Each names only itself.
	Cordoned []int32 `json:"cordoned,omitempty"`
	// Delays has the partitions of delay topics that were asked for, by topic.
	Delays map[string]map[int32]*DelayPartition `json:"delays,omitempty"`
	// LogEnds and LogDoubts are the values of protocol.LogEndsTag and LogDoubtsTag for the partitions that were asked for.
	LogEnds   []byte `json:"log_ends,omitempty"`
	LogDoubts []byte `json:"log_doubts,omitempty"`
	// FencesProducers is always true. Without it the command of release 0.8.0 warns of aborted records before an unclean election.
	FencesProducers bool `json:"fences_producers,omitempty"`
	// Controllers has the voters that no client can reach, if the request said WithControllers.
	Controllers Answers `json:"controllers,omitempty"`
}

// WithControllers is the value of protocol.BucketTag that asks for NodeStatus.Controllers.
const WithControllers = "controllers"

// Answer is the outcome of asking a node for its status. It is zero for Apache Kafka.
type Answer struct {
	Status *NodeStatus `json:"status,omitempty"`
	// Failure is why the node did not answer.
	Failure string `json:"failure,omitempty"`
}

// Answers has an Answer by node id.
type Answers map[int32]Answer

func (a Answers) ids() []int32 { return slices.Sorted(maps.Keys(a)) }

// AddControllers adds the answers that the brokers have passed on. One broker that has reached a controller is enough.
func (a Answers) AddControllers() {
	brokers := a.ids()
	for _, broker := range brokers {
		if a[broker].Status == nil {
			continue
		}
		for id, answer := range a[broker].Status.Controllers {
			if !slices.Contains(brokers, id) && a[id].Status == nil {
				a[id] = answer
			}
		}
	}
}

// Failed returns a finding for each node that did not answer.
func (a Answers) Failed() (findings []Finding) {
	for _, id := range a.ids() {
		if a[id].Failure != "" {
			findings = append(findings, Finding{
				Code:    NodeNotAnswering,
				Node:    &id,
				Message: fmt.Sprintf("node %d did not answer, so its findings and figures are missing", id),
				Detail:  a[id].Failure,
				Remedy:  "check the node's log, its connection limits and the network ('ottla doctor'), or restart it",
			})
		}
	}
	return findings
}

// Sum adds up the statuses.
func (a Answers) Sum() *NodeStatus {
	sum := &NodeStatus{Bucket: *NewBucket()}
	for _, id := range a.ids() {
		s := a[id].Status
		if s == nil {
			continue
		}
		sum.Bucket.add(&s.Bucket)
		sum.addWarnings(s.Warnings)
		sum.Balance = cmp.Or(sum.Balance, s.Balance)
		sum.Hidden = sum.Hidden.merge(s.Hidden)
		sum.Cordoned = append(sum.Cordoned, s.Cordoned...)
		for topic, partitions := range s.Delays {
			for partition, d := range partitions {
				sum.Delays = WithDelay(sum.Delays, topic, partition, d)
			}
		}
	}
	return sum
}

// addWarnings leaves out what another node has reported already.
func (s *NodeStatus) addWarnings(warnings []Finding) {
	ofOthers := len(s.Warnings)
	for _, w := range warnings {
		if !slices.ContainsFunc(s.Warnings[:ofOthers], w.Same) {
			s.Warnings = append(s.Warnings, w)
		}
	}
}

func (r *Report) addStatus(sum *NodeStatus, node int32) {
	for _, w := range sum.Warnings {
		unhealthy := w.RefusesWrites || w.Code == MirrorCutOld || w.Code == RecordsDamaged || w.Code == ReleaseTooOld
		r.add(w, unhealthy && node == AnyNode || w.Code == CertificatesDiffer && w.node() != node)
	}
	if sum.Configured {
		r.Bucket = &Bucket{Configured: true, BucketUse: sum.BucketUse, Backup: sum.Backup, Points: sum.Points}
	}
}

func (r *Report) add(f Finding, isProblem bool) {
	if isProblem {
		r.Problems = append(r.Problems, f)
	} else {
		r.Warnings = append(r.Warnings, f)
	}
}
