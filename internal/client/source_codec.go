package client

import (
	"bytes"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sourceCodec is the kgo.Compressor of a client that writes records again. It takes the codec of the last one that was compressed.
type sourceCodec struct {
	last   atomic.Int32
	byType [kgo.CodecZstd + 1]kgo.Compressor
}

func newSourceCodec() *sourceCodec {
	c := new(sourceCodec)
	for kind, codec := range map[kgo.CompressionCodecType]kgo.CompressionCodec{
		kgo.CodecGzip: kgo.GzipCompression(), kgo.CodecSnappy: kgo.SnappyCompression(), kgo.CodecLz4: kgo.Lz4Compression(), kgo.CodecZstd: kgo.ZstdCompression(),
	} {
		c.byType[kind], _ = kgo.DefaultCompressor(codec, kgo.NoCompression()) // it knows its own codecs
	}
	return c
}

// note takes a record of the source before its copy is produced.
func (c *sourceCodec) note(r *kgo.Record) {
	if kind := r.Attrs.CompressionType(); int(kind) < len(c.byType) && c.byType[kind] != nil {
		c.last.Store(int32(kind))
	}
}

// Compress implements kgo.Compressor.
func (c *sourceCodec) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if compressor := c.byType[c.last.Load()]; compressor != nil {
		return compressor.Compress(dst, src, flags...)
	}
	return src, kgo.CodecNone
}
