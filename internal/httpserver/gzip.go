package httpserver

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strings"
)

// unpackBody turns a body in gzip into a plain one of unknown length. So a service's limits
// apply to the unpacked bytes. The headers stay as they were sent.
//
// Other encodings are ignored, because some clients name their character set there.
func unpackBody(r *http.Request) {
	encoding := strings.ToLower(r.Header.Get("Content-Encoding"))
	if r.ContentLength != 0 && (encoding == "gzip" || encoding == "x-gzip") {
		r.Body = &gzipBody{Closer: r.Body, packed: io.LimitedReader{R: r.Body, N: maxGzipOverhead}}
		r.ContentLength = -1
	}
}

// maxGzipOverhead bounds the input between two pieces of output. Empty blocks reach no other limit.
const maxGzipOverhead = 256 << 10

var errGzipOverhead = errors.New("gzip: too many bytes without content")

// gzipBody does nothing before its first Read, so a refused request costs nothing.
type gzipBody struct {
	io.Closer
	packed io.LimitedReader
	plain  *gzip.Reader
	err    error
}

func (b *gzipBody) Read(p []byte) (n int, _ error) {
	if b.plain == nil && b.err == nil {
		b.plain, b.err = gzip.NewReader(&b.packed)
	}
	if b.err == nil {
		n, b.err = b.plain.Read(p)
	}
	if b.packed.N == 0 {
		b.err = errGzipOverhead
	}
	b.packed.N = maxGzipOverhead
	return n, b.err
}
