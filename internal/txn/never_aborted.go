package txn

import "encoding/binary"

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

// inheritNeverAborted takes the field from the PrepareCommit of the same transaction, unless
// compaction has removed that record.
func (s *state) inheritNeverAborted(before *state) {
	if s.State == completeCommit && before.State == prepareCommit && s.StartTimestamp == before.StartTimestamp {
		s.neverAborted = before.neverAborted
	}
}
