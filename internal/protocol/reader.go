package protocol

import "encoding/binary"

// reader consumes Kafka's primitive types from src. A read past the end or an invalid
// length sets bad and empties src. All later reads return zero.
type reader struct {
	src []byte
	bad bool
}

func (r *reader) fail() {
	r.bad = true
	r.src = nil
}

// span returns the next n bytes, aliasing src.
func (r *reader) span(n int) []byte {
	if n < 0 || n > len(r.src) {
		r.fail()
		return nil
	}
	s := r.src[:n:n]
	r.src = r.src[n:]
	return s
}

func (r *reader) int8() int8 {
	if s := r.span(1); s != nil {
		return int8(s[0])
	}
	return 0
}

func (r *reader) int16() int16 {
	if s := r.span(2); s != nil {
		return int16(binary.BigEndian.Uint16(s))
	}
	return 0
}

func (r *reader) int32() int32 {
	if s := r.span(4); s != nil {
		return int32(binary.BigEndian.Uint32(s))
	}
	return 0
}

func (r *reader) int64() int64 {
	if s := r.span(8); s != nil {
		return int64(binary.BigEndian.Uint64(s))
	}
	return 0
}

func (r *reader) uuid() (id [16]byte) {
	copy(id[:], r.span(16))
	return id
}

// uvarint reads an unsigned varint of at most 31 bits in at most 5 bytes.
func (r *reader) uvarint() int {
	var v uint64
	for i := range min(5, len(r.src)) {
		b := r.src[i]
		v |= uint64(b&0x7f) << (7 * i)
		if b < 0x80 {
			if v > maxInt32 {
				break
			}
			r.src = r.src[i+1:]
			return int(v)
		}
	}
	r.fail()
	return 0
}

const maxInt32 = 1<<31 - 1

// maxString is the maximum string length in bytes. Kafka also enforces it for compact
// strings.
const maxString = 1<<15 - 1

// stringLen reads the length of a string; −1 is null.
func (r *reader) stringLen(flexible bool) int {
	if !flexible {
		return r.length(int(r.int16()))
	}
	n := r.length(r.uvarint() - 1)
	if n > maxString {
		r.fail()
		return 0
	}
	return n
}

// bytesLen reads the length of bytes or of an array; −1 is null. It checks that at
// least one byte per element remains.
func (r *reader) bytesLen(flexible bool) int {
	if !flexible {
		return r.length(int(r.int32()))
	}
	return r.length(r.uvarint() - 1)
}

// length checks a declared length against the remaining input.
func (r *reader) length(n int) int {
	if r.bad || n < -1 || n > len(r.src) {
		r.fail()
		return 0
	}
	return n
}

// skipTags reads over the tagged fields of a struct.
func (r *reader) skipTags() { r.findTag(0) }

// findTag is skipTags, and returns the value of one field, or nil.
func (r *reader) findTag(tag int) (found []byte) {
	for range r.uvarint() {
		number := r.uvarint()
		value := r.span(r.uvarint())
		if r.bad {
			return nil // the declared count may be in the billions
		}
		if number == tag {
			found = value
		}
	}
	return found
}
