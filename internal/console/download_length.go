package console

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"

	"ottla/internal/client"
	"ottla/internal/export/files"
)

// needsLength reports whether only a Content-Length can show that a download was cut. HTTP/1.0,
// which nginx speaks by default, has no chunks, so a closed connection is the regular end.
//
// Rejected: a temporary file. It could fill the disk of a broker.
func needsLength(r *http.Request) bool { return !r.ProtoAtLeast(1, 1) }

// readings returns copies of the ranges, to be read one after the other. The size of a Parquet
// file depends on the order of its rows, so one that needs a length gets its partitions in order.
func (d *download) readings() []offsetRanges {
	ordered := d.trial != nil && d.extension == string(files.Parquet)
	byNumber := func(a, b client.Partition) int { return cmp.Compare(a.Number, b.Number) }
	var list []offsetRanges
	for _, p := range slices.SortedFunc(maps.Keys(d.ranges), byNumber) {
		if ordered || list == nil {
			list = append(list, offsetRanges{})
		}
		list[len(list)-1][p] = new(*d.ranges[p])
	}
	return list
}

// byteCount is a writer that only counts.
type byteCount int64

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

// sizedBody withholds its last byte until close. So a file that turns out longer than it was
// measured does not look whole.
type sizedBody struct {
	out  io.Writer
	left byteCount
	last []byte
}

var errLengthChanged = errors.New("the size of the download has changed")

func (b *sizedBody) Write(p []byte) (int, error) {
	n := len(p)
	switch b.left -= byteCount(n); {
	case b.left < 0:
		return 0, errLengthChanged
	case b.left == 0 && n > 0:
		p, b.last = p[:n-1], []byte{p[n-1]}
	}
	if written, err := b.out.Write(p); err != nil {
		return written, err
	}
	return n, nil
}

func (b *sizedBody) close() error {
	if b.left != 0 {
		return errLengthChanged
	}
	_, err := b.out.Write(b.last)
	return err
}
