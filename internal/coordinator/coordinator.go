// Package coordinator runs a state machine on a partition of an internal topic. It
// loads the machine, passes it one request at a time, appends its records, and
// releases the replies once those are committed.
//
// A Machine has no clock, locks or I/O. The Runtime drives it, with one goroutine for each partition
// that this node leads. Groups use such a machine on __consumer_offsets. Transactions and share groups
// have their own.
//
// Start reading at Machine, then Runtime.
package coordinator

import (
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// Machine is the state machine of one partition of an internal topic. Its methods are
// called one at a time.
//
// It has two kinds of state:
//
//   - Durable state is derived from the records. Only Apply and EndTransaction change
//     it.
//   - Soft state is sessions, timers and waiting requests. A step changes it directly.
//     It is lost when the partition moves.
//
// A failed append therefore leaves the durable state unchanged. The Runtime fails the
// replies that depend on it and continues.
type Machine interface {
	// Apply applies one record, right after its append or at load. Key and value are valid
	// only until it returns. An error means that the record is invalid for this topic. At
	// load, such a record is logged and skipped.
	Apply(r Record, o Origin) error
	// EndTransaction commits or aborts the records of a producer's open transaction. They
	// were applied with Origin.ProducerID set.
	EndTransaction(producerID int64, commit bool)
	// Loaded is called once, after all records are applied and before the first request.
	// Sessions start here.
	Loaded(at Moment) Output
	// TopicsChanged delivers the topic changes since the last call, in order. Nil means
	// that there were too many to list. at.Image is the result of these changes. No step
	// sees an Image before its changes are delivered.
	TopicsChanged(at Moment, topics []metadata.TopicDelta) Output
	// Tick handles at most one due event, so its records are applied before the next
	// event. It is called until Next is in the future.
	Tick(at Moment) Output
	// Next returns when to call Tick (Moment.Mono), or false if nothing is scheduled.
	Next() (time.Duration, bool)
}

// Moment is the time and cluster metadata that a step sees.
type Moment struct {
	// Wall is the clock of timestamps, in ms since 1970. It may jump.
	Wall int64
	// Mono is the monotonic running time of the process, used for sessions and timeouts.
	// It does not advance while the process is paused.
	Mono time.Duration
	// Image is the committed metadata.
	Image *metadata.Image

	expiry func() (nowMs int64, configsKnown bool)
}

// Expiry is the time by which things may expire. It is behind Wall while the clock is in doubt.
func (m Moment) Expiry() int64 {
	if m.expiry == nil {
		return m.Wall
	}
	now, _ := m.expiry()
	return now
}

// Ticket identifies a request that waits for its reply.
type Ticket uint64

// NoTicket identifies no request. Replies to it are dropped.
const NoTicket Ticket = 0

// Record is a record of an internal topic. Key starts with an int16 type, and Value
// with an int16 version. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Origin says where a record came from.
type Origin struct {
	Offset int64
	// Timestamp is the record's timestamp in ms.
	Timestamp int64
	// ProducerID identifies the record's open transaction. It is -1 for a record that
	// takes effect immediately.
	ProducerID int64
}

// NoProducer is the ProducerID of records outside transactions.
const NoProducer int64 = -1

// Output is the result of a step.
//
//  1. Records are appended atomically, as one batch. If that fails, the callers in
//     Replies get the error, and step 2 is skipped.
//  2. Each record is applied.
//  3. Each reply is sent once all records applied by this or earlier steps are below
//     the high watermark. Clients therefore never see state that a crash could undo.
//     The actions start at the same point.
type Output struct {
	Records []Record
	Replies []Reply
	// Split allows appending Records in several batches. Use it for lists that grow with
	// the number of groups. Each record must be valid on its own.
	Split bool
	// Ending tells that the records end an open transaction. A full disk accepts them.
	Ending bool
	// Actions are passed to Options.Act. They are dropped if the append fails.
	Actions []Action
	// Txn makes Records part of a producer's transaction, or ends one. Such an
	// output cannot be added to another.
	Txn *Transaction
}

// Transaction is the transaction that a step writes in.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	// Check is what the log verifies before it appends.
	Check storage.TxnCheck
	// End, if set, is the marker that is written instead of records. Machine.EndTransaction then
	// applies it.
	End *record.EndTxnMarker
}

// Marker returns the control batch of End.
func (t *Transaction) Marker(now time.Time) (record.Batch, error) {
	producer := record.ProducerInfo{ID: t.ProducerID, Epoch: t.Epoch, BaseSequence: record.NoSequence}
	return record.EndTxnBatch(record.BuilderOptions{Producer: &producer}, now.UnixMilli(), *t.End)
}

// Reply answers a request, possibly from an earlier step.
type Reply struct {
	To Ticket
	// Response may have any type that its caller expects.
	Response any
}

// Answer is the output of a step that changes nothing durable.
func Answer(to Ticket, response any) Output {
	return Output{Replies: []Reply{{to, response}}}
}

// Add appends another step's output to o. The result may be split only if both outputs
// allow it. An output without records always allows it.
func (o *Output) Add(other Output) {
	o.Split = (o.Split || len(o.Records) == 0) && (other.Split || len(other.Records) == 0)
	o.Records = append(o.Records, other.Records...)
	o.Replies = append(o.Replies, other.Replies...)
	o.Actions = append(o.Actions, other.Actions...)
}
