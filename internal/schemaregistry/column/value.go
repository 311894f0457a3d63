package column

import (
	"fmt"
	"math"
	"math/big"
	"time"
)

// Value is the value of a Field. The zero Value is null. A type and a wider one have the same values.
type Value struct {
	Valid bool
	// Int has a number, the bits of a float64, 1 for true, or the days or microseconds since 1970.
	Int int64
	// Bytes has text, bytes, or an unscaled decimal in big-endian two's complement of any length.
	Bytes []byte
	// Items are the members of a Struct, the elements of a List, or a Map's keys and values in turn.
	Items []Value
}

// IntValue returns a value with Int.
func IntValue(n int64) Value { return Value{Valid: true, Int: n} }

// BoolValue returns a Boolean.
func BoolValue(b bool) Value {
	if b {
		return IntValue(1)
	}
	return IntValue(0)
}

// FloatValue returns a Float or Double.
func FloatValue(f float64) Value { return IntValue(int64(math.Float64bits(f))) }

// DateValue returns the Date of a time in UTC.
func DateValue(t time.Time) Value { return IntValue(t.Truncate(24*time.Hour).Unix() / secondsPerDay) }

// BytesValue returns a value with Bytes, which is not null even for nil.
func BytesValue(b []byte) Value { return Value{Valid: true, Bytes: b} }

// TextValue returns a String.
func TextValue(s string) Value { return BytesValue([]byte(s)) }

// ItemsValue returns a Struct, List or Map.
func ItemsValue(items []Value) Value { return Value{Valid: true, Items: items} }

// Float is the number of a Float or Double.
func (v Value) Float() float64 { return math.Float64frombits(uint64(v.Int)) }

// Date is the midnight of a Date, in UTC.
func (v Value) Date() time.Time { return time.Unix(v.Int*secondsPerDay, 0).UTC() }

// Unscaled is the number of a Decimal with at most 18 digits.
func (v Value) Unscaled() (n int64) {
	if v.Negative() {
		n = -1
	}
	for _, b := range v.Bytes {
		n = n<<8 | int64(b)
	}
	return n
}

// Big is the unscaled number of a Decimal.
func (v Value) Big() *big.Int {
	n := new(big.Int).SetBytes(v.Bytes)
	if v.Negative() {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v.Bytes))))
	}
	return n
}

// BigValue returns the Decimal with an unscaled number.
func BigValue(n *big.Int) Value {
	size := n.BitLen()/8 + 1
	modulus := new(big.Int).Lsh(big.NewInt(1), uint(8*size))
	return BytesValue(new(big.Int).Mod(n, modulus).FillBytes(make([]byte, size)))
}

// Negative reports the sign of a Decimal.
func (v Value) Negative() bool { return len(v.Bytes) > 0 && v.Bytes[0] >= 0x80 }

const (
	secondsPerDay = 24 * 60 * 60
	// maxValues limits a row. A few bytes of a record can stand for many nulls.
	maxValues  = 1_000_000
	slabValues = 4096
)

// ErrTooLarge is the error of Arena.Charge.
var ErrTooLarge = fmt.Errorf("the row has more than %d values", maxValues)

// Arena allocates and counts the values of one row at a time.
type Arena struct {
	slab    []Value
	charged int
}

// Reset ends the life of all values.
func (a *Arena) Reset() {
	clear(a.slab)
	a.slab, a.charged = a.slab[:0], 0
}

// Charge counts the values that a list or map is about to get, and fails if the row has too many.
func (a *Arena) Charge(items, valuesEach int) error {
	if a.charged += items * valuesEach; a.charged > maxValues {
		return ErrTooLarge
	}
	return nil
}

// Values returns n nulls.
func (a *Arena) Values(n int) []Value {
	if a.slab == nil {
		a.slab = make([]Value, 0, slabValues)
	}
	start, end := len(a.slab), len(a.slab)+n
	if end > cap(a.slab) {
		return make([]Value, n)
	}
	a.slab = a.slab[:end]
	return a.slab[start:end:end]
}
