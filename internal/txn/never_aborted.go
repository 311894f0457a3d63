package txn

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// neverAbortedTag is a tagged field of the records Ongoing and PrepareCommit. Before transaction
// version 2, many transactions share an epoch. So a log that may lack markers cannot tell to which
// of them its open records belong. The field proves that they belong to no aborted transaction.
//
// Its value repeats the time of the record, because the releases up to 0.5.0 have copied unknown fields into
// their next records, which may still be stored. CompleteCommit lacks the field.
const neverAbortedTag = 10_025

func (s *state) neverAbortedValue() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(s.LastUpdateTimestamp))
}

// encode returns the value of the record.
func (s *state) encode() []byte {
	value := s.TxnMetadataValue
	if s.neverAborted && s.ClientTransactionVersion < version2 && (s.State == ongoing || s.State == prepareCommit) {
		value.UnknownTags = kmsg.Tags{}
		s.UnknownTags.Each(value.UnknownTags.Set)
		value.UnknownTags.Set(neverAbortedTag, s.neverAbortedValue())
	}
	return value.AppendTo(make([]byte, 0, 128))
}

// takeNeverAborted moves the field out of the unknown fields of a parsed record.
func (s *state) takeNeverAborted() {
	var others kmsg.Tags
	s.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != neverAbortedTag {
			others.Set(tag, value)
		} else {
			s.neverAborted = bytes.Equal(value, s.neverAbortedValue())
		}
	})
	s.UnknownTags = others
}

// inheritNeverAborted takes the field from the PrepareCommit of the same transaction, unless
// compaction has removed that record.
func (s *state) inheritNeverAborted(before *state) {
	if s.State == completeCommit && before.State == prepareCommit && s.StartTimestamp == before.StartTimestamp {
		s.neverAborted = before.neverAborted
	}
}
