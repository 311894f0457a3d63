package protocol

import (
	"encoding/binary"
	"fmt"
)

// FollowerFetchVersion is the version of Fetch that followers send. It is the
// first with the follower's broker epoch (KIP-903).
const FollowerFetchVersion = 15

// AppendFetchRequest appends the body of a request in FollowerFetchVersion,
// without ClusterID.
func AppendFetchRequest(dst []byte, r *FetchRequest) []byte {
	w := writer{dst: dst, flexible: true}
	w.int32(r.MaxWaitMillis)
	w.int32(r.MinBytes)
	w.int32(r.MaxBytes)
	w.dst = append(w.dst, byte(r.IsolationLevel))
	w.int32(r.SessionID)
	w.int32(r.SessionEpoch)
	w.arrayLen(len(r.Topics))
	for i := range r.Topics {
		w.fetchTopic(&r.Topics[i])
	}
	w.arrayLen(len(r.Forgotten))
	for _, t := range r.Forgotten {
		w.topic(true, "", t.ID)
		w.arrayLen(len(t.Partitions))
		for _, p := range t.Partitions {
			w.int32(p)
		}
		w.tags(0)
	}
	w.string(r.Rack)
	tags := 1
	if r.Push {
		tags++
	}
	w.tags(tags)
	w.tag(1, 4+8+1)
	w.int32(r.ReplicaID)
	w.int64(r.ReplicaEpoch)
	w.tags(0)
	if r.Push {
		w.tag(PushTag, 0)
	}
	return w.dst
}

func (w *writer) fetchTopic(t *FetchTopic) {
	w.topic(true, "", t.ID)
	w.arrayLen(len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		w.int32(p.Index)
		w.int32(p.CurrentLeaderEpoch)
		w.int64(p.FetchOffset)
		w.int32(p.LastFetchedEpoch)
		w.int64(p.LogStartOffset)
		w.int32(p.MaxBytes)
		if p.ReadOffset == 0 {
			w.tags(0)
			continue
		}
		w.tags(1)
		w.tag(ReadAheadTag, 8)
		w.int64(p.ReadOffset)
	}
	w.tags(0)
}

// Add adds a partition of a topic. It reuses the memory of earlier requests.
func (r *FetchRequest) Add(topic [16]byte, p FetchPartition) {
	n := len(r.Topics)
	if n == 0 || r.Topics[n-1].ID != topic {
		if n == cap(r.Topics) {
			r.Topics = append(r.Topics, FetchTopic{})
		}
		r.Topics = r.Topics[:n+1]
		r.Topics[n] = FetchTopic{ID: topic, Partitions: r.Topics[n].Partitions[:0]}
		n++
	}
	r.Topics[n-1].Partitions = append(r.Topics[n-1].Partitions, p)
}

// Stream is the body of a response that is still arriving.
type Stream interface {
	// Len is the number of unread bytes, also of those that have not arrived.
	Len() int
	// Peek waits for the next n bytes, and returns all unread bytes that are there.
	// They are valid until the next Peek. n is at most Len.
	Peek(n int) ([]byte, error)
	// Discard marks n bytes of the last Peek as read.
	Discard(n int)
}

// Fetched is the part of a response to Fetch that is about the whole request.
type Fetched struct {
	Error Code
	// SessionID is 0 if the leader keeps no session.
	SessionID int32
}

// FetchedPartition is the answer for one partition, or a part of it. Unknown offsets are −1.
type FetchedPartition struct {
	Topic                         [16]byte
	Index                         int32
	Error                         Code
	HighWatermark, LogStartOffset int64
	// Diverging has a negative EndOffset unless the follower must truncate.
	Diverging EpochEndOffset
	// Records begins with a batch. In the last part its last batch may be incomplete.
	Records []byte
}

const (
	// longestFields is the most bytes that FetchReader takes with one call of fields.
	longestFields = 64
	// minPart is how many bytes of records must be there for a part that is not the
	// last. Each part costs the follower a write.
	minPart = 64 << 10
	// batchPrefix is the base offset and the length of a batch.
	batchPrefix = 8 + 4
)

// FetchReader reads responses to Fetch in FollowerFetchVersion while they arrive:
//
//  1. Begin reads the fields of the whole request.
//  2. Next returns one partition after the other. Many records come in several parts,
//     cut between batches.
//
// So a follower writes a part while the kernel receives the next ones, and a part is
// still in the processor's cache when it is checked and written. Rejected: to read the
// whole response first. It takes up to replica.fetch.response.max.bytes of memory, and
// the link is idle during the writes.
//
// The zero value is ready for Begin.
type FetchReader struct {
	body Stream
	err  error
	// What is left of the response, of the topic, and of the partition in bytes.
	topics, partitions, records int
	// Whether the tagged fields of the topic and of the partition are still to come.
	inTopic, inPartition bool
	part                 FetchedPartition
	more                 bool
}

var errFetchResponse = fmt.Errorf("%w: body of a response to Fetch", ErrMalformed)

// Begin starts to read a response. Its errors are those of Err.
func (f *FetchReader) Begin(body Stream) (Fetched, error) {
	*f = FetchReader{body: body}
	r, size := f.fields()
	r.int32() // throttle time
	head := Fetched{Error: Code(r.int16()), SessionID: r.int32()}
	f.topics = r.uvarint() - 1
	f.consume(&r, size)
	return head, f.err
}

// Next returns the next part, which is valid until the next call. It returns nil at
// the end of the response, or after an error. Then Err tells which.
func (f *FetchReader) Next() *FetchedPartition {
	if f.records == 0 && !f.nextPartition() {
		f.part.Records = nil // keeps no buffer alive
		return nil
	}
	if f.records > 0 {
		f.readRecords()
	} else {
		f.endPartition() // a divergence is a tagged field, and has no records
	}
	if f.err != nil {
		return nil
	}
	return &f.part
}

// Err returns the error of the Stream, or one that wraps ErrMalformed. Parts before
// the error are valid.
func (f *FetchReader) Err() error { return f.err }

// More tells whether the response has PushTag. That is known once Next has returned nil.
func (f *FetchReader) More() bool { return f.more }

// nextPartition reads up to the records of the next partition, if there is one.
func (f *FetchReader) nextPartition() bool {
	if f.inPartition {
		f.endPartition()
		if f.part.Diverging.EndOffset >= 0 {
			f.fail(errFetchResponse)
		}
	}
	for f.partitions <= 0 && f.err == nil {
		if f.inTopic {
			f.readTags()
		}
		if f.inTopic = f.topics > 0; !f.inTopic {
			f.readTags()
			f.skip(f.body.Len())
			return false
		}
		r, size := f.fields()
		f.part.Topic, f.partitions = r.uuid(), r.uvarint()-1
		f.consume(&r, size)
		f.topics--
	}
	f.beginPartition()
	return f.err == nil
}

func (f *FetchReader) beginPartition() {
	f.partitions--
	r, size := f.fields()
	f.part = FetchedPartition{Topic: f.part.Topic, Index: r.int32(), Error: Code(r.int16()), HighWatermark: r.int64(), Diverging: EpochEndOffset{-1, -1}}
	r.int64() // last stable offset
	f.part.LogStartOffset = r.int64()
	aborted := r.uvarint() - 1
	for f.consume(&r, size); aborted > 0 && f.err == nil; aborted-- {
		f.skip(8 + 8)
		f.readTags()
	}
	r, size = f.fields()
	r.int32() // preferred read replica
	f.records, f.inPartition = max(0, r.uvarint()-1), true
	f.consume(&r, size)
	if f.records > f.body.Len() {
		f.fail(errFetchResponse)
	}
}

func (f *FetchReader) endPartition() {
	f.part.Diverging, f.inPartition = f.readTags(), false
}

// readRecords takes the batches that have begun to arrive. After an impossible length
// it takes the rest: whoever checks the batches reports it.
func (f *FetchReader) readRecords() {
	there, end := f.peek(min(f.records, minPart)), 0
	if len(there) >= f.records {
		end = f.records
	}
	for end < f.records && end+batchPrefix <= len(there) {
		length := int64(binary.BigEndian.Uint32(there[end+8:]))
		end = int(min(int64(end)+batchPrefix+length, int64(f.records)))
	}
	if there = f.peek(end); f.err == nil {
		f.part.Records = there[:end:end]
		f.records -= end
		f.body.Discard(end)
	}
}

// readTags reads the tagged fields that end a structure. It returns field 0 of a
// partition, the diverging epoch.
func (f *FetchReader) readTags() EpochEndOffset {
	diverging := EpochEndOffset{-1, -1}
	r, size := f.fields()
	tags := r.uvarint()
	for f.consume(&r, size); tags > 0 && f.err == nil; tags-- {
		r, size = f.fields()
		number, length := r.uvarint(), r.uvarint()
		if number == 0 && f.inPartition {
			diverging, length = EpochEndOffset{r.int32(), r.int64()}, length-4-8
		}
		f.more = f.more || number == PushTag
		f.consume(&r, size)
		f.skip(length)
	}
	return diverging
}

// fields returns a reader of the next few fields, and its size for consume.
func (f *FetchReader) fields() (r reader, size int) {
	there := f.peek(min(longestFields, f.body.Len()))
	return reader{src: there}, len(there)
}

// consume discards what r has read.
func (f *FetchReader) consume(r *reader, size int) {
	if r.bad {
		f.fail(errFetchResponse)
	} else {
		f.body.Discard(size - len(r.src))
	}
}

func (f *FetchReader) skip(n int) {
	f.peek(n)
	if f.err == nil {
		f.body.Discard(n)
	}
}

// peek returns nothing after an error.
func (f *FetchReader) peek(n int) []byte {
	if n < 0 || n > f.body.Len() {
		f.fail(errFetchResponse)
	}
	if f.err != nil {
		return nil
	}
	there, err := f.body.Peek(n)
	if err != nil {
		f.fail(err)
		return nil
	}
	return there
}

// fail keeps the first error.
func (f *FetchReader) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}
