package protocol

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The keys of Ottla's own requests between nodes. They have Kafka's framing
// and the header without tagged fields. They are not advertised, and Decode does
// not know them.
const (
	FlushReport     int16 = 122
	ServiceRequest  int16 = 123
	TierRequest     int16 = 124
	BackupRequest   int16 = 125
	QuorumHandshake int16 = 126
	QuorumMessage   int16 = 127
)

// The names appear in metrics and in the audit log.
var privateShapes = map[int16]*shape{
	FlushReport:     {name: "FlushReport", max: -1, flexible: math.MaxInt16},
	ServiceRequest:  {name: "Service", max: -1, flexible: math.MaxInt16},
	TierRequest:     {name: "Tier", max: -1, flexible: math.MaxInt16},
	BackupRequest:   {name: "Backup", max: -1, flexible: math.MaxInt16},
	QuorumHandshake: {name: "QuorumGreeting", max: -1, flexible: math.MaxInt16},
	QuorumMessage:   {name: "QuorumMessage", max: -1, flexible: math.MaxInt16},
}

// AppendResult appends the response to the request of a service: an error code, then
// the body or the error's text.
func AppendResult(dst, body []byte, err error) []byte {
	dst = kbin.AppendInt16(dst, int16(CodeOf(err)))
	switch {
	case err == nil:
		return append(dst, body...)
	case CodeOf(err) == UnknownServerError && !errors.Is(err, UnknownServerError):
		return append(dst, err.Error()...)
	}
	return append(dst, *MessageOf(err)...)
}

// ParseResult is the inverse of AppendResult. The error is an *Error.
func ParseResult(response []byte) ([]byte, error) {
	r := kbin.Reader{Src: response}
	switch code := Code(r.Int16()); {
	case !r.Ok():
		return nil, Errorf(CorruptMessage, "the response has no error code")
	case code != None:
		return nil, Errorf(code, "%s", r.Src)
	}
	return r.Src, nil
}

// ClientTag is a tagged field of DescribeProducers that only Ottla knows. A request has it without
// a value. In the response it names the client that writes a producer's open transaction.
const ClientTag = 10_061

// OffsetTag is a tagged field of the response to BrokerHeartbeat that only Ottla knows: the
// controller's metadata offset, as an int64.
const OffsetTag = 10_063

// BucketTag is a tagged field of DescribeLogDirs. A request has it empty, or with health.WithControllers.
// The response then has the broker's health.NodeStatus as JSON. An AlterReplicaLogDirs without dirs has a
// health.BucketCommand in it, and its response the text of the error, which is empty for none.
const BucketTag = 10_080

// ClockTag is a tagged field of ApiVersions. A request has it without a value. The response
// then has the node's wallclock.Reading as JSON.
const ClockTag = 10_081

// MirrorTag is like BucketTag. DescribeLogDirs returns the broker's link.Status of each mirror.
// AlterReplicaLogDirs takes a link.Command, and returns its link.Result. In the value of a
// committed offset it has no value, and says that a mirror has written it. A group in
// DescribeShareGroupOffsets has it empty; each partition then has its inflight.Finished as JSON.
const MirrorTag = 10_082

// CutTag is a tagged field of DescribeLogDirs: a link.CutRequest, and a link.CutResponse in the response.
const CutTag = 10_083

// DelaysTag is BucketTag for only the delay topics whose configs the sender may describe. It needs no right on the cluster.
const DelaysTag = 10_084

// IdentityTag is a tagged field of Metadata. A request has it empty. The response then has the sender's acl.Identity as JSON.
const IdentityTag = 10_085

// ActiveTag is a tagged field of ListGroups. A request has it empty. The response then lacks the groups whose
// members have sent nothing since their coordinator loaded them. Apache Kafka lists those too.
const ActiveTag = 10_086

// CompactedUpTo is a timestamp of ListOffsets. It asks for the offset from which the leader's compaction has replaced no record by
// a later one. The answer repeats the timestamp, since an old Apache Kafka would search for it. Other brokers refuse it.
const CompactedUpTo = -10_087

// FactsTag is a tagged field of Metadata: a facts.Query as JSON, and a facts.Report in the response. Metadata needs
// no right, so a broker that ignores the field logs no denial.
const FactsTag = 10_088

// HiddenTag is a tagged field of the response to a ListTransactions that names producer ids. It has those ids,
// each as an int64, whose transactional ids the sender may not describe.
const HiddenTag = 10_089

// WriterTag is a tagged field of a Produce request from another broker: the service.Writer.
const WriterTag = 10_090

// ReadAheadTag is a tagged field of ApiVersions, without a value. A node repeats it in its response if it takes
// FlushReport. A follower may then give the tag to a partition of a Fetch on that connection, with
// FetchPartition.ReadOffset as an int64.
const ReadAheadTag = 10_091

// PushTag is a tagged field of Fetch, without a value. In the request of a follower that reads ahead, it allows
// several responses. They have the same correlation id, and all but the last have the tag.
const PushTag = 10_097

// ImageTag is a tagged field of Metadata. A request has it empty. The response then has the offset of the
// broker's metadata as JSON, unless that metadata may be outdated.
const ImageTag = 10_093

// ReleaseTag is a tagged field of DescribeCluster. A request has it empty. The response then has the number of the broker's release.
const ReleaseTag = 10_094

// Tag returns the value of a tagged field that kmsg does not know.
func Tag(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	tags.Each(func(number uint32, b []byte) {
		if number == tag {
			value, found = b, true
		}
	})
	return value, found
}
