package format

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Typed is a value in the typed form: decimals and 64-bit integers are exact numbers,
// and timestamps, dates, times and UUIDs are text. The standard form is the JSON encoding
// of Avro or Protobuf, where a decimal is a string of bytes.
type Typed struct {
	// JSON is compact.
	JSON []byte
	root any
}

// Tree returns a copy of the value with the types that JSON cannot tell apart, or nil if
// the JSON says all. It has the values of encoding/json with json.Number, and int64,
// uint64, Double, Decimal, Logical and Unset.
func (t Typed) Tree() any { return exportTree(t.root) }

// Hide replaces each value that is made from a hidden field, as a date is from its year.
// The typed form does not have the names of such fields, so a caller cannot find them.
func (t *Typed) Hide(hidden func(field string) bool, replacement string) {
	var hide func(value any) any
	hide = func(value any) any {
		switch v := value.(type) {
		case *object:
			for name, field := range v.values {
				v.values[name] = hide(field)
			}
		case []any:
			for i := range v {
				v[i] = hide(v[i])
			}
		case Logical:
			if o, ok := v.Standard.(*object); ok && slices.ContainsFunc(o.names, hidden) {
				return replacement
			}
		}
		return value
	}
	if t.root != nil {
		*t = newTyped(hide(t.root))
		t.JSON = quoteNonFinite(t.JSON)
	}
}

// Double is the text of a floating-point number.
type Double string

// Decimal is the text of an exact number.
type Decimal string

// Logical is a value that the two forms write differently.
type Logical struct {
	Typed, Standard any
	// Instant is set for a timestamp or date.
	Instant *time.Time
}

// Unset is a field of Protobuf that the data does not have.
type Unset struct{ Default any }

// tagged is a value of a union with the name of its branch.
type tagged struct {
	branch string
	value  any
}

func newTyped(root any) Typed { return Typed{appendJSON(nil, root, asWritten), root} }

// asJSON returns the value of JSON that stands for a typed one. It does not descend.
func asJSON(value any) any {
	switch v := value.(type) {
	case int64, uint64, Double, Decimal:
		return json.Number(fmt.Sprint(v))
	case Logical:
		return asJSON(v.Typed)
	case Unset:
		return asJSON(v.Default)
	case tagged:
		return objectWith(v.branch, v.value)
	}
	return value
}

func objectWith(name string, value any) *object {
	return &object{names: []string{name}, values: map[string]any{name: value}}
}

func exportTree(value any) any {
	switch v := value.(type) {
	case *object:
		fields := make(map[string]any, len(v.values))
		for name, field := range v.values {
			fields[name] = exportTree(field)
		}
		return fields
	case []any:
		items := make([]any, len(v))
		for i := range v {
			items[i] = exportTree(v[i])
		}
		return items
	case json.Number:
		if isNonFinite(v) {
			return Double(v)
		}
	case Logical:
		return Logical{v.Typed, exportTree(v.Standard), v.Instant}
	case Unset:
		return Unset{exportTree(v.Default)}
	case tagged:
		return exportTree(v.value)
	}
	return value
}

// scaled is the decimal unscaled / 10^scale.
type scaled struct {
	unscaled *big.Int
	scale    int64
}

// parseScaled reads a number of JSON, or a string that holds one, with its own scale.
func parseScaled(value any) (_ scaled, ok bool) {
	text, _ := value.(string)
	if n, ok := value.(json.Number); ok {
		text = string(n)
	}
	if len(text) > 2*maxDigits || !json.Valid([]byte(text)) {
		return scaled{}, false
	}
	mantissa, power, _ := strings.Cut(strings.ToLower(text), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	exponent, err := strconv.ParseInt(cmp.Or(power, "0"), 10, 32)
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	return scaled{unscaled, int64(len(fraction)) - exponent}, ok && err == nil && max(exponent, -exponent) <= maxDigits
}

// scaledOf reads big-endian two's complement; false if the number has too many digits.
func scaledOf(data []byte, scale int64) (_ scaled, ok bool) {
	n := new(big.Int).SetBytes(data)
	if len(data) > 0 && data[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	return scaled{n, scale}, n.BitLen() <= 4*maxDigits && -maxDigits <= scale && scale <= maxDigits
}

// bytes is the shortest two's complement that has at least size bytes.
func (d scaled) bytes(size int) []byte {
	if d.unscaled.Sign() >= 0 {
		return d.unscaled.FillBytes(make([]byte, max(size, d.unscaled.BitLen()/8+1)))
	}
	data := scaled{unscaled: new(big.Int).Not(d.unscaled)}.bytes(size)
	for i := range data {
		data[i] = ^data[i]
	}
	return data
}

func (d scaled) digits() int64 { return int64(len(strings.TrimPrefix(d.unscaled.String(), "-"))) }

// rescale reports whether the number is exact with another scale.
func (d scaled) rescale(scale int64) (_ scaled, exact bool) {
	if scale >= d.scale {
		return scaled{new(big.Int).Mul(d.unscaled, powerOfTen(scale-d.scale)), scale}, true
	}
	quotient, rest := new(big.Int).QuoRem(d.unscaled, powerOfTen(d.scale-scale), new(big.Int))
	return scaled{quotient, scale}, rest.Sign() == 0
}

func (d scaled) String() string {
	if d.scale < 0 {
		return fmt.Sprint(d.unscaled, "e", -d.scale)
	}
	return new(big.Rat).SetFrac(d.unscaled, powerOfTen(d.scale)).FloatString(int(d.scale))
}

func powerOfTen(n int64) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(n), nil) }
