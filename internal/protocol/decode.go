package protocol

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NewRequest returns the empty request of an API at a version, or nil when
// Kafka 4.4.0 does not have the API.
func NewRequest(key, version int16) kmsg.Request {
	if shapeOf(key) == nil {
		return nil
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	return request
}

// Decode parses the body of a request. Byte fields of the result alias the body;
// strings do not. Trailing bytes and unknown tagged fields are ignored, as in Kafka.
// Errors wrap ErrMalformed.
//
//  1. The body is checked against the shape of its version, without allocating. Every
//     length must fit in the remaining bytes.
//  2. Unknown tagged fields are removed.
//  3. kmsg decodes the rest.
//
// kmsg alone would allocate arrays from their length fields before reading any
// element. It would loop four billion times over tagged fields that are declared but
// absent. It would also keep a map for each structure with an unknown tagged field.
// Steps 1 and 2 bound its allocations by the bytes received.
func Decode(key, version int16, body []byte) (kmsg.Request, error) {
	s := shapeOf(key)
	if s == nil || version < s.min || version > s.max {
		return nil, fmt.Errorf("%w: api key %d version %d is unknown", ErrMalformed, key, version)
	}
	checked, err := s.check(version, body)
	if err != nil {
		return nil, fmt.Errorf("%w: body of api key %d version %d", err, key, version)
	}
	if key == int16(kmsg.ListGroups) && version == 6 {
		return decodeListGroups6(checked), nil
	}
	request := NewRequest(key, version)
	if err := request.ReadFrom(checked); err != nil {
		return nil, fmt.Errorf("%w: body of api key %d version %d: %w", ErrMalformed, key, version, err)
	}
	return request, nil
}

// WithOffsetsTag stands for RequireCommittedOffsets of ListGroups (KIP-1388), which kmsg lacks. It is never on the wire.
const WithOffsetsTag = 10_096

// decodeListGroups6 takes a body that has been checked.
func decodeListGroups6(body []byte) *kmsg.ListGroupsRequest {
	r, req := kbin.Reader{Src: body}, &kmsg.ListGroupsRequest{Version: 6}
	for _, filter := range []*[]string{&req.StatesFilter, &req.TypesFilter} {
		*filter = make([]string, max(0, r.CompactArrayLen()))
		for i := range *filter {
			(*filter)[i] = r.CompactString()
		}
	}
	if r.Bool() {
		req.UnknownTags.Set(WithOffsetsTag, nil)
	}
	return req
}
