package format

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/schemaregistry/column"
)

// The names are from Connect's Javadoc, and from "Data type mappings" in Debezium's manual.
const (
	connectData          = "org.apache.kafka.connect.data."
	debeziumTime         = "io.debezium.time."
	connectDecimal       = connectData + "Decimal"
	variableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
)

// connectTime counts units since 1970, or since midnight for a String. Without a unit it is ISO 8601.
type connectTime struct {
	kind column.Kind
	unit time.Duration
}

var connectTimes = map[string]connectTime{
	connectData + "Date":            {column.Date, 24 * time.Hour},
	connectData + "Time":            {column.String, time.Millisecond},
	connectData + "Timestamp":       {column.TimestampTZ, time.Millisecond},
	debeziumTime + "Date":           {column.Date, 24 * time.Hour},
	debeziumTime + "Time":           {column.String, time.Millisecond},
	debeziumTime + "MicroTime":      {column.String, time.Microsecond},
	debeziumTime + "NanoTime":       {column.String, time.Nanosecond},
	debeziumTime + "Timestamp":      {column.Timestamp, time.Millisecond},
	debeziumTime + "MicroTimestamp": {column.Timestamp, time.Microsecond},
	debeziumTime + "NanoTimestamp":  {column.Timestamp, time.Nanosecond},
	debeziumTime + "ZonedTimestamp": {kind: column.TimestampTZ},
	debeziumTime + "IsoDate":        {kind: column.Date},
	debeziumTime + "IsoTimestamp":   {kind: column.Timestamp},
}

const (
	// The years 1 to 9999 in microseconds. One time outside them makes Python refuse its whole column.
	firstMicros = -62135596800_000000
	lastMicros  = 253402300799_999999
	// Debezium writes these for PostgreSQL's infinite timestamps.
	positiveInfinity = 9223372036825200000
	negativeInfinity = -9223372036832400000
)

// conversion converts a value that is not null.
type conversion func(column.Value) (column.Value, error)

// conversion returns the new column for the values of from, or nil if they stay as they are.
func (t connectType) conversion(from *column.Field) (*column.Field, conversion) {
	switch when, isTime := connectTimes[t.name]; {
	case isTime && when.unit == 0 && from.Kind == column.String:
		return column.Of(when.kind), when.parse
	case isTime && when.unit != 0 && (from.Kind == column.Int || from.Kind == column.Long):
		return column.Of(when.kind), when.count
	case t.name == connectDecimal:
		return t.decimal(from.Kind)
	case t.name == variableScaleDecimal:
		return variableDecimal(from)
	case t.literal == "bytes" && from.Kind == column.String:
		return column.Of(column.Binary), fromBase64
	case (t.literal == "float" || t.literal == "double") && from.Kind == column.JSON:
		return column.Of(column.Double), quotedDouble
	}
	return nil, nil
}

func (t connectTime) parse(v column.Value) (column.Value, error) {
	text := string(v.Bytes)
	if t.kind != column.TimestampTZ {
		text = strings.TrimSuffix(text, "Z")
	}
	parsed := column.ParseTime(t.kind, text)
	if !parsed.Valid || parsed.Far(t.kind) {
		return v, fmt.Errorf("%.100q is no %s", v.Bytes, t.kind)
	}
	return parsed, nil
}

func (t connectTime) count(v column.Value) (column.Value, error) {
	switch micros := t.unit.Microseconds(); {
	case v.Int == positiveInfinity || v.Int == negativeInfinity:
		return v, fmt.Errorf("infinity is no %s", t.kind)
	case t.kind == column.String:
		return clockText(v.Int, t.unit)
	case t.unit == time.Nanosecond:
		return column.IntValue(time.Unix(0, v.Int).UnixMicro()), nil
	case v.Int < firstMicros/micros || v.Int > lastMicros/micros:
		return v, fmt.Errorf("the %s %d is outside the years 1 to 9999", t.kind, v.Int)
	case t.kind == column.Date:
		return v, nil
	default:
		return column.IntValue(v.Int * micros), nil
	}
}

// clockText allows any hours, because a TIME of MySQL goes from -838 to 838.
func clockText(count int64, unit time.Duration) (column.Value, error) {
	if limit := int64(math.MaxInt64 / unit); count < -limit || count > limit {
		return column.Value{}, fmt.Errorf("%d is no time of day", count)
	}
	var text []byte
	if count < 0 {
		text = append(text, '-')
	}
	d := (time.Duration(count) * unit).Abs()
	text = fmt.Appendf(text, "%02d", int64(d/time.Hour))
	return column.BytesValue(time.Time{}.Add(d).AppendFormat(text, ":04:05.999999999")), nil
}

func fromBase64(v column.Value) (column.Value, error) {
	data, err := base64.StdEncoding.AppendDecode(nil, v.Bytes)
	return column.BytesValue(data), err
}

// quotedDouble also reads "NaN" and "Infinity", which JsonConverter writes as strings.
func quotedDouble(v column.Value) (column.Value, error) {
	f, err := strconv.ParseFloat(strings.Trim(string(v.Bytes), `"`), 64)
	if err != nil {
		return v, fmt.Errorf("%.100s is no double", v.Bytes)
	}
	return column.FloatValue(f), nil
}

func (t connectType) parameter(name string) (_ int, ok bool) {
	if t.parameters == nil {
		return 0, false
	}
	n, err := strconv.Atoi(fmt.Sprint(t.parameters.values[name]))
	return n, err == nil
}

// decimal has the most digits unless the connector has noted a precision. Avro's converter
// then declares 64 digits, which have been read as text.
func (t connectType) decimal(from column.Kind) (*column.Field, conversion) {
	scale, ok := t.parameter("scale")
	if !ok || from != column.Binary && from != column.String && from != column.JSON {
		return nil, nil
	}
	to := &column.Field{Kind: column.Decimal, Scale: scale}
	if to.Precision, ok = t.parameter("connect.decimal.precision"); !ok {
		to.Precision = column.MaxPrecision
	}
	if scale < 0 || to.Precision < max(scale, 1) || to.Precision > column.MaxPrecision {
		to = column.Of(column.String)
	}
	return to, func(v column.Value) (column.Value, error) {
		number, ok := connectNumber(from, v.Bytes, int64(scale))
		if !ok {
			return v, errBadDecimal
		}
		return decimalValue(to, number)
	}
}

// connectNumber reads bytes or digits. In JSON, the setting decimal.format chooses between them.
func connectNumber(kind column.Kind, data []byte, scale int64) (_ scaled, ok bool) {
	switch {
	case kind == column.JSON && data[0] == '"':
		var decoded []byte
		if json.Unmarshal(data, &decoded) != nil {
			return scaled{}, false
		}
		data = decoded
	case kind != column.Binary:
		return parseScaled(string(data))
	}
	number, ok := scaledOf(data, scale)
	return number, ok && len(data) > 0
}

// variableDecimal is text, as each decimal without a fixed scale is.
func variableDecimal(from *column.Field) (*column.Field, conversion) {
	place := func(name string, kinds ...column.Kind) int {
		return slices.IndexFunc(from.Fields, func(f *column.Field) bool { return f.Name == name && slices.Contains(kinds, f.Kind) })
	}
	scale, value := place("scale", column.Int, column.Long), place("value", column.Binary, column.String)
	if scale < 0 || value < 0 || len(from.Fields) != 2 {
		return nil, nil
	}
	return column.Of(column.String), func(v column.Value) (_ column.Value, err error) {
		unscaled := v.Items[value]
		if from.Fields[value].Kind == column.String {
			unscaled, err = fromBase64(unscaled)
		}
		number, ok := connectNumber(column.Binary, unscaled.Bytes, v.Items[scale].Int)
		if err != nil || !ok || !v.Items[scale].Valid {
			return v, errBadDecimal
		}
		number, _ = number.rescale(max(number.scale, 0)) // a larger scale is exact
		return column.TextValue(number.String()), nil
	}
}
