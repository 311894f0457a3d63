package expression

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"ottla/internal/schemaregistry/format"
)

var sample = map[string]any{"offset": int64(7), "headers": map[string]any{"retries": "3"}, "value": map[string]any{
	"id": json.Number("9007199254740993"), "hash": json.Number("18446744073709551615"), "price": json.Number("1.5"), "note": nil,
	"items": []any{map[string]any{"sku": "a"}, map[string]any{"sku": "b", "n": int64(2)}},
	"long":  strings.Repeat("x", 10_000), "five": json.Number("5"), "in": json.Number("1"),
	"double": format.Double("5"), "tenth": format.Decimal("0.10"), "sum": format.Decimal("12345678901234567.89"),
	"at":    format.Logical{Typed: "1970-01-01T00:00:01.500Z", Standard: int64(1500), Instant: new(time.UnixMilli(1500))},
	"day":   format.Logical{Typed: "2024-02-29", Standard: map[string]any{"year": int64(2024)}},
	"int64": format.Logical{Typed: int64(42), Standard: "42"}, "coupon": format.Unset{Default: ""},
}}

// cases are expressions, and their value or a part of their error. o is record.value.
var cases = [][2]string{
	{`1 + 2 * 3 - -4 % 3`, "8"},
	{`[7 / 2, 7.0 / 2, -o.price, 0x1F, 2u, 1e2, .5, 010]`, "[3 3.5 -1.5 31 2 100 0.5 10]"},
	{`[o.id == 9007199254740993, o.id == 9007199254740992.0, o.hash - 1]`, "[true false 18446744073709551614]"},
	{`[1 < 1.5, 2 <= 2, 'b' > 'a', false >= true, o.price == '1.5', null == o.note]`, "[true true true false false true]"},
	{`[[1, {'a': 2}] == [1.0, {'a': 2}], {'a': null} == {'b': null}, 2 in [1] + [2], 'id' in o]`, "[true false true true]"},
	{`'\u00e4\'' + r'\d' + """a"b""" + '' // comment`, `ä'\da"b`},
	{`false ? o.none : !false ? 1 : 2`, "1"},
	{`[has(o.note), has(o.none), has(o.items[1].n)]`, "[true false true]"},
	{`[o.none || true, o.none && false, o.items.exists(i, i.n == 2), o.items.all(i, i.n == 3)]`, "[true false true false]"},
	{`[[].all(i, false), [1, 2].exists_one(i, i > 0), o.exists_one(k, k == 'id')]`, "[true false true]"},
	{`o.items.filter(i, has(i.n)).map(i, i.sku) + [1, 2].map(record, record > 1, record * 2)`, "[b 4]"},
	{`[1, 2].map(x, [10].map(y, x + y) + [5].map(x, x) + [x])`, "[[11 5 1] [12 5 2]]"},
	{`[size('äb'), o.items.size(), int('-3'), int(-1.9), double('2.5'), string(1) + 'x']`, "[2 2 -3 -1 2.5 1x]"},
	{`['abc'.contains('b'), 'abc'.startsWith('b'), 'abc'.endsWith('c'), 'abc'.matches('b'), matches('abc', '^b')]`, "[true false true true false]"},
	{`[' ÄZ'.trim().lowerAscii(), 'a{'.upperAscii(), 'äb'.indexOf('b'), 'äbc'.substring(1), 'a-b'.replace('-', ':').split(':')]`, "[Äz A{ 1 bc [a b]]"},
	{`string(base64.decode('aGk='))`, "hi"},
	{`[base64.decode('aGk').contains('h'), contains('ab', 'b'), '4'.int(), has(o['id']), o.in, 'value' in record]`, "[true true 4 true 1 true]"},
	{`[record['offset'] / 2, record.offset * 1.5, record.offset == 7.0, record.offset in [7.0], true ? 1 : 0.5]`, "[3 10.5 true true 1]"},
	{`[record.headers['retries'] != null, int(record.headers.retries) == 3, has(record.headers['x-y']), has(record.key)]`, "[true true false false]"},
	{`[o.five / 2, (o.five + 2) / 2, int(o.five) / 2, o.five % 2, o.id % 10, o.id / 3, o.double / 2, o.double % 2]`, "[2.5 3.5 2 1 3 3002399751580331 2.5 1]"},
	{`[o.items[o.in].sku, 'abc'.substring(o.in), o.five in [5], [o.five] == [5], o.items[1].map(k, k), type(o.five) == int]`, "[b bc true true [n sku] true]"},
	{`[o.hash == 18446744073709551615, o.hash == 0xFFFFFFFFFFFFFFFF, -9223372036854775808, '12345678901234567890']`, "[true true -9223372036854775808 12345678901234567890]"},
	{`[o.tenth == 0.1, o.tenth * 3 == 0.3, o.sum == 12345678901234567.89, o.sum > 12345678901234567.88, string(-o.sum + 0.01)]`, "[true true true true -12345678901234567.88]"},
	{`[o.at == 1500, o.at > '1970-01-01T00:00:01Z', o.at == '1970-01-01T01:00:01.5+01:00', o.at < timestamp(2), o.at < '1971']`, "[true true true true true]"},
	{`[int(o.at), o.at / 1000, o.at.getFullYear(), o.at.startsWith('1970'), o.at - o.at == 0, o.at - o.at < duration('1s')]`, "[1500 1 1970 true true true]"},
	{`[o.int64 == 42, o.int64 != 42, o.int64 == '42', o.int64 + 1, o.int64 > 5, {'42': 1}[o.int64], o.day.year]`, "[true false true 43 true 1 2024]"},
	{`[has(o.coupon), o.coupon == '']`, "[false true]"},
	{`o.five > 1 && record.headers['retries'] == '3' && o.items.exists(item, o.price * item.n > 2)`, "true"},

	{`o.none || false`, `error: there is no field "none"`},
	{`o.items.filter(i, i.n == 2)`, `error: there is no field "n"`},
	{`o.items[2]`, "error: out of bounds: 2"},
	{`o.hash + 1`, "error: out of range"},
	{`'a'.substring(0, 2)`, "error: out of range"},
	{`1 % 0`, "error: division by zero"},
	{`'a' < 1`, "error: < is not defined"},
	{`o.items && true`, "error: neither true nor false"},

	{`record.offset = 1`, "error: character 15 of the expression: = is not an operator"},
	{`[1].all(x, true) && x`, "error: no variable or function x"},
	{`record.headers.retries == 3`, "error: == is not defined for string and int"},
	{`record.partition in ['1']`, "error: in is not defined for int and string"},
	{`!has(record.vaule)`, "error: record has no field vaule; did you mean value?"},
	{`value.id == 1`, "error: did you mean record.value?"},
	{`o.id >`, "error: ends too early"},
	{`o.long > 1`, "error: > is not defined for string and int"},
	{`ottla.Record{}`, "error: cannot build a message"},
	{strings.Repeat("[", 1000) + strings.Repeat("]", 1000), "error: recursion"},
	{`size(` + strings.Repeat("[", 90) + strings.Repeat("]", 90) + `)`, "1"},
	{`[1]` + strings.Repeat(`.map(k, {k: k})`, 60), "error: key is not defined for map"},
	{`[o.sum]` + strings.Repeat(`.map(n, n * n)`, 60), "error: out of range"},
	{`size(1, 2)`, "error: no matching overload for 'size'"},
	{`has(record)`, "error: has needs a field"},
	{`'a`, "error: Syntax error"},
	{`'\d'`, "error: not an escape"},
	{`'a'.matches(o.long)`, "error: in quotes"},
	{`'a'.matches('a)(b')`, "error: unexpected )"},
	{strings.Repeat("(", maxBytes+1), "error: at most"},

	{`o.long.replace('', o.long) == '' || true`, "error: too many steps"},
	{`(o.long + o.long).matches('x{500}y')`, "error: too many steps"},
	{`o.long.split('').exists(c, [o.none` + strings.Repeat(",1", 500) + `] == [])`, "error: too many steps"},
	{`[o.long.split('')].all(l, l.all(a, l.filter(b, false) == []))`, "error: too many steps"},
	{`(o.long + o.long).indexOf(o.long + 'y')`, "error: too many steps"},
	{`size(o.long.split('').map(c, c))`, "10000"},
	{`['x']` + strings.Repeat(`.map(s, s + s)`, 60), "error: too many steps"},
	{`[[1]]` + strings.Repeat(`.map(l, l + l)`, 60), "error: too many steps"},
	{`[1]` + strings.Repeat(`.map(l, [l, l])`, 60) + `.all(l, l == l)`, "error: too many steps"},
	{strings.Repeat(`[1, 2].all(x, `, 60) + "true" + strings.Repeat(")", 60), "error: too many steps"},
}

func evaluate(ctx context.Context, expression string) (ref.Val, error) {
	program, _, err := compile(regexp.MustCompile(`\bo\b`).ReplaceAllString(expression, "record.value"))
	if err != nil {
		return nil, err
	}
	return program.eval(ctx, sample)
}

func show(value ref.Val) string {
	list, ok := value.(traits.Lister)
	if !ok {
		return fmt.Sprint(plain(formsOf(value)[0]))
	}
	var all []string
	for i := range types.Int(items(list)) {
		all = append(all, show(list.Get(i)))
	}
	return fmt.Sprint(all)
}

func TestCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := evaluate(ctx, `o.long.split('').all(c, c == 'x')`); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestExpressions(t *testing.T) {
	for _, c := range cases {
		value, err := evaluate(t.Context(), c[0])
		want, fails := strings.CutPrefix(c[1], "error: ")
		if fails && !strings.Contains(fmt.Sprint(err), want) || !fails && show(value) != want {
			t.Errorf("%.200s: %v, %v; want %s", c[0], show(value), err, c[1])
		}
	}
}

// FuzzExpressions looks for panics and for work without an end.
func FuzzExpressions(f *testing.F) {
	for _, c := range cases {
		if len(c[0]) < 200 {
			f.Add(c[0])
		}
	}
	f.Fuzz(func(t *testing.T, expression string) { evaluate(t.Context(), expression) })
}
