package rows

import (
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/google/uuid"

	"ottla/internal/schemaregistry/column"
)

// conversion gives a value the type of an owner's column. It returns null if that would change the value.
type conversion func(column.Value) column.Value

// conversionTo returns nil if the column is not its owner's, or if the values need or have no conversion.
func conversionTo(target, source *column.Field) conversion {
	integer := source.Kind == column.Int || source.Kind == column.Long
	switch from, to := source.Kind, target.Kind; {
	case !target.Owned:
	case from == column.TimestampTZ && to == column.Timestamp, from == column.String && to == column.Binary:
		return func(v column.Value) column.Value { return v }
	case from == column.String:
		return textConversion(to)
	case from == column.Date && to == column.Timestamp:
		return midnight
	case integer && to == column.String:
		return func(v column.Value) column.Value { return column.TextValue(strconv.FormatInt(v.Int, 10)) }
	case integer && (to == column.Float || to == column.Double):
		return func(v column.Value) column.Value { return exactFloat(v.Int, to) }
	case to == column.Decimal && (integer || from == column.Float || from == column.Double || from == to && source.Scale != target.Scale):
		return decimalConversion(target, source)
	}
	return nil
}

func textConversion(to column.Kind) conversion {
	switch to {
	case column.UUID:
		return func(v column.Value) column.Value {
			id, err := uuid.ParseBytes(v.Bytes)
			return column.Value{Valid: err == nil, Bytes: id[:]}
		}
	case column.Date, column.Time, column.Timestamp, column.TimestampTZ:
		return func(v column.Value) column.Value { return column.ParseTime(to, string(v.Bytes)) }
	}
	return nil
}

func midnight(date column.Value) column.Value {
	micros := date.Date().UnixMicro()
	return column.Value{Valid: time.UnixMicro(micros).Equal(date.Date()), Int: micros}
}

func exactFloat(n int64, kind column.Kind) column.Value {
	f := float64(n)
	if f >= math.MaxInt64 || int64(f) != n || kind == column.Float && float64(float32(f)) != f {
		return column.Value{}
	}
	return column.FloatValue(f)
}

func decimalConversion(target, source *column.Field) conversion {
	power := func(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
	factor, limit := new(big.Rat).SetFrac(power(target.Scale), power(source.Scale)), power(target.Precision)
	return func(v column.Value) column.Value {
		n, finite := unscaledNumber(v, source.Kind)
		if !finite || !n.Mul(n, factor).IsInt() || n.Num().CmpAbs(limit) >= 0 {
			return column.Value{}
		}
		return column.BigValue(n.Num())
	}
}

// unscaledNumber takes a floating-point number as it is printed, so 0.1 has one decimal place.
func unscaledNumber(v column.Value, kind column.Kind) (_ *big.Rat, finite bool) {
	switch kind {
	case column.Decimal:
		return new(big.Rat).SetInt(v.Big()), true
	case column.Float:
		return new(big.Rat).SetString(strconv.FormatFloat(v.Float(), 'e', -1, 32))
	case column.Double:
		return new(big.Rat).SetString(strconv.FormatFloat(v.Float(), 'e', -1, 64))
	}
	return big.NewRat(v.Int, 1), true
}
