package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// NodeStatus is what a node reports, or the sum of several such reports. Released clients and
// nodes exchange its JSON, in which the fields of the bucket are at the top.
type NodeStatus struct {
	Bucket
	// Warnings are the node's findings. None forbids the stop of a named node.
	Warnings []Finding `json:"warnings,omitempty"`
	// Balance is the last that the broker has heard from the controller, or nil.
	Balance *Balance `json:"balance,omitempty"`
	// Hidden is nil from Apache Kafka and earlier releases.
	Hidden *Hidden `json:"hidden,omitempty"`
	// Cordoned are the brokers whose log dirs are all cordoned. Each names only itself.
	Cordoned []int32 `json:"cordoned,omitempty"`
	// Delays has the partitions of delay topics that were asked for, by topic.
	Delays map[string]map[int32]*DelayPartition `json:"delays,omitempty"`
	// DecidesTransactions is false from releases up to 0.4.0, whose unclean elections may commit aborted records.
	DecidesTransactions bool `json:"decides_transactions,omitempty"`
	// FencesProducers is false from releases up to 0.5.0, whose unclean elections may tear a transaction.
	FencesProducers bool `json:"fences_producers,omitempty"`
	// Controllers has the voters that no client can reach, if the request said WithControllers.
	Controllers Answers `json:"controllers,omitempty"`
}

// WithControllers is the value of protocol.BucketTag that asks for NodeStatus.Controllers.
const WithControllers = "controllers"

// Answer is the outcome of asking a node for its status. It is zero for a node that has none
// to report: Apache Kafka, or an earlier release.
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
		sum.addWarnings(id, s.Warnings)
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
func (s *NodeStatus) addWarnings(sender int32, warnings []Finding) {
	ofOthers := len(s.Warnings)
	for _, w := range warnings {
		if w.Code == (Code{}) {
			w.Code, w.Node = Uncoded, cmp.Or(w.Demoted, &sender)
		}
		switch i := slices.IndexFunc(s.Warnings[:ofOthers], w.repeats); {
		case i < 0:
			s.Warnings = append(s.Warnings, w)
		case s.Warnings[i].Code != Uncoded:
		case w.Code == Uncoded: // several nodes say it, so it is not about its sender
			s.Warnings[i].Node = w.Demoted
		default:
			s.Warnings[i] = w
		}
	}
}

// repeats is the only place that compares the texts of findings: releases up to 0.4.0 send no code.
func (f Finding) repeats(other Finding) bool {
	if f.Code == Uncoded || other.Code == Uncoded {
		return f.Message == other.Message
	}
	return f.Same(other)
}

func (r *Report) addStatus(sum *NodeStatus, node int32) {
	for _, w := range sum.Warnings {
		unhealthy := w.RefusesWrites || w.Code == MirrorCutOld || w.Code == RecordsDamaged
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
