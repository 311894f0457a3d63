package extent

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// parse checks the version, and that read takes exactly the rest.
func parse(src []byte, read func(*kbin.Reader)) error {
	r := kbin.Reader{Src: src}
	if v := r.Int16(); r.Ok() && v != version {
		return fmt.Errorf("it has version %d, and this Ottla reads version %d: use a newer one", v, version)
	}
	read(&r)
	if !r.Ok() || len(r.Src) > 0 {
		return errors.New("its length does not fit its content")
	}
	return nil
}

func appendNumbers(dst []byte, numbers ...*int64) []byte {
	for _, n := range numbers {
		dst = kbin.AppendVarlong(dst, *n)
	}
	return dst
}

func readNumbers(r *kbin.Reader, numbers ...*int64) {
	for _, n := range numbers {
		*n = r.Varlong()
	}
}

func appendList[T any](dst []byte, list []T, one func(*T, []byte) []byte) []byte {
	dst = kbin.AppendArrayLen(dst, len(list))
	for i := range list {
		dst = one(&list[i], dst)
	}
	return dst
}

func readList[T any](r *kbin.Reader, one func(*T, *kbin.Reader)) (list []T) {
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		var zero T
		list = append(list, zero)
		one(&list[len(list)-1], r)
	}
	return list
}

// Part is a range of an object's bytes, with their CRC-32C.
type Part struct {
	Pos, Size int64
	CRC       uint32
}

func partOf(pos int64, data []byte) Part {
	return Part{pos, int64(len(data)), crc32.Checksum(data, castagnoli)}
}

func (p *Part) append(dst []byte) []byte {
	return kbin.AppendUint32(appendNumbers(dst, &p.Pos, &p.Size), p.CRC)
}

func (p *Part) read(r *kbin.Reader) {
	readNumbers(r, &p.Pos, &p.Size)
	p.CRC = r.Uint32()
}

// An object ends with a trailer, so that it can be verified without a head: the size and the
// CRC of its index, its level, and magic.
const (
	trailerLen = 4 + 4 + 1 + int64(len(magic))
	magic      = "OTLX"
)

func appendTrailer(dst []byte, r *Ref) []byte {
	dst = kbin.AppendUint32(kbin.AppendInt32(dst, int32(r.Index.Size)), r.Index.CRC)
	return append(kbin.AppendInt8(dst, r.Level), magic...)
}
