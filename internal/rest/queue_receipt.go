package rest

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/protocol"
)

// secret is the member id of one ShareFetch. The leader takes acknowledgements of its
// records only with it. See protocol.DetachedEpoch.
type secret [16]byte

func newSecret() (s secret) {
	_, _ = rand.Read(s[:]) // never fails
	return s
}

func (s secret) memberID() *string { return new(base64.RawURLEncoding.EncodeToString(s[:])) }

// holding names the records that one ShareFetch has locked in one partition.
type holding struct {
	Secret    secret
	TopicID   [16]byte
	Partition int32
}

// receipt names one delivery of a record. It grants no right, and this service remembers none.
type receipt struct {
	Holding holding
	Offset  int64
}

func (r receipt) String() string {
	data, _ := binary.Append(nil, binary.BigEndian, r) // all fields have a fixed size
	return base64.RawURLEncoding.EncodeToString(data)
}

func parseReceipt(text string) (r receipt, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return r, false
	}
	n, err := binary.Decode(data, binary.BigEndian, &r)
	return r, err == nil && n == len(data) && r.Holding.TopicID != [16]byte{} && r.Holding.Partition >= 0 && r.Offset >= 0
}

// shareError is the error of a broker's code and message, or nil.
func shareError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil {
		return err
	}
	return worded{err, fmt.Sprintf("%s: %.300s", protocol.Code(code).Name(), *message)}
}

// worded is an error code with the leader's own message. The code's usual description may name another cause.
type worded struct {
	code error
	text string
}

func (w worded) Error() string { return w.text }
func (w worded) Unwrap() error { return w.code }

// leaderError is the error of a whole ShareFetch or ShareAcknowledge, or nil.
func leaderError(leader int32, code int16) error {
	err := kerr.ErrorForCode(code)
	if errors.Is(err, kerr.ShareSessionNotFound) || errors.Is(err, kerr.InvalidShareSessionEpoch) {
		return unsupported.errorf("broker %d runs Apache Kafka, which has no queues over HTTP: "+
			"run Ottla there, move its partitions, or use a share consumer", leader)
	}
	return err
}
