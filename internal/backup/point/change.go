package point

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// Change is the object of a point: what differs from the point before it in the series.
type Change struct {
	Name Name
	// Metadata replaces all metadata, unless it is nil. AppendMetadata builds it.
	Metadata []byte
	// Heads are new or changed. Dropped are no longer in the catalog.
	Heads   map[extent.Key]extent.Head
	Dropped []extent.Key
	// Partitions have only their new pieces.
	Partitions map[extent.Key]Partition
	// Stale has all partitions of which the point has only an earlier state, because they could not
	// be reached. Each has the Time of the last point at which it was current, or 0.
	Stale map[extent.Key]int64
}

const (
	magic   = "OTLP"
	version = 1
	// staleVersion is that of a point with Stale.
	staleVersion = 2
	// maxObject limits the memory that a reader takes for a point or a piece.
	maxObject = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum is the CRC-32C of points and pieces.
func Checksum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

// Encode returns the object.
func (c *Change) Encode() []byte {
	v := int16(version)
	if len(c.Stale) > 0 {
		v = staleVersion
	}
	dst := kbin.AppendString(kbin.AppendInt16([]byte(magic), v), c.Name.String())
	dst = kbin.AppendArrayLen(kbin.AppendNullableBytes(dst, c.Metadata), len(c.Heads))
	for _, k := range SortedKeys(c.Heads) {
		head := c.Heads[k]
		dst = kbin.AppendBytes(dst, head.Append(nil))
	}
	dst = kbin.AppendArrayLen(dst, len(c.Dropped))
	for _, k := range c.Dropped {
		dst = k.Append(dst)
	}
	dst = kbin.AppendArrayLen(dst, len(c.Partitions))
	for _, k := range SortedKeys(c.Partitions) {
		dst = appendPartition(k.Append(dst), c.Partitions[k])
	}
	if v == staleVersion {
		dst = kbin.AppendArrayLen(dst, len(c.Stale))
		for _, k := range SortedKeys(c.Stale) {
			dst = kbin.AppendVarlong(k.Append(dst), c.Stale[k])
		}
	}
	return kbin.AppendUint32(dst, Checksum(dst))
}

func appendPartition(dst []byte, p Partition) []byte {
	dst = appendVarlongs(dst, p.Start, p.Tail, p.End, int64(p.LeaderEpoch), int64(p.Replicas))
	dst = kbin.AppendArrayLen(dst, len(p.Pieces))
	for _, piece := range p.Pieces {
		dst = kbin.AppendUint32(appendVarlongs(dst, piece.Base, piece.End, piece.Pack, piece.Pos, piece.Size), piece.CRC)
	}
	return dst
}

func appendVarlongs(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = kbin.AppendVarlong(dst, n)
	}
	return dst
}

var errLength = errors.New("its length does not fit its content")

// parseChange decodes the object of a point.
func parseChange(name Name, data []byte) (*Change, error) {
	r, v, err := open(name, data)
	if err != nil {
		return nil, err
	}
	c := &Change{Name: name, Metadata: r.NullableBytes(), Heads: map[extent.Key]extent.Head{}, Partitions: map[extent.Key]Partition{}}
	for range r.ArrayLen() {
		head, err := extent.ParseHead(r.Bytes())
		if err != nil {
			return nil, err
		}
		c.Heads[head.Key] = head
	}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		c.Dropped = append(c.Dropped, extent.ReadKey(r))
	}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		k := extent.ReadKey(r)
		c.Partitions[k] = readPartition(r)
	}
	if v == staleVersion {
		c.Stale = map[extent.Key]int64{}
		for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
			k := extent.ReadKey(r)
			c.Stale[k] = r.Varlong()
		}
	}
	if !r.Ok() || len(r.Src) > 0 {
		return nil, errLength
	}
	return c, nil
}

// open checks magic, checksum, version and name, and returns the rest.
func open(name Name, data []byte) (_ *kbin.Reader, v int16, _ error) {
	end := len(data) - crc32.Size
	switch {
	case end < len(magic) || !bytes.HasPrefix(data, []byte(magic)):
		return nil, 0, errors.New("it is no restore point")
	case Checksum(data[:end]) != binary.BigEndian.Uint32(data[end:]):
		return nil, 0, errors.New("the checksum does not match")
	}
	r := &kbin.Reader{Src: data[len(magic):end]}
	if v = r.Int16(); v < version || v > staleVersion {
		return nil, 0, fmt.Errorf("it has version %d, and this Ottla reads up to version %d: use a newer one", v, staleVersion)
	}
	if written := r.String(); written != name.String() {
		return nil, 0, fmt.Errorf("it has been renamed: its content belongs to %q", written)
	}
	return r, v, nil
}

func readPartition(r *kbin.Reader) Partition {
	p := Partition{Range: Range{r.Varlong(), r.Varlong(), r.Varlong(), r.Varint(), r.Varint()}}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		p.Pieces = append(p.Pieces, Piece{
			Base: r.Varlong(), End: r.Varlong(), Pack: r.Varlong(), Part: extent.Part{Pos: r.Varlong(), Size: r.Varlong(), CRC: r.Uint32()},
		})
	}
	return p
}

// AppendMetadata adds a record to Change.Metadata.
func AppendMetadata(dst []byte, m metadata.Message) []byte {
	return kbin.AppendBytes(dst, metadata.AppendValue(nil, m))
}

func parseMetadata(src []byte) (*metadata.Image, error) {
	var records []metadata.Message
	for r := (kbin.Reader{Src: src}); len(r.Src) > 0; {
		m, err := metadata.ParseValue(r.Bytes())
		if err != nil {
			return nil, err
		}
		records = append(records, m)
	}
	img, _, err := metadata.Empty().Replace(records, 0, 0)
	return img, err
}
