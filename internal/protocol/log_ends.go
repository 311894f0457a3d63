package protocol

import "github.com/twmb/franz-go/pkg/kbin"

// LogEndsTag is a tagged field of BrokerHeartbeat that only Ottla knows. It has any number of
// LogEnd one after the other, for the partitions of which no replica is known to be complete.
const LogEndsTag = 10_064

// LogEnd is where a replica's log ends. The fields are encoded in this order.
type LogEnd struct {
	TopicID   [16]byte
	Partition int32
	// LeaderEpoch is that of the partition, which has no leader in it. So the log does not change.
	LeaderEpoch int32
	// LastEpoch is the leader epoch of the last record, -1 if there is none.
	LastEpoch int32
	Offset    int64
}

// LogIsGone is the Offset of a replica that has lost its log, and has begun an empty one.
const LogIsGone = -1

// AppendLogEnds appends the value of a LogEndsTag.
func AppendLogEnds(dst []byte, ends []LogEnd) []byte {
	for _, e := range ends {
		dst = kbin.AppendInt32(kbin.AppendUuid(dst, e.TopicID), e.Partition)
		dst = kbin.AppendInt64(kbin.AppendInt32(kbin.AppendInt32(dst, e.LeaderEpoch), e.LastEpoch), e.Offset)
	}
	return dst
}

// ParseLogEnds is the inverse of AppendLogEnds. It ignores an incomplete last element.
func ParseLogEnds(value []byte) (ends []LogEnd) {
	for r := (kbin.Reader{Src: value}); len(r.Src) > 0; {
		e := LogEnd{TopicID: r.Uuid(), Partition: r.Int32(), LeaderEpoch: r.Int32(), LastEpoch: r.Int32(), Offset: r.Int64()}
		if !r.Ok() {
			break
		}
		ends = append(ends, e)
	}
	return ends
}
