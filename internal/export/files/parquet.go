package files

import (
	"cmp"
	"io"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	parquetzstd "github.com/parquet-go/parquet-go/compress/zstd"
	"golang.org/x/sync/errgroup"

	"ottla/internal/schemaregistry/column"
)

const (
	// rowGroupBytes is the compressed size of a row group, which is in memory until it is complete.
	rowGroupBytes = 8 << 20
	// maxRowGroupInput bounds a row group that compresses very well, for its readers.
	maxRowGroupInput = 256 << 20
	// The open pages of all columns share pagesBytes.
	pagesBytes   = 4 << 20
	maxPageBytes = 96 << 10
	// batchBytes are handed to the library at once. A value counts as valueBytes and its text.
	batchBytes = 64 << 10
	valueBytes = 8
)

// ParquetWriter writes rows with fixed columns as a Parquet file.
type ParquetWriter struct {
	*parquetFile
	awaitTurn  func() error // of a fork
	batchLimit int
	root       *parquetColumn
	// The batch: the values of each leaf, and the bytes that they point to.
	leaves []*parquetColumn
	bytes  []byte
	values int
}

// parquetFile is what a ParquetWriter shares with its forks.
type parquetFile struct {
	file       *parquet.GenericWriter[any]
	groupStart int64 // in the file
	groupInput int
}

// parquetColumn is a field with its levels, as in Google's paper on Dremel.
type parquetColumn struct {
	*column.Field
	inner []*parquetColumn
	// definition is the level of a value that is not null, and repetition that of the innermost list around it.
	definition, repetition int
	first, end             int          // its leaves
	physical               parquet.Kind // of a leaf
	batch                  []cell
}

// NewParquetWriter returns a writer for the members of root. Their ids are stored unless they are 0.
func NewParquetWriter(out io.Writer, root *column.Field) *ParquetWriter {
	w := &ParquetWriter{parquetFile: &parquetFile{}, batchLimit: batchBytes}
	w.root = w.addColumn(root, 0, 0)
	w.file = parquet.NewGenericWriter[any](out,
		parquet.NewSchema("table", parquetGroup(root)),
		parquet.Compression(&pageCodec{}),
		parquet.PageBufferSize(min(pagesBytes/len(w.leaves), maxPageBytes)),
		parquet.DataPageStatistics(false),
		// Older Spark reads neither of the library's defaults.
		parquet.DefaultEncoding(&parquet.Plain),
		parquet.DataPageVersion(1),
	)
	return w
}

func (w *ParquetWriter) fork(awaitTurn func() error) rowWriter {
	fork := &ParquetWriter{parquetFile: w.parquetFile, awaitTurn: awaitTurn, batchLimit: forkBytes}
	fork.root = fork.addColumn(w.root.Field, 0, 0)
	return fork
}

func (w *ParquetWriter) addColumn(f *column.Field, definition, repetition int) *parquetColumn {
	c := &parquetColumn{Field: f, definition: definition, repetition: repetition, first: len(w.leaves)}
	for i, inner := range f.Fields {
		switch {
		case f.Kind == column.Struct:
			c.inner = append(c.inner, w.addColumn(inner, definition+1, repetition))
		case f.Kind == column.Map && i == 0: // a key is required
			c.inner = append(c.inner, w.addColumn(inner, definition+1, repetition+1))
		default:
			c.inner = append(c.inner, w.addColumn(inner, definition+2, repetition+1))
		}
	}
	if !f.Nested() && f.Kind != column.Other {
		c.physical = parquetNode(f).Type().Kind()
		w.leaves = append(w.leaves, c)
	}
	c.end = len(w.leaves)
	return c
}

// Write adds a row.
func (w *ParquetWriter) Write(row []column.Value) error {
	for i, c := range w.root.inner {
		w.add(c, &row[i], 0)
	}
	if w.batchSize() < w.batchLimit {
		return nil
	}
	return w.flush()
}

func (w *ParquetWriter) flush() error {
	cores := 1
	if w.awaitTurn != nil {
		if err := w.awaitTurn(); err != nil {
			return err
		}
		cores = workers()
	}
	if err := w.writeBatch(cores); err != nil {
		return err
	}
	if w.Size()-w.groupStart < rowGroupBytes && w.groupInput < maxRowGroupInput {
		return nil
	}
	err := w.file.Flush()
	w.groupStart, w.groupInput = w.Size(), 0
	return err
}

func (w *ParquetWriter) batchSize() int { return len(w.bytes) + valueBytes*w.values }

// writeBatch spreads the columns over some cores, since the library compresses their pages here.
func (w *ParquetWriter) writeBatch(cores int) error {
	if w.values == 0 {
		return nil
	}
	var taken atomic.Int64
	var others errgroup.Group
	for range cores - 1 {
		others.Go(func() error { return w.writeLeaves(&taken) })
	}
	err := cmp.Or(w.writeLeaves(&taken), others.Wait())
	w.groupInput += w.batchSize()
	w.bytes, w.values = w.bytes[:0], 0
	return err
}

// Size estimates the size of the file so far.
func (w *ParquetWriter) Size() int64 { return w.file.Size() }

// Close writes the footer.
func (w *ParquetWriter) Close() error {
	if err := w.writeBatch(1); err != nil {
		return err
	}
	return w.file.Close()
}

// pageCodec is zstd with a window for pages. The library's encoders have 8 MiB each.
type pageCodec struct{ parquetzstd.Codec }

var pageEncoder = sync.OnceValues(func() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil,
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(true),
		zstd.WithEncoderConcurrency(workers()), zstd.WithWindowSize(256<<10), zstd.WithZeroFrames(true),
		zstd.WithEncoderCRC(false)) // a page has its own
})

func (*pageCodec) Encode(dst, src []byte) ([]byte, error) {
	encoder, err := pageEncoder()
	if err != nil {
		return nil, err
	}
	return encoder.EncodeAll(src, dst[:0]), nil
}
