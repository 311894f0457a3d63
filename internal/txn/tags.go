package txn

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lastEpochTag is Kafka's tagged field LastProducerEpoch. In a record Empty it has the epoch of the producer that
// has asked for a new one. So the next coordinator knows the retry of that request, and does not fence it (KAFKA-20357).
const lastEpochTag = 4

// bumpedFrom returns the producer whose InitProducerId has led to a record Empty. Earlier releases copy
// unknown fields into their next records, so the field counts only if it has the epoch just before this one.
func (s *state) bumpedFrom() (_ Producer, ok bool) {
	if s.State != empty || s.askedIn == nil {
		return NoProducer, false
	}
	from := Producer{s.PreviousProducerID, *s.askedIn}
	if from.ID == s.ProducerID {
		return from, from.Epoch == s.ProducerEpoch-1
	}
	return from, from.Epoch >= lastEpoch && s.ProducerEpoch == 0
}

// takeOwnTags moves the fields that Ottla knows out of the unknown fields of a parsed record.
func (s *state) takeOwnTags() {
	var others kmsg.Tags
	s.UnknownTags.Each(func(tag uint32, value []byte) {
		switch {
		case tag == neverAbortedTag:
			s.neverAborted = bytes.Equal(value, s.neverAbortedValue())
		case tag == lastEpochTag && len(value) == 2:
			s.askedIn = new(int16(binary.BigEndian.Uint16(value)))
		default:
			others.Set(tag, value)
		}
	})
	s.UnknownTags = others
}

// encode returns the value of the record.
func (s *state) encode() []byte {
	value := s.TxnMetadataValue
	value.UnknownTags = kmsg.Tags{}
	s.UnknownTags.Each(value.UnknownTags.Set)
	if s.neverAborted && s.ClientTransactionVersion < version2 && (s.State == ongoing || s.State == prepareCommit) {
		value.UnknownTags.Set(neverAbortedTag, s.neverAbortedValue())
	}
	if s.askedIn != nil {
		value.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(*s.askedIn)))
	}
	return value.AppendTo(make([]byte, 0, 128))
}
