package txn

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ids are the transactional ids of a machine. It packs those that are idle.
//
// Flink takes a new id for each subtask and checkpoint. None may be forgotten early, because a
// restored job repeats its last commits. So nearly all ids of a node can be idle for a week.
type ids struct {
	busy   map[string]*transaction
	idle   packedMap
	gauges *gauges
}

// idBytes is the memory of a busy id without its name and partitions.
const idBytes = 256

func busyBytes(id string, t *transaction) int { return idBytes + len(id) + Partitions(t.Topics).size() }

// find returns nil for an unknown id. The change of an idle one lasts only after update.
func (x *ids) find(id string) *transaction {
	if t := x.busy[id]; t != nil {
		return t
	}
	packed := x.idle.get(id)
	if packed == nil {
		return nil
	}
	t := &transaction{state: &state{}}
	t.unpack(packed)
	return t
}

// take is find, and removes the id.
func (x *ids) take(id string) *transaction {
	t := x.find(id)
	switch {
	case t == nil:
		return nil
	case x.busy[id] == nil:
		x.setIdle(id, nil)
	default:
		delete(x.busy, id)
		x.countBusy(id, t, -1)
	}
	x.gauges.ids.Add(-1)
	return t
}

// put adds an id that is not there.
func (x *ids) put(id string, t *transaction) {
	x.gauges.ids.Add(1)
	// Only another program leaves partitions or unknown fields in a finished transaction.
	if t.open() || len(t.waiting) > 0 || len(t.Topics) > 0 || t.UnknownTags.Len() > 0 {
		x.busy[id] = t
		x.countBusy(id, t, +1)
		return
	}
	x.setIdle(id, t.pack(make([]byte, 0, packedFields*binary.MaxVarintLen64)))
}

// update keeps a change of t outside its state.
func (x *ids) update(id string, t *transaction) {
	x.take(id)
	x.put(id, t)
}

func (x *ids) setIdle(id string, packed []byte) {
	before := x.idle.size()
	x.idle.set(id, packed)
	x.gauges.bytes.Add(int64(x.idle.size() - before))
}

func (x *ids) countBusy(id string, t *transaction, sign int64) {
	x.gauges.bytes.Add(sign * int64(busyBytes(id, t)))
	if t.open() {
		x.gauges.open.Add(sign)
	}
}

// all iterates in no order. What it yields is valid until the next id, and must not be changed.
func (x *ids) all(yield func(id []byte, t *transaction) bool) {
	for id, t := range x.busy {
		if !yield([]byte(id), t) {
			return
		}
	}
	t := &transaction{state: &state{}}
	for id, packed := range x.idle.all {
		t.unpack(packed)
		if !yield(id, t) {
			return
		}
	}
}

// maxSample bounds the busy ids of a sample, and the idle ones.
const maxSample = 1000

// sample yields some ids, each with the memory of those that it stands for.
func (x *ids) sample(yield func(id string, bytes int) bool) {
	n := min(len(x.busy), maxSample)
	left := n
	for id, t := range x.busy { // in random order
		left--
		if left < 0 {
			break
		}
		if !yield(id, busyBytes(id, t)*len(x.busy)/n) {
			return
		}
	}
	x.idle.sample(maxSample, yield)
}

const packedFields = 16

// pack appends the fields of an idle id as varints. The last ones are usually 0, and then left out.
func (t *transaction) pack(b []byte) []byte {
	start := t.StartTimestamp + 1
	if t.State != empty {
		start -= t.LastUpdateTimestamp
	}
	kind := int64(t.State) << 1
	if t.neverAborted {
		kind |= 1
	}
	fields := [packedFields]int64{
		kind, t.ProducerID, int64(t.ProducerEpoch), int64(t.TimeoutMillis),
		t.LastUpdateTimestamp, start, int64(t.ClientTransactionVersion),
		t.PreviousProducerID - t.ProducerID, t.NextProducerID + 1, int64(t.NextProducerEpoch) + 1,
		t.doubted.ID + 1, int64(t.doubted.Epoch) + 1,
		t.bumped.to.ID + 1, int64(t.bumped.to.Epoch) + 1, t.bumped.from.ID + 1, int64(t.bumped.from.Epoch) + 1,
	}
	n := len(fields)
	for n > 0 && fields[n-1] == 0 {
		n--
	}
	for _, f := range fields[:n] {
		b = binary.AppendVarint(b, f)
	}
	return b
}

func (t *transaction) unpack(b []byte) {
	next := func() int64 {
		f, n := binary.Varint(b) // 0 at the end
		b = b[n:]
		return f
	}
	producer := func() Producer { return Producer{next() - 1, int16(next() - 1)} }
	kind := next()
	t.State, t.neverAborted = kmsg.TransactionState(kind>>1), kind&1 == 1
	t.ProducerID, t.ProducerEpoch, t.TimeoutMillis = next(), int16(next()), int32(next())
	t.LastUpdateTimestamp, t.StartTimestamp, t.ClientTransactionVersion = next(), next()-1, int16(next())
	if t.State != empty {
		t.StartTimestamp += t.LastUpdateTimestamp
	}
	t.PreviousProducerID, t.NextProducerID, t.NextProducerEpoch = t.ProducerID+next(), next()-1, int16(next()-1)
	t.doubted, t.bumped.to, t.bumped.from = producer(), producer(), producer()
}
