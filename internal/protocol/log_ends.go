package protocol

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// LogEndsTag is a tagged field of BrokerHeartbeat that only Ottla knows. It has any number of
// LogEnd one after the other, for the partitions without a leader.
const LogEndsTag = 10_064

// LogDoubtsTag goes with LogEndsTag. For each LogEnd that is in doubt, it has the position in that tag
// and the LogDoubt. It is a tag of its own because a controller of 0.8.0 reads only the other.
const LogDoubtsTag = 10_066

// AheadTag has the format of LogEndsTag. When a leader or a follower stops, the leader lists the partitions in
// which it has acknowledged records that the ELR lacks.
const AheadTag = 10_067

// LogEnd is where the intact part of a replica's log ends. The fields are encoded in this order.
type LogEnd struct {
	TopicID   [16]byte
	Partition int32
	// LeaderEpoch is that of the partition, which has no leader in it. So the log does not change.
	LeaderEpoch int32
	// LastEpoch is the leader epoch of the last record, -1 if there is none.
	LastEpoch int32
	Offset    int64
	// Doubt is nil unless the replica may have lost records after Offset.
	Doubt *LogDoubt
}

// LogDoubt is where a log ended before it lost records, as far as its broker knows.
type LogDoubt struct {
	LastEpoch int32
	Offset    int64
	// Complete means that this end is exact, and that the log then had all committed records.
	Complete bool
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

// AppendLogDoubts appends the value of a LogDoubtsTag.
func AppendLogDoubts(dst []byte, ends []LogEnd) []byte {
	for i, e := range ends {
		if d := e.Doubt; d != nil {
			dst = kbin.AppendInt32(kbin.AppendInt32(dst, int32(i)), d.LastEpoch)
			dst = kbin.AppendBool(kbin.AppendInt64(dst, d.Offset), d.Complete)
		}
	}
	return dst
}

// ParseLogEnds is the inverse of AppendLogEnds and AppendLogDoubts. It ignores an incomplete last
// element, and a doubt without an end.
func ParseLogEnds(value, doubts []byte) (ends []LogEnd) {
	for r := (kbin.Reader{Src: value}); len(r.Src) > 0; {
		e := LogEnd{TopicID: r.Uuid(), Partition: r.Int32(), LeaderEpoch: r.Int32(), LastEpoch: r.Int32(), Offset: r.Int64()}
		if !r.Ok() {
			break
		}
		ends = append(ends, e)
	}
	for r := (kbin.Reader{Src: doubts}); len(r.Src) > 0; {
		i, d := r.Int32(), LogDoubt{LastEpoch: r.Int32(), Offset: r.Int64(), Complete: r.Bool()}
		if !r.Ok() || i < 0 || int(i) >= len(ends) {
			break
		}
		ends[i].Doubt = &d
	}
	return ends
}

// LogEnds has the ends of one partition's replicas, by broker. It lacks those that are unknown.
type LogEnds map[int32]LogEnd

// Longest returns the candidate with the longest log. That is the first one, unless another is known to
// have more. The controller elects by it, and the plan of a command predicts the election by it.
func (ends LogEnds) Longest(candidates []int32) int32 {
	longest := candidates[0]
	for _, id := range candidates[1:] {
		best, bestKnown := ends[longest]
		if e, known := ends[id]; bestKnown && (known && e.longer(best) || !known && best.Offset == LogIsGone) {
			longest = id
		}
	}
	return longest
}

// longer compares only the offsets if a log has no record: retention may have emptied it.
func (e LogEnd) longer(other LogEnd) bool {
	if e.LastEpoch != other.LastEpoch && min(e.LastEpoch, other.LastEpoch) >= 0 {
		return e.LastEpoch > other.LastEpoch
	}
	return e.Offset > other.Offset
}

// ProvesComplete tells whether the log of a broker has all committed records, because it ends
// where a complete one ended before it was damaged.
func (ends LogEnds) ProvesComplete(broker int32, replicas []int32) bool {
	e, known := ends[broker]
	return known && e.Doubt == nil && slices.ContainsFunc(replicas, func(id int32) bool {
		d := ends[id].Doubt
		return d != nil && *d == LogDoubt{LastEpoch: e.LastEpoch, Offset: e.Offset, Complete: true}
	})
}
