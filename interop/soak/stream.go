package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// The topics.
const (
	plainTopic     = "plain"
	compactedTopic = "compacted"
	txnTopic       = "transactions"
)

const recordBytes = 1000

// stream is the records of one partition. They have the numbers 0, 1, 2 and so on, and the
// number decides a record's key and value. So the checks need counters, and no history.
type stream struct {
	history.Partition
	// sent is how many records a reader may have seen. In txnTopic it rises just before the
	// end of a transaction. acked is how many a reader must find.
	sent, acked atomic.Int64
	// outcomes is that of all streams of txnTopic, and nil for the others.
	outcomes *outcomes
}

func newStreams() []*stream {
	streams := []*stream{{Partition: history.Partition{Topic: compactedTopic}}}
	shared := &outcomes{doubtful: map[int64]*bool{}}
	for id := range int32(partitions) {
		streams = append(streams, &stream{Partition: history.Partition{Topic: plainTopic, ID: id}},
			&stream{Partition: history.Partition{Topic: txnTopic, ID: id}, outcomes: shared})
	}
	return streams
}

func (s *stream) record(number int64) *kgo.Record {
	value := make([]byte, recordBytes)
	binary.BigEndian.PutUint64(value, uint64(number))
	random := rand.NewPCG(uint64(number), uint64(crc32.ChecksumIEEE([]byte(s.String()))))
	for i := 8; i < len(value); i += 8 {
		binary.BigEndian.PutUint64(value[i:], random.Uint64())
	}
	return &kgo.Record{Topic: s.Topic, Partition: s.ID, Key: fmt.Append(nil, number%keysPerLevel, "/", level(number)), Value: value}
}

const keysPerLevel = 100

// level is a part of a record's key. The keys of each level are written half as often as those
// of the level below. So compaction must keep some records for as long as the run lasts.
func level(number int64) int { return bits.TrailingZeros64(uint64(number/keysPerLevel + 1)) }

// nextOfKey returns the number of the next record with the same key.
func nextOfKey(number int64) int64 { return number + keysPerLevel<<(level(number)+1) }

// mayLack reports whether a correct cluster may leave out the record.
func (s *stream) mayLack(number int64) bool {
	switch s.Topic {
	case compactedTopic:
		return nextOfKey(number) < s.sent.Load()
	case txnTopic:
		return !s.outcomes.committed(number, false)
	}
	return false
}

// outcomes knows which transactions are committed. Transaction n writes record n of each
// stream of txnTopic.
type outcomes struct {
	mu sync.Mutex
	// doubtful has the transactions that ended with an error. The value is nil until a reader
	// has shown the outcome.
	doubtful map[int64]*bool
}

// maxDoubtful is how many transactions may end with an error before the run fails.
const maxDoubtful = 1000

func aborts(number int64) bool { return number%5 == 3 }

// doubt notes that a transaction may have either outcome, until the call of settle. It reports
// whether there was room for that.
func (o *outcomes) doubt(number int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.doubtful[number] = nil
	return len(o.doubtful) <= maxDoubtful
}

// settle notes that a transaction has ended as planned. It reports whether the readers agree.
func (o *outcomes) settle(number int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	seen := o.doubtful[number]
	delete(o.doubtful, number)
	return seen == nil || *seen
}

// committed returns the outcome of a transaction. If it is in doubt, the first reader decides
// it by whether it has seen the record, and all other partitions must agree.
func (o *outcomes) committed(number int64, seen bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	outcome, doubtful := o.doubtful[number]
	switch {
	case aborts(number) || !doubtful:
		return !aborts(number)
	case outcome == nil:
		o.doubtful[number] = &seen
		return seen
	}
	return *outcome
}

// cursor is the place of one reader in a stream. The anomalies have the names of package history.
type cursor struct {
	*stream
	reader string
	// inGroup allows to read records again, as after a rebalance.
	inGroup   bool
	anomalies *history.History

	mu   sync.Mutex
	next int64
}

// read checks a record, and reports whether it is new to the reader.
func (c *cursor) read(r *kgo.Record) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	report := func(name, format string, args ...any) {
		c.anomalies.Report(name, "%s at %v@%d: %s", c.reader, c.Partition, r.Offset, fmt.Sprintf(format, args...))
	}
	if len(r.Value) != recordBytes {
		report("wrong-content", "the value has %d bytes", len(r.Value))
		return false
	}
	number := int64(binary.BigEndian.Uint64(r.Value))
	switch want := c.record(number); {
	case !bytes.Equal(r.Value, want.Value) || !bytes.Equal(r.Key, want.Key):
		report("wrong-content", "record %d differs from what was sent", number)
	case number >= c.sent.Load():
		report("precommitted-read", "record %d was not sent yet, or its transaction is open", number)
	case c.outcomes != nil && !c.outcomes.committed(number, true):
		report("aborted-read", "record %d belongs to an aborted transaction", number)
	case number < c.next && !c.inGroup:
		report("duplicate", "record %d comes after record %d", number, c.next-1)
	case number > c.next && c.firstDue(number) < number:
		report("lost-write", "record %d is missing before record %d", c.firstDue(number), number)
		c.next = number + 1
	case c.outcomes == nil && r.Offset != number:
		report("inconsistent-offsets", "record %d belongs at offset %[1]d", number)
	case number >= c.next:
		c.next = number + 1
		return true
	}
	return false
}

// firstDue returns the first unread record before end that the reader must get, or end.
func (c *cursor) firstDue(end int64) int64 {
	for number := c.next; number < end; number++ {
		if !c.mayLack(number) {
			return number
		}
	}
	return end
}

// position is the number after that of the newest record that was read.
func (c *cursor) position() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.next
}
