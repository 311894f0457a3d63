package protocol

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

// StatusTag is a tagged field of BrokerHeartbeat that only Ottla knows. The request has a
// BrokerStatus in it, and the response a Standing. A reader ignores further bytes.
const StatusTag = 10_065

// BrokerStatus is what a broker knows about its own health and that of its followers.
// Durations are encoded as int32 microseconds.
type BrokerStatus struct {
	// Full brokers have a log dir that refuses records.
	Full bool
	// Stale is set when MetadataLag is beyond what a busy broker needs.
	Stale bool
	// Pauses counts how often the process has stood still.
	Pauses int32
	// Appended is the bytes that its logs have got since the last heartbeat.
	Appended int64
	// Flush and LongestFlush are PerUnit and Longest of storage.FlushLatency since the last heartbeat.
	Flush, LongestFlush time.Duration
	// Probe is the time of a flush that the controller has asked for, 0 for none.
	Probe time.Duration
	// MetadataLag is how long committed metadata has waited without any being applied.
	MetadataLag time.Duration
	// Followers are those that had records to fetch at the last check.
	Followers []FollowerWait
	// Senders are the leaders from which it has got many bytes since the last heartbeat,
	// or whose records wait for the work of its own disk.
	Senders []int32
}

// FollowerWait is how long a leader has waited for a follower that took no record.
type FollowerWait struct {
	Broker int32
	Wait   time.Duration
}

// maxFollowerWaits bounds what a heartbeat makes the controller keep.
const maxFollowerWaits = 4096

// AppendTo appends the value of a request's StatusTag.
func (s *BrokerStatus) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt32(kbin.AppendBool(kbin.AppendBool(dst, s.Full), s.Stale), s.Pauses)
	dst = kbin.AppendInt64(dst, s.Appended)
	for _, d := range []time.Duration{s.Flush, s.LongestFlush, s.Probe, s.MetadataLag} {
		dst = appendDuration(dst, d)
	}
	followers := s.Followers[:min(len(s.Followers), maxFollowerWaits)]
	dst = kbin.AppendArrayLen(dst, len(followers))
	for _, f := range followers {
		dst = appendDuration(kbin.AppendInt32(dst, f.Broker), f.Wait)
	}
	senders := s.Senders[:min(len(s.Senders), maxFollowerWaits)]
	dst = kbin.AppendArrayLen(dst, len(senders))
	for _, id := range senders {
		dst = kbin.AppendInt32(dst, id)
	}
	return dst
}

// ParseBrokerStatus is the inverse of AppendTo.
func ParseBrokerStatus(value []byte) (s BrokerStatus, ok bool) {
	r := kbin.Reader{Src: value}
	s = BrokerStatus{Full: r.Bool(), Stale: r.Bool(), Pauses: r.Int32(), Appended: r.Int64()}
	s.Flush, s.LongestFlush, s.Probe, s.MetadataLag = duration(&r), duration(&r), duration(&r), duration(&r)
	for count := min(r.ArrayLen(), maxFollowerWaits); count > 0 && r.Ok(); count-- {
		s.Followers = append(s.Followers, FollowerWait{r.Int32(), duration(&r)})
	}
	for count := min(r.ArrayLen(), maxFollowerWaits); count > 0 && r.Ok(); count-- {
		s.Senders = append(s.Senders, r.Int32())
	}
	return s, r.Ok()
}

// appendDuration rounds up, because 0 means that nothing was measured.
func appendDuration(dst []byte, d time.Duration) []byte {
	return kbin.AppendInt32(dst, int32(min((d+time.Microsecond-1)/time.Microsecond, math.MaxInt32)))
}

func duration(r *kbin.Reader) time.Duration { return time.Duration(r.Int32()) * time.Microsecond }

// Standing is what the committed metadata says of a broker, for one that cannot apply it.
type Standing struct {
	// Committed is the offset of that metadata.
	Committed int64
	// Sick brokers are worse off than most others. Replaced ones are fenced or demoted.
	Sick, Replaced bool
	// Probe asks for a flush, because another broker seems slow and this one has reported none.
	Probe bool
}

// AppendTo appends the value of a response's StatusTag.
func (s Standing) AppendTo(dst []byte) []byte {
	dst = kbin.AppendBool(kbin.AppendInt64(dst, s.Committed), s.Sick)
	return kbin.AppendBool(kbin.AppendBool(dst, s.Replaced), s.Probe)
}

// ParseStanding is the inverse of AppendTo.
func ParseStanding(value []byte) (s Standing, ok bool) {
	r := kbin.Reader{Src: value}
	s = Standing{r.Int64(), r.Bool(), r.Bool(), r.Bool()}
	return s, r.Ok()
}

// HeartbeatTag returns a tagged field in the body of a BrokerHeartbeat, because Decode drops it.
func HeartbeatTag(body []byte, wanted uint32) (value []byte, found bool) {
	const untagged = 4 + 8 + 8 + 1 + 1 // id, epoch, offset and two wishes
	r := kbin.Reader{Src: body}
	r.Span(untagged)
	for count := r.Uvarint(); count > 0 && r.Ok(); count-- {
		tag := r.Uvarint()
		if value = r.Span(int(r.Uvarint())); tag == wanted {
			return value, r.Ok()
		}
	}
	return nil, false
}
