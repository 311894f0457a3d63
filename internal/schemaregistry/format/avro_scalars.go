package format

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
)

func appendAvroBytes[T string | []byte](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// wanted names a type in an error.
func (t *avroType) wanted() string {
	return cmp.Or(t.logical, strings.TrimSpace(t.kind+" "+t.name))
}

// appendScalar encodes a value that has no other values inside.
func (w *avroWriter) appendScalar(dst []byte, t *avroType, value any) ([]byte, error) {
	text, isText := value.(string)
	number, _ := value.(json.Number)
	switch {
	case !w.spend((len(text)+len(number))/16 + len(t.symbols)/64 + int(min(max(t.size, 0)/16, 1<<30))):
		return nil, errTooComplex
	case t.kind == "null" && value == nil:
		return dst, nil
	case t.kind == "boolean" && value == false:
		return append(dst, 0), nil
	case t.kind == "boolean" && value == true:
		return append(dst, 1), nil
	case t.kind == "int", t.kind == "long":
		n, err := w.integer(t, value)
		return binary.AppendVarint(dst, n), err
	case t.kind == "float":
		f, err := avroFloat(t, value, 32)
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), err
	case t.kind == "double":
		f, err := avroFloat(t, value, 64)
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), err
	case t.kind == "string" && isText && (!w.Typed || t.logical != "uuid" || uuid.Validate(text) == nil):
		return appendAvroBytes(dst, text), nil
	case t.kind == "enum" && isText && slices.Contains(t.symbols, text):
		return binary.AppendVarint(dst, int64(slices.Index(t.symbols, text))), nil
	case t.kind == "bytes":
		data, err := w.bytes(t, value)
		return appendAvroBytes(dst, data), err
	case t.kind == "fixed":
		data, err := w.bytes(t, value)
		if err == nil && int64(len(data)) != t.size {
			err = expected(fmt.Sprint(t.size, " bytes"), value)
		}
		return append(dst, data...), err
	}
	return nil, wrongValue{value, t.wanted(), t.symbols}
}

func (w *avroWriter) integer(t *avroType, value any) (int64, error) {
	unit, isTime := avroTimes[t.logical]
	switch v := value.(type) {
	case string:
		if isTime && w.Typed {
			return unit.count(v)
		} else if isTime {
			return 0, expected(t.wanted()+" as a number (ISO text needs --typed)", v)
		}
	case json.Number:
		n, err := v.Int64()
		if err != nil { // 1.0 and 1e3 are whole, too
			if r := exactNumber(v); r != nil && r.IsInt() && r.Num().IsInt64() {
				n, err = r.Num().Int64(), nil
			}
		}
		if err == nil && (t.kind == "long" || n == int64(int32(n))) {
			return n, nil
		}
		return 0, expected("a whole number in the range of "+t.kind, v)
	}
	return 0, expected(t.wanted(), value)
}

var specialFloats = []string{"NaN", "Infinity", "-Infinity", "INF", "-INF", "Inf", "-Inf"}

func avroFloat(t *avroType, value any, bits int) (float64, error) {
	number, _ := value.(json.Number)
	if text, ok := value.(string); ok && slices.Contains(specialFloats, text) {
		number = json.Number(text)
	}
	f, err := strconv.ParseFloat(string(number), bits)
	if err != nil {
		return 0, expected(t.kind, value)
	}
	return f, nil
}

// bytes is the content of a bytes or fixed.
func (w *avroWriter) bytes(t *avroType, value any) ([]byte, error) {
	text, isText := value.(string)
	switch {
	case t.isDecimal() && (w.Typed || !isText):
		if number, ok := parseScaled(value); ok {
			return w.decimal(t, number)
		}
	case t.logical == "uuid" && w.Typed:
		if id, err := uuid.Parse(text); err == nil {
			return id[:], nil
		}
	case isText:
		data := make([]byte, 0, len(text))
		for _, c := range text {
			if data = append(data, byte(c)); c > 0xff {
				return nil, expected(`bytes as the characters \u0000 to \u00ff`, value)
			}
		}
		if number, ok := t.decimal(data); ok && t.kind == "bytes" || ok && int64(len(data)) == t.size {
			return w.decimal(t, number)
		} else if t.isDecimal() {
			return nil, expected("the bytes of a "+t.logical, value)
		}
		return data, nil
	}
	return nil, expected(t.wanted(), value)
}

func (w *avroWriter) decimal(t *avroType, number scaled) ([]byte, error) {
	if t.logical == "big-decimal" && !w.Typed { // the standard form stores no zeros at the end
		number, _ = number.rescale(max(number.scale, 0))
		for number.scale > 0 && w.spend(1) {
			shorter, exact := number.rescale(number.scale - 1)
			if !exact {
				break
			}
			number = shorter
		}
	}
	return t.decimalBytes(number)
}

const quotedRemedy = "a string holds the bytes of a decimal: write the number without quotes, or use --typed"

// quotedDecimal describes the mistake of writing "9.99" for a decimal in the standard
// form. It returns nil for other values.
func (w *avroWriter) quotedDecimal(t *avroType, value any) error {
	text, _ := value.(string)
	if w.Typed || !t.isDecimal() || strings.Trim(text, "+-.,eE 0123456789") != "" || !strings.ContainsAny(text, "0123456789") {
		return nil
	}
	stored, ok := t.decimal([]byte(text))
	if !ok {
		return nil
	}
	return fmt.Errorf("%q is stored as %s, because %s", text, stored, quotedRemedy)
}
