package interbroker

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The sizes of reading, in bytes.
const (
	// maxResponse is the largest response. A fetch returns at least one batch, however large.
	maxResponse = 1 << 30
	// firstBuffer holds most responses that have no records.
	firstBuffer = 4 << 10
	// window is how much a read takes, if so much has arrived. Measured: a follower
	// catches up a tenth slower with 256 KiB, because its writes are smaller.
	window = 1 << 20
	// readAhead is how much a read may take beyond the wanted bytes at the end of
	// a window. So few bytes are cheap to move.
	readAhead = 1 << 10
	// readStep is how far the buffer grows beyond the bytes that have arrived. So
	// a wrong length costs little memory.
	readStep = 4 << 20
)

// Body is the body of the response that is arriving. It is a protocol.Stream.
// An error closes the connection.
type Body struct {
	conn *Conn
	ctx  context.Context // only to explain an error
	key  int16
	// unread is a part of buffer. missing is the number of bytes that are not received yet.
	buffer, unread []byte
	missing        int
	// next has what has arrived of later responses to the same request. It is a part of buffer too.
	next []byte
}

var errNoResponse = errors.New("the answer is no Kafka response to this request; check the listener's port and security protocol")

// begin reads the length and the header of a response.
func (b *Body) begin(ctx context.Context, api API) error {
	const prefix = 8 // length and correlation id
	if b.buffer == nil {
		b.buffer = make([]byte, firstBuffer)
	}
	b.ctx, b.key, b.unread, b.missing = ctx, api.Key, nil, 0
	there := b.next
	if len(there) < prefix {
		have := copy(b.buffer, there)
		n, err := b.conn.readAtLeast(b.buffer[have:min(len(b.buffer), window)], prefix-have)
		if err != nil {
			return b.fail(err)
		}
		there = b.buffer[:have+n]
	}
	size := binary.BigEndian.Uint32(there)
	if size < 4 || size > maxResponse || int32(binary.BigEndian.Uint32(there[4:])) != b.conn.correlation {
		return b.fail(errNoResponse)
	}
	end := min(4+int(size), len(there))
	b.unread, b.missing, b.next = there[prefix:end], 4+int(size)-end, nil
	if end < len(there) {
		if !api.Repeats {
			return b.fail(errNoResponse)
		}
		b.next = there[end:]
	}
	if !api.Flexible || api.Key == kmsg.ApiVersions.Int16() { // KIP-511
		return nil
	}
	return b.skipTags()
}

// skipTags skips the tagged fields of the header. Kafka defines none.
func (b *Body) skipTags() error {
	there, err := b.Peek(min(b.Len(), readAhead))
	if err != nil {
		return err
	}
	r := kbin.Reader{Src: there}
	for tags := r.Uvarint(); tags > 0 && r.Ok(); tags-- {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
	}
	if !r.Ok() {
		return b.fail(errNoResponse)
	}
	b.Discard(len(there) - len(r.Src))
	return nil
}

// Len is the number of unread bytes, also of those that have not arrived.
func (b *Body) Len() int { return len(b.unread) + b.missing }

// Discard marks n bytes of the last Peek as read.
func (b *Body) Discard(n int) { b.unread = b.unread[n:] }

// Peek waits for the next n bytes, and returns all unread bytes that are there.
// They are valid until the next Peek. n is at most Len.
func (b *Body) Peek(n int) ([]byte, error) {
	for have := len(b.unread); have < n; have = len(b.unread) {
		least := min(n, have+max(have, readStep))
		limit := min(b.Len(), least+readAhead)
		if have <= readAhead || limit > cap(b.unread) {
			limit = max(limit, min(b.Len(), window))
			b.moveToFront(limit)
		}
		got, err := b.conn.readAtLeast(b.unread[have:limit], least-have)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, b.fail(err)
		}
		b.unread, b.missing = b.unread[:have+got], b.missing-got
	}
	return b.unread, nil
}

// moveToFront moves the unread bytes to the front of a buffer of at least that size.
// A new buffer has space to complete a batch that begins near its end.
func (b *Body) moveToFront(size int) {
	if size > len(b.buffer) {
		b.buffer = make([]byte, min(size+window, b.Len()))
	}
	b.unread = b.buffer[:copy(b.buffer, b.unread)]
}

func (b *Body) fail(err error) error { return b.conn.fail(b.ctx, b.key, err) }
