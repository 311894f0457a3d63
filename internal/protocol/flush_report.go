package protocol

import "fmt"

// Flushed says how far a follower has flushed a partition. The body of a FlushReport is a sequence of these,
// without a count. The request has no response.
type Flushed struct {
	Topic       [16]byte
	Partition   int32
	LeaderEpoch int32
	Offset      int64
	// Receipt means that the follower has only received the records. It is encoded by inverting the bits of Offset.
	Receipt bool
}

const flushedLen = 16 + 4 + 4 + 8

// AppendTo appends f to the body of a FlushReport.
func (f Flushed) AppendTo(body []byte) []byte {
	w := writer{dst: append(body, f.Topic[:]...)}
	w.int32(f.Partition)
	w.int32(f.LeaderEpoch)
	if f.Receipt {
		f.Offset = ^f.Offset
	}
	w.int64(f.Offset)
	return w.dst
}

// ReadFlushReport calls each for the partitions of a FlushReport. Its error wraps ErrMalformed.
func ReadFlushReport(body []byte, each func(Flushed)) error {
	if len(body)%flushedLen != 0 {
		return fmt.Errorf("%w: a FlushReport of %d bytes", ErrMalformed, len(body))
	}
	for r := (reader{src: body}); len(r.src) > 0; {
		f := Flushed{Topic: r.uuid(), Partition: r.int32(), LeaderEpoch: r.int32(), Offset: r.int64()}
		if f.Offset < 0 {
			f.Offset, f.Receipt = ^f.Offset, true
		}
		each(f)
	}
	return nil
}
