package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// OpenTxn is the transaction that holds the last stable offset of a partition.
type OpenTxn struct {
	// First is its first offset, and End the end of the partition.
	First, End int64
	// The other fields are zero if they are not known.
	ID, Client         string
	Started, LastWrite time.Time
}

// brief is how long a transaction may be open without a mention.
const brief = 5 * time.Second

// isOverdue is false at first, because some producers commit only at their checkpoints.
func (txn OpenTxn) isOverdue(now time.Time) bool {
	return !txn.LastWrite.IsZero() && now.Sub(cmp.Or(txn.Started, txn.LastWrite)) >= recent
}

func (r *Result) openTransaction(now time.Time, topic string, partition int32, txn OpenTxn, overdue bool) {
	d := Diagnosis{Code: OpenTransaction, Message: fmt.Sprintf("Consumers with read_committed cannot read the last %s of partition %d of %s yet, because a transaction is open at offset %d.",
		count(txn.End-txn.First, "record"), partition, topic, txn.First)}
	if txn.LastWrite.IsZero() {
		r.addOrNote(overdue, d)
		return
	}
	if now.Sub(cmp.Or(txn.Started, txn.LastWrite)) < brief && !overdue {
		return
	}
	producer := "Its producer"
	if txn.Client != "" {
		producer += ", " + txn.Client + ","
	}
	d.Message += fmt.Sprintf(" %s last wrote %s ago.", producer, span(now.Sub(txn.LastWrite)))
	d.Remedy, d.Command = "They continue when the producer commits or aborts, or when transaction.timeout.ms has passed.", command("topic describe", topic, "--lso")
	if txn.ID != "" {
		d.Command = command("txn describe", txn.ID)
	}
	r.addOrNote(overdue, d)
}

// Transaction has the facts about a transactional id.
type Transaction struct {
	ID  string
	Now time.Time
	// Started is zero unless a transaction is open.
	Started time.Time
	Timeout time.Duration
	Events  []facts.Event
	Denials []facts.Event
}

// OfTransaction diagnoses a transactional id.
func OfTransaction(t Transaction) (r Result) {
	r.denials(t.Now, t.Denials, "TransactionalId", t.ID)
	if timeouts := eventsAfter(t.Events, t.Now.Add(-recent), facts.TransactionTimedOut); len(timeouts) > 0 {
		r.add(Diagnosis{
			Code:    TransactionTimedOut,
			Message: fmt.Sprintf("The coordinator aborted a transaction %s ago, because it was open for longer than transaction.timeout.ms.", span(t.Now.Sub(timeouts[len(timeouts)-1].Time))),
			Remedy:  "Unless the producer has crashed, make it commit more often, or raise that timeout.",
		})
	}
	t.fencing(&r)
	for _, e := range eventsAfter(t.Events, t.Now.Add(-recent), facts.Refused) {
		if !isFenced(e.Error) {
			r.refusedEvent(t.Now, e)
		}
	}
	if open := t.Now.Sub(t.Started); !t.Started.IsZero() && open >= brief {
		r.addOrNote(open >= recent, Diagnosis{
			Code:    OpenTransaction,
			Message: fmt.Sprintf("The transaction has been open for %s, and consumers with read_committed wait for it. It times out in %s.", span(open), span(t.Timeout-open)),
			Remedy:  "If its producer has gone, end it with 'ottla txn abort'.",
		})
	}
	return r.explained()
}

func isFenced(code string) bool { return code == "PRODUCER_FENCED" || code == "INVALID_PRODUCER_EPOCH" }

// fencing finds instances that take the id from each other. In a deployment the id moves on, and does not come back.
func (t Transaction) fencing(r *Result) {
	starts := eventsAfter(t.Events, t.Now.Add(-recent), facts.ProducerStarted)
	var turns []string
	for _, e := range starts {
		turns = append(turns, who(e.Client))
	}
	turns = slices.Compact(turns)
	clients := slices.Compact(slices.Sorted(slices.Values(turns)))
	var fenced int64
	for _, e := range eventsAfter(t.Events, t.Now.Add(-recent), facts.Refused) {
		if isFenced(e.Error) {
			fenced += e.Count
		}
	}
	d := Diagnosis{Code: Fencing, Remedy: "Give each instance its own transactional.id."}
	switch {
	case len(turns) > len(clients):
		d.Message = fmt.Sprintf("The producers %s share this id and fence each other.", list(clients))
	case len(clients) == 1 && len(starts) >= 4 && fenced >= 3:
		d.Message = fmt.Sprintf("Several instances of %s probably share this id and fence each other.", clients[0])
	default:
		return
	}
	d.Message += fmt.Sprintf(" They have taken it %d times in %s.", len(starts), span(t.Now.Sub(starts[0].Time)))
	r.add(d)
}
