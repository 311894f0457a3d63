package expression

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"

	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// kind says how a number calculates. A result has the later kind of its operands.
type kind int

const (
	noNumber kind = iota
	integer       // int and uint: 7 / 2 is 3
	// jsonInteger may be a double that was written without a fraction: 7 / 2 is 3.5.
	jsonInteger
	double
	decimal // exact
)

// maxBits limits a decimal, whose digits can double with each operation.
const maxBits = 8 << 10

// number is a number that CEL has no type for.
type number struct {
	ref.Val // the nearest int, uint or double
	kind    kind
	exact   *big.Rat // nil if Val is exact
}

func numberOf(value ref.Val) number {
	switch v := value.(type) {
	case *number:
		return *v
	case types.Int, types.Uint:
		return number{Val: v, kind: integer}
	case types.Double:
		return number{Val: v, kind: double}
	}
	return number{}
}

// plain is a value as the functions of cel-go take it.
func plain(value ref.Val) ref.Val {
	if n, ok := value.(*number); ok {
		return n.Val
	}
	return value
}

// parseInteger returns nil for what is no integer of 64 bits.
func parseInteger(text string) ref.Val {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return types.Int(n)
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return types.Uint(n)
	}
	return nil
}

func parseDouble(text string) types.Double {
	f, _ := strconv.ParseFloat(text, 64) // infinite if it is out of range
	return types.Double(f)
}

// parseExact keeps all digits of a number within the range of a double.
func parseExact(text string, k kind) ref.Val {
	n := &number{Val: parseDouble(text), kind: k}
	if f := n.float(); f != 0 && !math.IsInf(f, 0) && len(text) < maxBits/8 {
		n.exact, _ = new(big.Rat).SetString(text)
	}
	return n
}

func (n number) float() float64 {
	f, _ := n.ConvertToType(types.DoubleType).(types.Double)
	return float64(f)
}

// rat is nil for NaN and infinity. A double counts as its shortest digits, so that 9.99
// equals that decimal.
func (n number) rat() *big.Rat {
	if n.exact != nil {
		return n.exact
	}
	switch v := n.Val.(type) {
	case types.Int:
		return new(big.Rat).SetInt64(int64(v))
	case types.Uint:
		return new(big.Rat).SetUint64(uint64(v))
	}
	r, _ := new(big.Rat).SetString(strconv.FormatFloat(n.float(), 'g', -1, 64))
	return r
}

func (n number) compare(other number) (sign int, ok bool) {
	f, g := n.float(), other.float()
	if f == g && (n.kind != double || other.kind != double) { // rounding may have made them equal
		if x, y := n.rat(), other.rat(); x != nil && y != nil {
			return x.Cmp(y), true
		}
	}
	return cmp.Compare(f, g), !math.IsNaN(f) && !math.IsNaN(g)
}

// calculate has the operators and conversions of numbers. It returns nil for other calls.
func calculate(function string, args []ref.Val) ref.Val {
	toInteger := function == overloads.TypeConvertInt || function == overloads.TypeConvertUint
	if text, ok := args[0].(types.String); ok && (toInteger || function == numberFunction) {
		if n := parseInteger(string(text)); n != nil || toInteger {
			return n
		}
		return parseExact(string(text), double)
	}
	switch n := numberOf(args[0]); {
	case n.kind == noNumber:
	case slices.Contains(arithmetics, function):
		return arithmetic(function, n, numberOf(args[1]))
	case function == operators.Negate && n.rat() != nil:
		return result(new(big.Rat).Neg(n.rat()), n.kind)
	case toInteger && n.rat() != nil:
		return result(n.rat(), integer)
	case function == overloads.TypeConvertString && n.exact != nil:
		if digits, ends := n.exact.FloatPrec(); ends {
			return types.String(n.exact.FloatString(digits))
		}
	}
	return nil
}

func arithmetic(operator string, a, b number) ref.Val {
	k := max(a.kind, b.kind)
	switch {
	case b.kind == noNumber:
		return nil
	case k == double:
		return doubleArithmetic(operator, a.float(), b.float())
	}
	switch x, y, z := a.rat(), b.rat(), new(big.Rat); {
	case x == nil || y == nil:
		return doubleArithmetic(operator, a.float(), b.float())
	case operator == operators.Add:
		return result(z.Add(x, y), k)
	case operator == operators.Subtract:
		return result(z.Sub(x, y), k)
	case operator == operators.Multiply:
		return result(z.Mul(x, y), k)
	case y.Sign() == 0:
		return types.NewErr("division by zero")
	case operator == operators.Divide:
		return result(z.Quo(x, y), k)
	default:
		z.SetInt(truncate(z.Quo(x, y)))
		return result(z.Sub(x, z.Mul(z, y)), k)
	}
}

func doubleArithmetic(operator string, x, y float64) ref.Val {
	switch operator {
	case operators.Add:
		return types.Double(x + y)
	case operators.Subtract:
		return types.Double(x - y)
	case operators.Multiply:
		return types.Double(x * y)
	case operators.Divide:
		return types.Double(x / y)
	}
	return types.Double(math.Mod(x, y))
}

func truncate(r *big.Rat) *big.Int { return new(big.Int).Quo(r.Num(), r.Denom()) }

// result makes a number of a kind from an exact value.
func result(r *big.Rat, k kind) ref.Val {
	if k == jsonInteger && !r.IsInt() {
		k = double
	}
	switch whole := truncate(r); {
	case r.Num().BitLen()+r.Denom().BitLen() > maxBits:
	case k >= double:
		nearest, _ := r.Float64()
		return &number{types.Double(nearest), k, r}
	case whole.IsInt64():
		return &number{Val: types.Int(whole.Int64()), kind: k}
	case whole.IsUint64():
		return &number{Val: types.Uint(whole.Uint64()), kind: k}
	}
	return types.NewErr("a number is out of range")
}
