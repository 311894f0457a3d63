package logfile

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Overlap begins the entries of a frame that was written before all earlier frames were durable. A power
// loss may keep such a frame and take an earlier one. Its records were not acknowledged then, and a
// replay of them would leave a gap in their log.
type Overlap struct {
	// Previous is the position at which the frame before this one ends.
	Previous int64
	// Durable is the position below which all frames were durable.
	Durable int64
}

const (
	// OverlapLen is the size of an Overlap in a frame.
	OverlapLen = 18
	// overlapMark stands where an entry has the length of its topic.
	overlapMark = -1
)

// AppendTo appends the Overlap to a frame that has only its header.
func (o Overlap) AppendTo(frame []byte) []byte {
	frame = kbin.AppendInt16(frame, overlapMark)
	frame = kbin.AppendInt64(frame, o.Previous)
	return kbin.AppendInt64(frame, o.Durable)
}

// cutOverlap splits the frame at a position into its Overlap and its entries. All frames before a frame
// without an Overlap were durable.
func cutOverlap(frame []byte, position int64) (_ Overlap, entries []byte) {
	entries = frame[FrameHeaderLen:]
	if len(entries) < OverlapLen || int16(binary.BigEndian.Uint16(entries)) != overlapMark {
		return Overlap{Previous: position, Durable: position}, entries
	}
	r := kbin.Reader{Src: entries[2:]}
	return Overlap{Previous: r.Int64(), Durable: r.Int64()}, entries[OverlapLen:]
}

// replayable returns the frames that a start must replay. It leaves out the obsolete ones, and decides
// what a missing frame means. Usually a power loss has interrupted its write. The frames after it were
// then never acknowledged, so they are left out too. But if another frame says that the missing one was
// already durable, the disk has damaged it. The frames after it may be acknowledged, so they stay.
func replayable(frames []journalFrame) []journalFrame {
	frames = withoutObsolete(frames)
	var finished int64
	for _, f := range frames {
		finished = max(finished, f.Durable)
	}
	for i, f := range frames {
		if f.Previous > finished {
			return frames[:i]
		}
		finished = max(finished, f.position+int64(PaddedLen(int(f.size))))
	}
	return frames
}
