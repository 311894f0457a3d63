package iceberg

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"ottla/internal/schemaregistry/column"
)

// transform makes a partition's value of a column's value that is not null. The result is null if its type cannot hold it.
// The table specification defines each under "Partition Transforms".
type transform func(column.Value) column.Value

// parseTransform also returns the type of the results. The transform is nil if it is not supported for the source.
func parseTransform(text string, source *column.Field) (transform, *column.Field) {
	name, parameter, _ := strings.Cut(strings.TrimSuffix(strings.ToLower(text), "]"), "[")
	n, _ := strconv.ParseInt(parameter, 10, 32) // 0 without one
	switch kind := source.Kind; {
	case kind == column.Other || source.Nested():
	case name == "identity" && kind == column.UUID: // PyIceberg skips such partitions, and iceberg-rust fails on them
	case name == "identity":
		return func(v column.Value) column.Value { return v }, source
	case name == voidTransform:
		return func(column.Value) column.Value { return column.Value{} }, source
	case name == "bucket" && n > 0:
		return func(v column.Value) column.Value { return column.IntValue(int64(hash(kind, v)&math.MaxInt32) % n) }, column.Of(column.Int)
	case name == "truncate" && n > 0:
		return truncation(source, n), source
	case kind == column.Date:
		return timeTransform(name, column.Value.Date)
	case kind == column.Timestamp || kind == column.TimestampTZ:
		return timeTransform(name, func(v column.Value) time.Time { return time.UnixMicro(v.Int).UTC() })
	}
	return nil, nil
}

func timeTransform(name string, timeOf func(column.Value) time.Time) (transform, *column.Field) {
	var count func(time.Time) int64
	switch name {
	case "year":
		count = func(t time.Time) int64 { return int64(t.Year() - 1970) }
	case "month":
		count = func(t time.Time) int64 { return int64(t.Year()-1970)*12 + int64(t.Month()-time.January) }
	case dayTransform:
		return func(v column.Value) column.Value { return column.DateValue(timeOf(v)) }, column.Of(column.Date)
	case "hour":
		count = func(t time.Time) int64 { return t.Truncate(time.Hour).Unix() / 3600 }
	default:
		return nil, nil
	}
	return func(v column.Value) column.Value { return integer(column.Int, count(timeOf(v))) }, column.Of(column.Int)
}

// integer is null if n is beyond its kind.
func integer(kind column.Kind, n int64) column.Value {
	if kind == column.Int && int64(int32(n)) != n {
		return column.Value{}
	}
	return column.IntValue(n)
}

func truncation(source *column.Field, width int64) transform {
	switch source.Kind {
	case column.Int, column.Long:
		return func(v column.Value) column.Value {
			n := v.Int - (v.Int%width+width)%width
			if n > v.Int { // an overflow
				return column.Value{}
			}
			return integer(source.Kind, n)
		}
	case column.Decimal:
		limit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(source.Precision)), nil)
		return func(v column.Value) column.Value {
			n := v.Big()
			if n.Sub(n, new(big.Int).Mod(n, big.NewInt(width))).CmpAbs(limit) >= 0 {
				return column.Value{}
			}
			return column.BigValue(n)
		}
	case column.Binary:
		return func(v column.Value) column.Value { return column.BytesValue(v.Bytes[:min(len(v.Bytes), int(width))]) }
	case column.String:
		return func(v column.Value) column.Value {
			end := 0
			for runes := int64(0); runes < width && end < len(v.Bytes); runes++ {
				_, size := utf8.DecodeRune(v.Bytes[end:])
				end += size
			}
			return column.BytesValue(v.Bytes[:end])
		}
	}
	return nil
}

// hash follows appendix B of the specification: an int has the hash of the same long.
func hash(kind column.Kind, v column.Value) uint32 {
	if kind == column.Int || kind == column.Date {
		kind = column.Long
	}
	return murmur3(appendValue(nil, kind, v))
}

// murmur3 is the x86 variant with 32 bits and the seed 0.
func murmur3(data []byte) (h uint32) {
	scramble := func(block []byte) uint32 {
		return bits.RotateLeft32(binary.LittleEndian.Uint32(block)*0xcc9e2d51, 15) * 0x1b873593
	}
	size := uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		h = bits.RotateLeft32(h^scramble(data), 13)*5 + 0xe6546b64
	}
	var tail [4]byte
	copy(tail[:], data)
	h ^= scramble(tail[:]) ^ size
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}
