package format

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// logicalFits reports whether a logical type other than decimal can annotate the type.
func (t *avroType) logicalFits() bool {
	switch t.logical {
	case "big-decimal":
		return t.kind == "bytes"
	case "uuid":
		return t.kind == "string" || t.size == 16
	case "duration":
		return t.size == 12
	}
	return t.kind == avroTimes[t.logical].kind
}

func (t *avroType) isDecimal() bool { return t.logical == "decimal" || t.logical == "big-decimal" }

// decimal reads the bytes of a decimal. Those of a big-decimal include its scale.
func (t *avroType) decimal(data []byte) (_ scaled, ok bool) {
	switch t.logical {
	case "decimal":
		return scaledOf(data, t.scale)
	case "big-decimal":
		if size, n := binary.Varint(data); n > 0 && size >= 0 && size < int64(len(data)-n) {
			end := n + int(size)
			if scale, m := binary.Varint(data[end:]); end+m == len(data) {
				return scaledOf(data[n:end], scale)
			}
		}
	}
	return scaled{}, false
}

// decimalBytes is the reverse of decimal. It never rounds.
func (t *avroType) decimalBytes(number scaled) ([]byte, error) {
	if t.logical == "big-decimal" {
		return binary.AppendVarint(appendAvroBytes(nil, number.bytes(0)), number.scale), nil
	}
	stored, exact := number.rescale(t.scale)
	if !exact || stored.digits() > t.digits {
		return nil, fmt.Errorf("%s has too many digits: the decimal has %d before the point and %d after it", number, t.digits-t.scale, t.scale)
	}
	return stored.bytes(int(t.size)), nil
}

// avroTime is a logical type that counts units since 1970, or since midnight.
type avroTime struct {
	kind   string
	unit   time.Duration
	layout string
}

var avroTimes = map[string]avroTime{
	"date":                   {"int", 24 * time.Hour, time.DateOnly},
	"time-millis":            {"int", time.Millisecond, "15:04:05.999"},
	"time-micros":            {"long", time.Microsecond, "15:04:05.999999"},
	"timestamp-millis":       {"long", time.Millisecond, "2006-01-02T15:04:05.999Z07:00"},
	"timestamp-micros":       {"long", time.Microsecond, "2006-01-02T15:04:05.999999Z07:00"},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, "2006-01-02T15:04:05.999"},
	"local-timestamp-micros": {"long", time.Microsecond, "2006-01-02T15:04:05.999999"},
	"local-timestamp-nanos":  {"long", time.Nanosecond, "2006-01-02T15:04:05.999999999"},
}

func (a avroTime) hasDate() bool { return strings.HasPrefix(a.layout, time.DateOnly) }

// typed leaves a count as it is if ISO 8601 has no text for it.
func (a avroTime) typed(count int64) any {
	instant := time.Unix(count*int64(a.unit/time.Second), 0).UTC()
	if perSecond := int64(time.Second / a.unit); perSecond > 0 {
		instant = time.Unix(count/perSecond, count%perSecond*int64(a.unit)).UTC()
	}
	switch {
	case a.hasDate() && instant.Year() >= 0 && instant.Year() <= 9999:
		return Logical{instant.Format(a.layout), count, &instant}
	case !a.hasDate() && count >= 0 && count < int64(24*time.Hour/a.unit):
		return Logical{Typed: instant.Format(a.layout), Standard: count}
	}
	return count
}

// count is the reverse of typed. It never rounds, and assumes no time zone.
func (a avroTime) count(text string) (int64, error) {
	instant, err := time.Parse(a.layout, text)
	if err != nil {
		return 0, expected("ISO text such as "+time.Date(2030, 12, 31, 23, 59, 0, 0, time.UTC).Format(a.layout), text)
	}
	if !a.hasDate() {
		instant = instant.AddDate(1970, 0, 0)
	}
	n := big.NewInt(instant.Unix())
	n.Mul(n, big.NewInt(int64(time.Second))).Add(n, big.NewInt(int64(instant.Nanosecond())))
	if _, rest := n.QuoRem(n, big.NewInt(int64(a.unit)), new(big.Int)); rest.Sign() != 0 {
		return 0, fmt.Errorf("%.100s has too many digits: the type counts in steps of %v", text, a.unit)
	}
	if !n.IsInt64() {
		return 0, fmt.Errorf("%.100s is out of the type's range", text)
	}
	return n.Int64(), nil
}
