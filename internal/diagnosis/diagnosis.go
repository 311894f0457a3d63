// Package diagnosis says why an application misbehaves, and what to do about it. It decides from
// facts alone, without a clock or I/O. So the commands, the console and a node's metrics use the same rules.
//
// Any fact may be missing, because the cluster is Apache Kafka, a node has just restarted, or the user
// lacks a right. A rule without its facts says nothing. A rule that infers a cause says "probably".
// What a healthy application may do on purpose is at most a note. Advice to skip a record needs evidence against it.
//
// Start reading at OfGroup and OfTopic. causes.go says which conclusion replaces which.
package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// Diagnosis is one conclusion. Its texts may contain names that a client has chosen, so
// whoever shows them must escape them.
type Diagnosis struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	Remedy  string `json:"remedy,omitempty"`
	// Command has the arguments of an ottla command that shows more. It changes nothing.
	Command []string `json:"command,omitempty"`
}

// Result has the conclusions about one resource.
type Result struct {
	// Diagnoses are problems. A healthy application has none.
	Diagnoses []Diagnosis `json:"diagnoses,omitempty"`
	// Notes explain what is also normal for a healthy application, such as a lag that shrinks.
	Notes []Diagnosis `json:"notes,omitempty"`
}

// Code names a kind of conclusion. Scripts and alerts rely on the values, so they never change.
type Code string

// The codes. docs/troubleshooting.md explains each one.
const (
	SlowPoll            Code = "slow_poll"
	Rebalancing         Code = "rebalancing"
	IdleMembers         Code = "idle_members"
	MixedSubscriptions  Code = "mixed_subscriptions"
	Stuck               Code = "stuck"
	OpenTransaction     Code = "open_transaction"
	FallingBehind       Code = "falling_behind"
	CatchingUp          Code = "catching_up"
	NoCommits           Code = "no_commits"
	StartedAtEnd        Code = "started_at_end"
	KeyStuck            Code = "key_stuck"
	KeyLimit            Code = "key_limit"
	RetentionNear       Code = "retention_near"
	RecordsMissed       Code = "records_missed"
	OffsetsReset        Code = "offsets_reset"
	OffsetsExpiring     Code = "offsets_expiring"
	OffsetsExpired      Code = "offsets_expired"
	RetentionWaits      Code = "retention_waits"
	CompactionWaits     Code = "compaction_waits"
	OldTimestamps       Code = "old_timestamps"
	HotPartition        Code = "hot_partition"
	MixedPartitioners   Code = "mixed_partitioners"
	SimilarTopic        Code = "similar_topic"
	ProducerChurn       Code = "producer_churn"
	ConnectionChurn     Code = "connection_churn"
	OldClient           Code = "old_client"
	Fencing             Code = "fencing"
	TransactionTimedOut Code = "transaction_timed_out"
	Refused             Code = "refused"
	Denied              Code = "denied"
	TopicDeleted        Code = "topic_deleted"
	RebalanceWaits      Code = "rebalance_waits"
	Unassigned          Code = "unassigned"
	NotAMember          Code = "not_a_member"
	LocksExpired        Code = "locks_expired"
	RecordsDropped      Code = "records_dropped"
	PartitionsAdded     Code = "partitions_added"
	BeyondEnd           Code = "beyond_end"
	Omitted             Code = "omitted"
)

const (
	// recent is how long a failure counts as present after it was last seen.
	recent = 5 * time.Minute
	// settled is how long a state must last that healthy applications pass through.
	settled = time.Minute
	// rareCommits is the longest pause between the commits of a healthy consumer whose habits are not known.
	rareCommits = 15 * time.Minute
	// maxPerCode keeps a problem of many partitions or clients from hiding the other problems.
	maxPerCode = 5
)

func (r *Result) add(d Diagnosis)  { r.addTo(&r.Diagnoses, d) }
func (r *Result) note(d Diagnosis) { r.addTo(&r.Notes, d) }

// addOrNote adds a diagnosis if it is a problem, and else a note.
func (r *Result) addOrNote(problem bool, d Diagnosis) {
	if problem {
		r.add(d)
	} else {
		r.note(d)
	}
}

func (r *Result) addTo(list *[]Diagnosis, d Diagnosis) {
	alike := filter(*list, func(other Diagnosis) bool { return other.Code == d.Code })
	switch {
	case slices.ContainsFunc(alike, func(other Diagnosis) bool { return other.Message == d.Message }):
	case len(alike) < maxPerCode || d.Code == Omitted:
		*list = append(*list, d)
	default:
		r.note(Diagnosis{Code: Omitted, Message: fmt.Sprintf("Only the first %d cases of %q are shown.", maxPerCode, d.Code)})
	}
}

// Has reports whether there is a diagnosis with one of the codes.
func (r *Result) Has(codes ...Code) bool {
	return slices.ContainsFunc(r.Diagnoses, func(d Diagnosis) bool { return slices.Contains(codes, d.Code) })
}

// Codes returns the codes of the diagnoses, sorted and each once.
func (r *Result) Codes() (codes []string) {
	for _, d := range r.Diagnoses {
		codes = append(codes, string(d.Code))
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, item := range all {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// eventsAfter returns the events of some kinds that are later than a time.
func eventsAfter(events []facts.Event, after time.Time, kinds ...facts.Kind) []facts.Event {
	return filter(events, func(e facts.Event) bool { return e.Time.After(after) && slices.Contains(kinds, e.Kind) })
}
