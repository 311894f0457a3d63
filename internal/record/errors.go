package record

import (
	"errors"
	"fmt"
)

// ErrTruncated is returned by Next when the buffer ends inside a batch: the
// torn end of a log after a crash, or a fetch that cut the last batch.
var ErrTruncated = errors.New("the buffer ends inside a record batch")

// ErrTooLarge is returned when a decompressed block exceeds its limit.
var ErrTooLarge = errors.New("decompressed records exceed the limit")

// Kind classifies a rejected batch by the error code that the client gets.
type Kind int8

const (
	// Corrupt is CORRUPT_MESSAGE: length, magic or checksum is wrong.
	Corrupt Kind = iota + 1
	// InvalidRecord is INVALID_RECORD: the checksum is valid, but the content violates the
	// format or the topic's rules.
	InvalidRecord
	// InvalidTimestamp is INVALID_TIMESTAMP: a timestamp is out of the topic's
	// bounds, or the producer claims LogAppendTime.
	InvalidTimestamp
	// TooLarge is MESSAGE_TOO_LARGE: the batch exceeds max.message.bytes.
	TooLarge
	// UnsupportedCompression is UNSUPPORTED_COMPRESSION_TYPE: no such codec.
	UnsupportedCompression
)

// String is the name of the error code.
func (k Kind) String() string {
	switch k {
	case Corrupt:
		return "CORRUPT_MESSAGE"
	case InvalidRecord:
		return "INVALID_RECORD"
	case InvalidTimestamp:
		return "INVALID_TIMESTAMP"
	case TooLarge:
		return "MESSAGE_TOO_LARGE"
	case UnsupportedCompression:
		return "UNSUPPORTED_COMPRESSION_TYPE"
	}
	return fmt.Sprintf("Kind(%d)", int8(k))
}

// RecordError names one record that was refused (KIP-467).
type RecordError struct {
	// Index is the zero-based position of the record in its batch.
	Index   int32
	Message string
	// Summary is set if Message may quote the record, which must not reach a log.
	Summary string
}

// InvalidError says why a batch is refused.
type InvalidError struct {
	Kind    Kind
	Message string
	// Remedy is for the log. It is set if the batch may have met a limit that Kafka does not have.
	Remedy string
	// Records lists at most MaxRecordErrors invalid records. It is empty if the error
	// concerns the whole batch.
	Records []RecordError
}

// MaxRecordErrors limits InvalidError.Records, so that a million bad records do not
// cause a response of a hundred megabytes.
const MaxRecordErrors = 100

// Error is the message that a client gets.
func (e *InvalidError) Error() string { return e.Message }

func invalid(kind Kind, format string, args ...any) *InvalidError {
	return &InvalidError{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

func corrupt(format string, args ...any) *InvalidError { return invalid(Corrupt, format, args...) }
