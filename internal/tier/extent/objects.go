package extent

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/objstore"
	"ottla/internal/record"
)

// Objects reads the objects of one partition, and verifies all that it reads.
type Objects struct {
	// Store begins at the root of the cluster.
	Store objstore.Store
	Key   Key
}

// Path returns the key of an object in the Store.
func (o Objects) Path(n Name) string { return o.Key.Prefix() + n.String() }

// DamageError means that an object is missing, damaged, or not the one that was written. Other
// errors say nothing about the object.
type DamageError struct {
	Object string
	Pos    int64
	Err    error
}

func (e *DamageError) Error() string {
	if errors.Is(e.Err, objstore.ErrNotFound) {
		return fmt.Sprintf("object %s is missing", e.Object)
	}
	return fmt.Sprintf("object %s is damaged or foreign at byte %d: %v", e.Object, e.Pos, e.Err)
}

func (e *DamageError) Unwrap() error { return e.Err }

// IsDamage tells whether err is a *DamageError.
func IsDamage(err error) bool {
	_, is := errors.AsType[*DamageError](err)
	return is
}

// attempts is how often a part must be wrong to count as damaged. The network can change bytes too.
const attempts = 3

// Reader reads ascending parts of an object, normally with one request.
type Reader struct {
	store objstore.Store
	path  string
	end   int64
	body  io.ReadCloser
	pos   int64 // of body
}

// Open returns a Reader for parts below the position end. The caller must close it.
func (o Objects) Open(n Name, end int64) *Reader { return NewReader(o.Store, o.Path(n), end) }

// NewReader is Objects.Open for any object.
func NewReader(store objstore.Store, path string, end int64) *Reader {
	return &Reader{store: store, path: path, end: end}
}

// Read fills dst, which has the size of the part.
func (r *Reader) Read(ctx context.Context, p Part, dst []byte) (err error) {
	for range attempts {
		if err = r.fill(ctx, p.Pos, dst); err == nil && crc32.Checksum(dst, castagnoli) != p.CRC {
			err = &DamageError{r.path, p.Pos, errors.New("the checksum does not match")}
		}
		if !IsDamage(err) {
			break
		}
		r.Close()
	}
	return err
}

func (r *Reader) fill(ctx context.Context, pos int64, dst []byte) (err error) {
	if r.body == nil {
		if r.body, err = r.store.Get(ctx, r.path, pos, r.end-pos); errors.Is(err, objstore.ErrNotFound) {
			return &DamageError{r.path, pos, err}
		} else if err != nil {
			return err
		}
	} else if pos > r.pos {
		if _, err := io.CopyN(io.Discard, r.body, pos-r.pos); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	n, err := io.ReadFull(r.body, dst)
	r.pos = pos + int64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return &DamageError{r.path, pos + int64(n), errors.New("it is too short")}
	}
	return err
}

// Close ends the request.
func (r *Reader) Close() {
	if r.body != nil {
		_ = r.body.Close() // nothing was written
		r.body = nil
	}
}

// Read returns one part of an object.
func (o Objects) Read(ctx context.Context, n Name, p Part) ([]byte, error) {
	r, data := o.Open(n, p.Pos+p.Size), make([]byte, p.Size)
	defer r.Close()
	return data, r.Read(ctx, p, data)
}

func decode[T any](ctx context.Context, o Objects, n Name, p Part, parse func([]byte) (T, error)) (value T, err error) {
	data, err := o.Read(ctx, n, p)
	if err != nil {
		return value, err
	}
	if value, err = parse(data); err != nil {
		err = &DamageError{o.Path(n), p.Pos, err}
	}
	return value, err
}

// Footer reads the footer of an extent.
func (o Objects) Footer(ctx context.Context, r Ref) (*Footer, error) {
	return decode(ctx, o, r.Name, r.Index, func(src []byte) (*Footer, error) { return parseFooter(src, r.Index.Pos) })
}

// State reads the state at the end of an extent.
func (o Objects) State(ctx context.Context, r Ref, f *Footer) (State, error) {
	return decode(ctx, o, r.Name, f.State, parseState)
}

// FooterAndState reads both.
func (o Objects) FooterAndState(ctx context.Context, r Ref) (*Footer, State, error) {
	footer, err := o.Footer(ctx, r)
	if err != nil {
		return nil, State{}, err
	}
	state, err := o.State(ctx, r, footer)
	return footer, state, err
}

// Verify reads all bytes of an object, and writes them to w. The footer of a page is empty.
func (o Objects) Verify(ctx context.Context, r Ref, w io.Writer) (footer *Footer, err error) {
	footer = &Footer{}
	var parts []Part
	if r.Level == 0 {
		if footer, err = o.Footer(ctx, r); err != nil {
			return nil, err
		}
		if footer.Key != o.Key {
			return nil, &DamageError{o.Path(r.Name), r.Index.Pos, errors.New("it belongs to " + footer.Prefix())}
		}
		for _, b := range footer.Blocks {
			parts = append(parts, b.Part)
		}
		parts = append(parts, footer.State)
	}
	reader := o.Open(r.Name, r.ObjectSize())
	defer reader.Close()
	var buf []byte
	for _, part := range append(parts, r.Index, r.Trailer()) {
		buf = slices.Grow(buf[:0], int(part.Size))[:part.Size]
		if err := reader.Read(ctx, part, buf); err != nil {
			return nil, err
		}
		if _, err := w.Write(buf); err != nil {
			return nil, err
		}
	}
	return footer, nil
}

// Exists returns a *DamageError unless an object has at least size bytes, which is not 0.
func Exists(ctx context.Context, store objstore.Store, path string, size int64) (err error) {
	for range attempts {
		r := NewReader(store, path, size)
		err = r.fill(ctx, size-1, make([]byte, 1))
		r.Close()
		if !IsDamage(err) || errors.Is(err, objstore.ErrNotFound) {
			break
		}
	}
	return err
}

// Batches iterates over the batches of an extent that end above from. A batch is valid until the
// next iteration. An error ends the loop.
func (o Objects) Batches(ctx context.Context, r Ref, f *Footer, from int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		reader := o.Open(r.Name, f.State.Pos)
		defer reader.Close()
		var buf []byte
		from := max(from, r.Base)
		for _, block := range f.Blocks[f.Search(from):] {
			buf = slices.Grow(buf[:0], int(block.Size))[:block.Size]
			if err := reader.Read(ctx, block.Part, buf); err != nil {
				yield(nil, err)
				return
			}
			for _, b := range Split(buf) {
				if b.BaseOffset() >= r.End || b.NextOffset() > from && !yield(b, nil) {
					return
				}
			}
		}
	}
}

// Split iterates over the batches of a verified block, and their positions.
func Split(block []byte) iter.Seq2[int, record.Batch] {
	return func(yield func(int, record.Batch) bool) {
		for pos := 0; pos < len(block); {
			b, _, err := record.Next(block[pos:])
			if err != nil || !yield(pos, b) {
				return
			}
			pos += len(b)
		}
	}
}

// Trailer returns Name, Level and Index of an object of that size, for a reader without a head.
func (o Objects) Trailer(ctx context.Context, n Name, size int64) (ref Ref, err error) {
	// A trailer has no checksum, so only one that leads to its index counts.
	for range attempts {
		if ref, err = o.trailer(ctx, n, size); err == nil {
			_, err = o.Read(ctx, n, ref.Index)
		}
		if !IsDamage(err) || errors.Is(err, objstore.ErrNotFound) {
			break
		}
	}
	return ref, err
}

func (o Objects) trailer(ctx context.Context, n Name, size int64) (Ref, error) {
	reader, data, pos := o.Open(n, max(size, trailerLen)), make([]byte, trailerLen), max(0, size-trailerLen)
	defer reader.Close()
	if err := reader.fill(ctx, pos, data); err != nil {
		return Ref{}, err
	}
	r := kbin.Reader{Src: data}
	ref := Ref{Name: n, Index: Part{Size: int64(r.Uint32()), CRC: r.Uint32()}, Level: r.Int8()}
	if ref.Index.Pos = pos - ref.Index.Size; ref.Index.Pos < 0 || string(r.Src) != magic {
		return Ref{}, &DamageError{o.Path(n), pos, errors.New("it has no trailer")}
	}
	return ref, nil
}
