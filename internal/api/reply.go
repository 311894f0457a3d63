package api

import (
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// Reply is the response to a request. It may not be ready yet.
//
// The server waits for Done, calls Encode, sends the result and calls Release once. It
// calls Encode more than once only if Repeatable is set. If the connection closes
// first, it skips Encode but still calls Release. A connection sends replies in
// request order.
type Reply struct {
	// Done is closed when the reply can be sent; nil means immediately. For a Pipelined
	// API, the next request of the same API is handled during the wait. Other APIs block
	// their connection.
	Done <-chan struct{}
	// Wait, if set, takes the place of Done: the reply can be sent when it has returned. The server calls
	// it once, in another goroutine, and handles the requests of Pipelined APIs meanwhile. It must return
	// when the handler's context is done.
	Wait func()
	// Again may be set beside Wait, and is called after Release. If it returns true, the server uses the reply
	// once more, from Wait on, for a further response to the same request.
	Again func() bool
	// Encode appends the response body to dst. It runs after Done, in any goroutine, when
	// the request's Body is no longer valid. An error closes the connection after the
	// earlier replies are sent. Encode is nil if None is set and nothing can fail.
	Encode func(dst []byte) (Payload, error)
	// Repeatable means that Encode can be called again with the same result. The server
	// discards the bytes of a large response while it has no memory for them.
	Repeatable bool
	// None means that no response is sent (Produce with acks=0). A non-nil Encode is still
	// called for its error. Closing the connection is how Kafka reports a failed acks=0
	// request.
	None bool
	// Release frees the reply's resources, such as segments. It may be nil.
	Release func()
	// throttled takes the throttle time before Encode; nil if the response has none.
	throttled kmsg.SetThrottleResponse
}

// Payload is a response body: bytes interleaved with file regions.
type Payload struct {
	// Bytes begins with the dst that Encode was given.
	Bytes []byte
	// Regions are sent between the bytes, ordered by At.
	Regions []Region
}

// Region is a part of a file that is sent inside a response.
type Region struct {
	// At is the index into Payload.Bytes before which the region is sent.
	At int
	Source
}

// Source provides the bytes of a region. storage.Slice implements it. It stays
// readable until the Reply is released.
type Source interface {
	// Len is the number of bytes.
	Len() int
	// ReadAt reads from the region; off 0 is its first byte.
	io.ReaderAt
	// File returns the region's file and position, for sendfile. The file is nil if only
	// ReadAt is supported.
	File() (file vfs.File, pos int64)
	// Pin and Unpin enclose each sendfile, which must not wait for the network in between.
	// Pin fails if the file no longer has the region's bytes.
	Pin() error
	Unpin()
}

// respond returns a reply that sends message in the request's version.
func respond(r *Request, message kmsg.Response) Reply {
	message.SetVersion(r.Header.Version)
	r.response = message
	return encoded(message)
}

// Respond is the reply of the server to a request that reaches no handler.
func Respond(r *Request, message kmsg.Response) Reply { return respond(r, message) }

// encoded returns a reply that sends message in the version already set on it.
func encoded(message kmsg.Response) Reply {
	throttled, _ := message.(kmsg.SetThrottleResponse)
	return Reply{Repeatable: true, throttled: throttled, Encode: func(dst []byte) (Payload, error) {
		body, err := protocol.Encode(dst, message)
		return Payload{Bytes: body}, err
	}}
}
