package client

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/display"
	"ottla/internal/diagnosis"
	"ottla/internal/facts"
)

// Diagnosed is what the facts say about a group, a topic or a transactional id. Gathering the facts never
// fails a command: what the cluster does not tell in time, or the user may not know, is left out.
type Diagnosed struct {
	diagnosis.Result
	Events []facts.Event `json:"events,omitempty"`
	// WatchedSince is how far the nodes' memory reaches back at most. It is zero for Apache Kafka.
	WatchedSince time.Time `json:"watched_since,omitzero"`
	// Incomplete says which facts are missing, because brokers have not answered.
	Incomplete string `json:"incomplete,omitempty"`
	// Now is the clock of the nodes.
	Now time.Time `json:"-"`
}

// diagnosisContext limits how long a diagnosis may delay the output that it adds to.
func diagnosisContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 3*DetailTimeout)
}

// gatherFacts is AskFacts with an empty report in place of none. It also returns what all diagnoses of that report begin with.
func gatherFacts(ctx context.Context, cl *kgo.Client, q facts.Query) (*facts.Report, Diagnosed) {
	q.Denials = true
	report, err := AskFacts(ctx, cl, q)
	if report == nil {
		report = &facts.Report{Now: time.Now()}
	}
	d := diagnosedFrom(report)
	if err != nil {
		d.Incomplete = "The brokers have not told their events and clients: " + Explain(err)
	}
	return report, d
}

func diagnosedFrom(report *facts.Report) Diagnosed {
	d := Diagnosed{Now: report.Now, WatchedSince: report.Since}
	if len(report.Missing) > 0 {
		d.Incomplete = fmt.Sprintf("The events and clients of these brokers are missing: %s.", display.IDs(report.Missing))
	} else if report.Truncated {
		d.Incomplete = "The clients with the lowest load are left out."
	}
	return d
}

// DiagnoseTxns fills in Diagnosed.
func DiagnoseTxns(ctx context.Context, cl *kgo.Client, txns []Txn) {
	ctx, cancel := diagnosisContext(ctx)
	defer cancel()
	var q facts.Query
	for _, t := range txns {
		q.TransactionalIDs = append(q.TransactionalIDs, t.ID)
	}
	report, d := gatherFacts(ctx, cl, q)
	for i, t := range txns {
		d.Events = report.Transactions[t.ID]
		known := diagnosis.Transaction{ID: t.ID, Now: report.Now, Timeout: time.Duration(t.TimeoutMs) * time.Millisecond, Events: d.Events, Denials: report.Denials}
		if t.State == "Ongoing" {
			known.Started = time.UnixMilli(t.StartMs)
		}
		d.Result = diagnosis.OfTransaction(known)
		txns[i].Diagnosed = d
	}
}
