package protocol

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// InFlightTag is Ottla's tagged field of DescribeShareGroupOffsets. Kafka has no
// API for the records in flight, and it ignores the field.
//
// A request with this field, which is empty, goes to the leader of its partitions
// instead of the group's coordinator. Each partition of the response then has the
// field too, with any number of InFlight one after the other.
const InFlightTag = 10_000

// KeyOrderTag follows InFlightTag in a partition of the response, if the group keeps keys in
// order. Its value is a facts.KeyOrder as JSON.
const KeyOrderTag = 10_092

// AsksInFlight reports whether the body of a request ends with an empty InFlightTag.
// Decode drops the field. A request without tagged fields never ends like that.
func AsksInFlight(body []byte) bool {
	return bytes.HasSuffix(body, append(kbin.AppendUvarint(nil, InFlightTag), 0))
}

// AsksFinished tells whether the last group in the body of a DescribeShareGroupOffsets has MirrorTag.
// The tags of the request follow it, and are none.
func AsksFinished(body []byte) bool {
	return bytes.HasSuffix(body, append(kbin.AppendUvarint(nil, MirrorTag), 0, 0))
}

// InFlight counts the unfinished records of a share partition that have the same
// state, delivery count and holder. The fields are encoded in this order, Member as
// a compact string.
type InFlight struct {
	// First and Last are the lowest and the highest of their offsets.
	First, Last, Records int64
	// State is 0 (available), 1 (acquired) or 3 (archiving).
	State      int8
	Deliveries int16
	// Member holds the records if they are acquired.
	Member string
}

// SetInFlight sets InFlightTag.
func SetInFlight(tags *kmsg.Tags, list []InFlight) {
	var b []byte
	for _, f := range list {
		b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(b, f.First), f.Last), f.Records)
		b = kbin.AppendCompactString(kbin.AppendInt16(kbin.AppendInt8(b, f.State), f.Deliveries), f.Member)
	}
	tags.Set(InFlightTag, b)
}

// InFlightOf reads InFlightTag. The error is ErrMalformed.
func InFlightOf(tags *kmsg.Tags) (list []InFlight, err error) {
	var b kbin.Reader
	tags.Each(func(tag uint32, value []byte) {
		if tag == InFlightTag {
			b.Src = value
		}
	})
	for len(b.Src) > 0 {
		list = append(list, InFlight{b.Int64(), b.Int64(), b.Int64(), b.Int8(), b.Int16(), b.CompactString()})
		if !b.Ok() {
			return nil, ErrMalformed
		}
	}
	return list, nil
}
