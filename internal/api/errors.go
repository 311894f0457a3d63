package api

import (
	"context"
	"errors"
	"strings"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// sentinels maps the errors of other packages to Kafka's error codes. Only this table
// and code do that mapping.
var sentinels = []struct {
	err  error
	code protocol.Code
}{
	{replica.ErrUnknownTopicOrPartition, protocol.UnknownTopicOrPartition},
	{replica.ErrNotLeader, protocol.NotLeaderOrFollower},
	{replica.ErrFencedLeaderEpoch, protocol.FencedLeaderEpoch},
	{replica.ErrUnknownLeaderEpoch, protocol.UnknownLeaderEpoch},
	{replica.ErrNotEnoughReplicas, protocol.NotEnoughReplicas},
	{replica.ErrNotEnoughReplicasAfterAppend, protocol.NotEnoughReplicasAfterAppend},
	{replica.ErrOffsetNotAvailable, protocol.OffsetNotAvailable},
	{replica.ErrPolicyViolation, protocol.PolicyViolation},
	{replica.ErrTimedOut, protocol.RequestTimedOut},
	{storage.ErrOffsetOutOfRange, protocol.OffsetOutOfRange},
	{storage.ErrEvicted, protocol.OffsetMovedToTieredStorage},
	{storage.ErrFencedEpoch, protocol.NotLeaderOrFollower},
	{storage.ErrBatchTooLarge, protocol.RecordListTooLarge},
	{storage.ErrOutOfOrderSequence, protocol.OutOfOrderSequenceNumber},
	{storage.ErrInvalidProducerEpoch, protocol.InvalidProducerEpoch},
	{storage.ErrInvalidTxnState, protocol.InvalidTxnState},
	{storage.ErrCoordinatorFenced, protocol.TransactionCoordinatorFenced},
	{storage.ErrTopicID, protocol.InconsistentTopicID},
	{storage.ErrStorage, protocol.KafkaStorageError},
	{logfile.ErrClosed, protocol.NotLeaderOrFollower},
	{coordinator.ErrNotCoordinator, protocol.NotCoordinator},
	{coordinator.ErrLoading, protocol.CoordinatorLoadInProgress},
	{coordinator.ErrTimedOut, protocol.RequestTimedOut},
	{raft.ErrNotLeader, protocol.NotController},
	{raft.ErrBusy, protocol.NotController},
	{raft.ErrClosed, protocol.NotController},
	{context.DeadlineExceeded, protocol.RequestTimedOut},
	{context.Canceled, protocol.RequestTimedOut},
}

// recordCodes maps batch validation failures to error codes.
var recordCodes = map[record.Kind]protocol.Code{
	record.Corrupt:                protocol.CorruptMessage,
	record.InvalidRecord:          protocol.InvalidRecord,
	record.InvalidTimestamp:       protocol.InvalidTimestamp,
	record.TooLarge:               protocol.MessageTooLarge,
	record.UnsupportedCompression: protocol.UnsupportedCompressionType,
}

// code returns the error code that a client gets for err: None for nil, and
// UnknownServerError for errors that a client cannot fix.
func code(err error) protocol.Code {
	if err == nil {
		return protocol.None
	}
	var invalid *record.InvalidError
	if errors.As(err, &invalid) {
		return recordCodes[invalid.Kind]
	}
	var corrupt *logfile.CorruptError
	if errors.As(err, &corrupt) {
		return protocol.CorruptMessage
	}
	for _, s := range sentinels {
		if errors.Is(err, s.err) {
			return s.code
		}
	}
	return protocol.CodeOf(err)
}

// CoordinatorCode is like code, for a request that failed in a coordinator. Errors of
// the coordinator's own partition mean nothing to the client. It only needs to know
// whether to wait or to find another coordinator. Kafka maps fewer of them
// (CoordinatorOperationExceptionHelper).
func CoordinatorCode(err error) protocol.Code {
	switch c := code(err); c {
	case protocol.UnknownTopicOrPartition, protocol.NotEnoughReplicas, protocol.NotEnoughReplicasAfterAppend, protocol.RequestTimedOut,
		protocol.CorruptMessage, protocol.OffsetNotAvailable, protocol.OffsetOutOfRange, protocol.OffsetMovedToTieredStorage,
		protocol.InconsistentTopicID, protocol.NotController:
		return protocol.CoordinatorNotAvailable
	case protocol.NotLeaderOrFollower, protocol.KafkaStorageError, protocol.FencedLeaderEpoch, protocol.UnknownLeaderEpoch:
		return protocol.NotCoordinator
	case protocol.MessageTooLarge, protocol.RecordListTooLarge, protocol.InvalidFetchSize:
		return protocol.UnknownServerError
	default:
		return c
	}
}

// fencedCode replaces PRODUCER_FENCED for a version that does not know it (KIP-588).
func fencedCode(code protocol.Code, known bool) int16 {
	if code == protocol.ProducerFenced && !known {
		return int16(protocol.InvalidProducerEpoch)
	}
	return int16(code)
}

// message returns the error message for a client: the error's own if it has one,
// otherwise the default for its code.
func message(err error) *string {
	var invalid *record.InvalidError
	if errors.As(err, &invalid) {
		return &invalid.Message
	}
	var worded *protocol.Error
	if errors.As(err, &worded) {
		return &worded.Message
	}
	text := code(err).Message()
	return &text
}

// splitPrincipal splits a principal such as User:alice into type and name.
func splitPrincipal(principal string) (kind, name string) {
	kind, name, _ = strings.Cut(principal, ":")
	return kind, name
}
