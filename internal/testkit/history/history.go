// Package history records what clients did and saw, and finds the anomalies in
// it. The simulator and the chaos test share it. The anomalies have the names of
// Jepsen's analyses of Kafka.
//
// Every record has a unique Value. All readers read with read_committed. After
// the faults one reader reads all partitions; that is the final log. Check
// (check.go) compares everything else with it.
package history

import (
	"fmt"
	"sync"
	"time"
)

// Partition names a partition.
type Partition struct {
	Topic string
	ID    int32
}

func (p Partition) String() string { return fmt.Sprint(p.Topic, "-", p.ID) }

// Value identifies a record. Values begin with 1 and ascend in the order of
// History.Send.
type Value int

// Send is a record that a client gives to its producer, with acks=all.
type Send struct {
	To Partition
	// Producer names one instance of an idempotent producer. If it is empty, the
	// record may be doubled and reordered.
	Producer string
	// Txn is the record's transaction, nil for none.
	Txn *Txn
	// CopyOf is the record that the transaction has consumed to produce this one,
	// 0 for none.
	CopyOf Value
}

// Txn is a transaction. Its zero value is Open.
type Txn struct{ state TxnState }

// TxnState is what the producer knows of its transaction.
type TxnState int

// The states of a transaction. It stays Committing if the outcome is unknown.
const (
	Open TxnState = iota
	Committing
	Committed
	Aborted
)

// Record is a value at its place in a log.
type Record struct {
	Partition Partition
	Offset    int64
	Value     Value
}

func (r Record) String() string {
	return fmt.Sprintf("value %d at %v@%d", r.Value, r.Partition, r.Offset)
}

// Reader is a consumer, or a whole group, that began at the start of the logs.
type Reader struct {
	Name string
	// Group allows to read records again, as after a rebalance.
	Group bool
	// Shared allows any order and gaps, as in a share group.
	Shared bool
	// Midway allows it to begin anywhere.
	Midway bool
}

// Anomaly is something that a correct cluster never shows.
type Anomaly struct{ Name, Detail string }

func (a Anomaly) Error() string { return a.Name + ": " + a.Detail }

// maxAnomalies is how many anomalies of one name are kept.
const maxAnomalies = 3

// History is the events of one test. The zero value is empty. Its methods may be
// called concurrently.
type History struct {
	mu        sync.Mutex
	sends     []Send // by Value-1
	acks      []Record
	reads     []read
	anomalies []Anomaly
	// formerReads is the number of reads from before Rewind.
	formerReads int

	ends         map[series]End
	toStabilize  map[Partition]End // nil before Calm
	stableWithin time.Duration
}

type read struct {
	Record
	by Reader
}

// Send returns the value for a new record.
func (h *History) Send(s Send) Value {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sends = append(h.sends, s)
	return Value(len(h.sends))
}

// Acked notes that a record was acknowledged. A record without this may or may
// not be in the log.
func (h *History) Acked(v Value, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acks = append(h.acks, Record{h.sends[v-1].To, offset, v})
}

// SetState notes the state of a transaction. Set Committing before the request
// to commit, and Aborted only if the transaction cannot have been committed.
func (h *History) SetState(t *Txn, state TxnState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.state = state
}

// Read notes that a reader got a record.
func (h *History) Read(by Reader, r Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.readable(r) {
		h.reads = append(h.reads, read{r, by})
	}
}

// readable reports whether a reader may see r now. If not, it notes the anomaly.
func (h *History) readable(r Record) bool {
	if r.Value < 1 || int(r.Value) > len(h.sends) || h.sends[r.Value-1].To != r.Partition {
		h.report("phantom", "%v was never sent there", r)
		return false
	}
	switch txn := h.sends[r.Value-1].Txn; {
	case txn != nil && txn.state == Open:
		h.report("precommitted-read", "%v was read before its producer asked to commit", r)
	case txn != nil && txn.state == Aborted:
		h.report("aborted-read", "%v belongs to an aborted transaction", r)
	default:
		return true
	}
	return false
}

// Report notes an anomaly that a client has found itself.
func (h *History) Report(name, format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report(name, format, args...)
}

func (h *History) report(name, format string, args ...any) {
	same := 0
	for _, a := range h.anomalies {
		if a.Name == name {
			same++
		}
	}
	if same < maxAnomalies {
		h.anomalies = append(h.anomalies, Anomaly{name, fmt.Sprintf(format, args...)})
	}
}

// Anomalies returns the anomalies found so far, in their order. The caller must
// not change the slice.
func (h *History) Anomalies() []Anomaly {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.anomalies
}
