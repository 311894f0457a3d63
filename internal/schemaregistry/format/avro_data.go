package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/avro"
)

// raw reports whether the schema is just bytes. Serializers write such a value
// without its length.
func (s *avroSchema) raw() bool { return s.root.kind == "bytes" }

func (s *avroSchema) Validate(payload []byte) error { return s.walk(payload, math.MaxInt64) }

// walk checks a payload, whose JSON may have maxNames bytes of names.
func (s *avroSchema) walk(payload []byte, maxNames int64) error {
	if s.raw() {
		return nil
	}
	// Only nulls and records take no bytes, so a value needs few steps for each.
	r := avroReader{budget: budget{steps: min(1000+8*len(payload), 2*MaxPayloadBytes)}, rest: payload}
	r.skip(s.root)
	if r.err == nil && len(r.rest) > 0 {
		return fmt.Errorf("%d bytes follow the value", len(r.rest))
	}
	if r.names > maxNames {
		return errTooComplex
	}
	return r.err
}

func (s *avroSchema) Decode(payload []byte) ([]byte, error) { return s.decode(payload) }

// DecodeTagged is Schema.Decode, but a value of an Avro union names its branch, as in
// {"int": 1}.
func DecodeTagged(s Schema, payload []byte) ([]byte, error) {
	if a, ok := s.(*avroSchema); ok {
		return a.decode(payload, avro.TaggedUnions())
	}
	return s.Decode(payload)
}

func (s *avroSchema) decode(payload []byte, opts ...avro.Opt) ([]byte, error) {
	if err := s.walk(payload, maxDecodedBytes); err != nil { // this bounds what the codec allocates
		return nil, err
	}
	if s.raw() {
		payload = appendAvroBytes(nil, payload)
	}
	var v any
	if _, err := s.codec.Decode(payload, &v, avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return s.codec.EncodeJSON(v, opts...)
}

// avroReader walks over Avro's binary encoding. After an error it does nothing.
type avroReader struct {
	budget
	rest  []byte
	names int64 // bytes of the fields and symbols so far
	err   error
}

var errAvroShort = errors.New("the data ends inside a value")

// number reads a long that must be in [least, most].
func (r *avroReader) number(what string, least, most int64) int64 {
	v, n := binary.Varint(r.rest)
	switch {
	case r.err != nil:
	case n == 0:
		r.err = errAvroShort
	case n < 0 || v < least || v > most:
		r.err = fmt.Errorf("%s is out of range", what)
	default:
		r.rest = r.rest[n:]
		return v
	}
	return 0
}

func (r *avroReader) advance(n int64) {
	switch {
	case r.err != nil:
	case n < 0 || n > int64(len(r.rest)):
		r.err = errAvroShort
	default:
		r.rest = r.rest[n:]
	}
}

func (r *avroReader) skipBytes() { r.advance(r.number("a length", 0, math.MaxInt32)) }

func (r *avroReader) skip(t *avroType) {
	if !r.enter() {
		r.err = errTooComplex
		return
	}
	defer r.leave()
	r.names += t.digits
	switch t.kind {
	case "boolean":
		r.number("a boolean", -1, 0) // the bytes 1 and 0
	case "int":
		r.number("an int", math.MinInt32, math.MaxInt32)
	case "long":
		r.number("a long", math.MinInt64, math.MaxInt64)
	case "float":
		r.advance(4)
	case "double":
		r.advance(8)
	case "fixed":
		r.advance(t.size)
	case "bytes", "string":
		r.skipBytes()
	case "enum":
		if i := r.number("the index of a symbol", 0, int64(len(t.symbols))-1); r.err == nil {
			r.names += int64(len(t.symbols[i]))
		}
	case "union":
		if i := r.number("the index of a branch", 0, int64(len(t.branches))-1); r.err == nil {
			r.skip(t.branches[i])
		}
	case "record":
		for i := 0; i < len(t.fields) && r.err == nil; i++ {
			r.names += int64(memberBytes + len(t.fields[i].name))
			r.skip(t.fields[i].typ)
		}
	case "array", "map":
		r.skipBlocks(t)
	}
}

func (r *avroReader) skipBlocks(t *avroType) {
	for {
		count := r.number("the count of a block", -math.MaxInt32, math.MaxInt32)
		if count == 0 {
			return
		}
		if count < 0 {
			count = -count
			r.number("the size of a block", 0, math.MaxInt32)
		}
		for ; count > 0 && r.err == nil; count-- {
			if t.kind == "map" {
				r.skipBytes()
			}
			r.skip(t.element)
		}
	}
}
