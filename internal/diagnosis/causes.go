package diagnosis

import "slices"

// explanation says that one conclusion is the cause of others.
type explanation struct {
	cause    Code
	symptoms []Code
	// replaces removes the symptoms, if the cause is a diagnosis. A note must not hide a problem.
	replaces bool
	// remedy takes the place of the advice of a symptom that stays, and so of any advice against a record.
	remedy string
}

// explanations is the only place where one conclusion changes another. Of two remedies, the first counts.
var explanations = []explanation{
	{RebalanceWaits, []Code{Stuck, NoCommits, FallingBehind, HotPartition, CatchingUp}, true, "The members probably wait for the rebalance."},
	{LocksExpired, []Code{KeyStuck}, true, "Locks have expired, which makes the broker deliver a record again even if the work has succeeded."},
	{LocksExpired, []Code{FallingBehind, KeyLimit}, false, "Work whose lock has expired does not count, so correct that first."},
	{LocksExpired, []Code{RecordsDropped}, false, "Their locks have probably expired, so the work may have succeeded. A dead-letter topic would keep such records."},
	{Denied, []Code{Stuck}, false, "The consumer probably waits for the right that it lacks."},
	{SlowPoll, []Code{Stuck, FallingBehind}, false, "The consumer probably hangs, or loses its partitions before it can commit. Read its log."},
	{Rebalancing, []Code{Stuck, KeyStuck}, false, "The members probably leave or lose their partitions before they finish. Read their logs."},
	{Refused, []Code{Stuck, NoCommits}, false, "The refused requests may be the cause. Read the consumer's log."},
	{RecordsDropped, []Code{KeyStuck}, false, "Other records have failed too. Read the workers' logs."},
	{RecordsDropped, []Code{FallingBehind}, false, "Records fail, and their retries take time. Read the logs of all workers, because one broken worker can cause that."},
	{KeyStuck, []Code{FallingBehind}, false, "A record holds back its key, so look at that first."},
	{OffsetsExpired, []Code{NoCommits}, false, "The group has none because its offsets have expired."},
	{SlowPoll, []Code{NoCommits}, true, ""},
	{Rebalancing, []Code{NoCommits}, true, ""},
	{Stuck, []Code{NoCommits, FallingBehind, HotPartition, CatchingUp}, true, ""},
	{OpenTransaction, []Code{FallingBehind, CatchingUp}, true, ""},
	{OldTimestamps, []Code{RetentionWaits}, true, ""},
	{TransactionTimedOut, []Code{Fencing}, true, ""},
}

// explained applies the explanations to what the rules have found.
func (r *Result) explained() Result {
	apply := func(found []Diagnosis) (kept []Diagnosis) {
		for _, d := range found {
			replaced := false
			for _, e := range slices.Backward(explanations) {
				if !slices.Contains(e.symptoms, d.Code) || !r.mentions(e.cause) {
					continue
				}
				replaced = replaced || e.replaces && r.Has(e.cause)
				if e.remedy != "" {
					d.Remedy, d.Command = e.remedy, nil
				}
			}
			if !replaced {
				kept = append(kept, d)
			}
		}
		return kept
	}
	return Result{apply(r.Diagnoses), apply(r.Notes)}
}

// mentions reports whether there is a diagnosis or a note with one of the codes.
func (r *Result) mentions(codes ...Code) bool {
	return r.Has(codes...) || slices.ContainsFunc(r.Notes, func(d Diagnosis) bool { return slices.Contains(codes, d.Code) })
}
