package format

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp/syntax"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// exampleAttempts is the number of values that are tried for one place in a JSON document.
const exampleAttempts = 12

func (s *jsonSchema) example(e *exampleBuilder) (any, bool) { return e.json([]*rule{s.root}, 0) }

// json makes values from the keywords of the rules until the validator accepts one. Each
// attempt takes other alternatives. Values of another variant differ, if they can.
func (e *exampleBuilder) json(rules []*rule, variant int) (any, bool) {
	fits := func(value any) bool {
		return e.spend(len(jsonText(value, asWritten))/16) &&
			!slices.ContainsFunc(rules, func(r *rule) bool { return !validator{budget: &e.budget}.fits(r, value, nil) })
	}
	for attempt := 0; attempt < exampleAttempts && e.spend(1); attempt++ {
		d := jsonDraft{exampleBuilder: e, variant: variant + attempt/2, choice: attempt / 2, bare: attempt%2 == 1, types: allTypes, seen: map[*rule]bool{}}
		d.gather(rules...)
		for i := range d.given {
			if value := d.given[(i+variant)%len(d.given)]; !e.exhausted() && fits(value) {
				return value, true
			}
		}
		for _, t := range []typeSet{typeObject, typeArray, typeString, typeNumber, typeBoolean, typeNull} {
			if d.types&t == 0 {
				continue
			}
			if value, ok := d.build(t); ok && fits(value) {
				return value, true
			}
		}
	}
	return nil, false
}

// jsonDraft is one attempt at a value.
type jsonDraft struct {
	*exampleBuilder
	variant int
	choice  int  // its digits select the alternatives
	bare    bool // without optional parts
	seen    map[*rule]bool
	plain   []*keywords
	types   typeSet
	given   []any // the schema's own examples, defaults and constants
	format  string
}

func (d *jsonDraft) gather(rules ...*rule) {
	for _, r := range rules {
		if r == nil || d.seen[r] || !d.spend(1) {
			continue
		}
		if d.seen[r] = true; r.source != nil {
			d.annotate(r.source)
		}
		switch n := len(r.parts); {
		case r.op == opPlain:
			d.plain, d.types = append(d.plain, r.keywords), d.types&r.types
		case r.op == opAll, r.op == opDependent && !d.bare:
			d.gather(r.parts...)
		case (r.op == opAny || r.op == opOne) && n > 0:
			d.gather(r.parts[d.choose(n)])
		case r.op == opIf:
			d.gather([][]*rule{r.parts[:2], r.parts[2:]}[d.choose(2)]...)
		}
	}
}

func (d *jsonDraft) choose(n int) (i int) {
	i, d.choice = d.choice%n, d.choice/n
	return i
}

func (d *jsonDraft) annotate(source *object) {
	d.format = cmp.Or(d.format, source.text("format"))
	d.given = append(d.given, source.list("examples")...)
	for _, keyword := range []string{"const", "default"} {
		if source.has(keyword) {
			d.given = append(d.given, source.values[keyword])
		}
	}
	d.given = append(d.given, source.list("enum")...)
	d.spend(len(d.given) / 16)
}

func (d *jsonDraft) build(t typeSet) (any, bool) {
	d.values++
	switch t {
	case typeObject:
		return d.within(fmt.Sprint(d.plain), d.object) // the addresses of the keywords stand for the type
	case typeArray:
		return d.within(fmt.Sprint(d.plain), d.array)
	case typeString:
		return d.text(), true
	case typeNumber:
		return d.number(), true
	case typeBoolean:
		return d.variant%2 == 1, true
	}
	return nil, true
}

func (d *jsonDraft) object() (any, bool) {
	var names []string
	o, required, least := newObject(), map[string]bool{}, 0
	for _, k := range d.plain {
		names, least = append(append(names, k.names...), k.required...), max(least, k.propertyCount.least)
		for _, name := range k.required {
			required[name] = true
		}
	}
	for i := 0; (i < len(names) || len(o.names) < least && i < len(names)+least) && d.spend(1+len(d.plain)); i++ {
		name := fmt.Sprint("key", i)
		if i < len(names) {
			name = names[i]
		}
		if o.has(name) || !required[name] && len(o.names) >= least && (d.bare || !d.wantsOptional()) {
			continue
		}
		var rules []*rule
		for _, k := range d.plain {
			rules = append(rules, validator{budget: &d.budget}.propertyRules(k, name)...)
		}
		if value, ok := d.json(rules, d.variant); ok {
			o.set(name, value)
		} else if required[name] {
			return nil, false
		}
	}
	return o, true
}

func (d *jsonDraft) array() (any, bool) {
	items, count := []any{}, 0
	for _, k := range d.plain {
		if count = max(count, k.itemCount.least); k.contains != nil {
			count = max(count, k.containsCount.least)
		}
		if !d.bare && d.wantsOptional() {
			count = max(count, 1, len(k.prefixItems))
		}
	}
	for i := range count {
		var rules []*rule
		for _, k := range d.plain {
			if rules = append(rules, k.item(i)); i < k.containsCount.least {
				rules = append(rules, k.contains)
			}
		}
		item, ok := d.json(rules, d.variant+i)
		if !ok {
			break
		}
		items = append(items, item)
	}
	return items, true
}

// number returns a multiple of the step near 0 or near a bound, or else the middle of the range.
func (d *jsonDraft) number() json.Number {
	var low, high bound
	step := big.NewRat(1, 1)
	for _, k := range d.plain {
		if step = cmp.Or(k.multipleOf, step); low.covers(k.minimum, lower) {
			low = k.minimum
		}
		if high.covers(k.maximum, upper) {
			high = k.maximum
		}
	}
	for _, near := range []*big.Rat{new(big.Rat), low.limit, high.limit} {
		if near == nil || step.Sign() == 0 {
			continue
		}
		steps := new(big.Rat).Quo(near, step)
		whole := new(big.Int).Div(steps.Num(), steps.Denom())
		for _, direction := range [][2]int64{{0, 1}, {1, 1}, {0, -1}, {-1, -1}} {
			at := func(variant int) *big.Rat {
				n := new(big.Rat).SetInt(new(big.Int).Add(whole, big.NewInt(direction[0]+direction[1]*int64(variant))))
				return n.Mul(n, step)
			}
			outside := func(n *big.Rat) bool {
				return !low.covers(bound{limit: n}, lower) || !high.covers(bound{limit: n}, upper)
			}
			if !outside(at(0)) && !outside(at(d.variant)) {
				return decimalOf(at(d.variant))
			}
		}
	}
	if low.limit == nil || high.limit == nil {
		return "0"
	}
	sum := new(big.Rat).Add(low.limit, high.limit)
	return decimalOf(sum.Quo(sum, big.NewRat(2, 1)))
}

func decimalOf(n *big.Rat) json.Number {
	digits, _ := n.FloatPrec()
	return json.Number(n.FloatString(digits))
}

func (d *jsonDraft) text() string {
	length, pattern := span{0, maxExampleBytes}, ""
	for _, k := range d.plain {
		if length = (span{max(length.least, k.length.least), min(length.most, k.length.most)}); k.pattern != nil {
			pattern = k.pattern.text
		}
	}
	if !d.spend(length.least + len(pattern)) {
		return ""
	}
	text := map[string]string{
		"date-time": d.now.Format(time.RFC3339), "date": d.now.Format(time.DateOnly), "time": d.now.Format("15:04:05Z"), "duration": "PT1S",
		"email": "user@example.com", "hostname": "example.com", "uri": "https://example.com/", "ipv4": "192.0.2.1", "ipv6": "2001:db8::1", "uuid": exampleUUID,
	}[d.format]
	if re, err := syntax.Parse(pattern, syntax.Perl); err == nil && pattern != "" && (text == "" || d.bare) {
		missing := length.least - utf8.RuneCountInString(d.matching(re, new(0)))
		text = d.matching(re, &missing)
	} else if text == "" || d.bare {
		text = strings.TrimPrefix(fmt.Sprint(d.variant, exampleText), "0")
		text = text[:min(len(text), length.most)]
	}
	return text + strings.Repeat("x", max(0, length.least-utf8.RuneCountInString(text)))
}

// matching returns a short text that matches re. Repetitions add the missing characters.
func (d *jsonDraft) matching(re *syntax.Regexp, missing *int) string {
	var text strings.Builder
	switch op := re.Op; {
	case !d.spend(1 + len(re.Rune)):
	case op == syntax.OpLiteral:
		return string(re.Rune)
	case op == syntax.OpAnyChar, op == syntax.OpAnyCharNotNL:
		return "x"
	case op == syntax.OpCharClass && len(re.Rune) > 0:
		return string(memberOf(re.Rune, d.variant))
	case op == syntax.OpAlternate:
		return d.matching(re.Sub[d.variant%len(re.Sub)], missing)
	case op == syntax.OpConcat, op == syntax.OpCapture:
		for _, sub := range re.Sub {
			text.WriteString(d.matching(sub, missing))
		}
	case len(re.Sub) == 1:
		count := map[syntax.Op]span{syntax.OpStar: {0, -1}, syntax.OpPlus: {1, -1}, syntax.OpQuest: {0, 1}, syntax.OpRepeat: {re.Min, re.Max}}[op]
		for i := 0; i != count.most && (i < count.least || *missing > 0) && !d.exhausted(); i++ {
			part := d.matching(re.Sub[0], new(0))
			text.WriteString(part)
			if i >= count.least {
				*missing -= max(1, utf8.RuneCountInString(part))
			}
		}
	}
	return text.String()
}

// memberOf prefers a letter or digit among the ranges of a character class.
func memberOf(ranges []rune, variant int) rune {
	for _, c := range []rune{'a', 'A', '0'} {
		for r := range slices.Chunk(ranges, 2) {
			if r[0] <= c && c <= r[1] {
				return min(c+rune(variant%10), r[1])
			}
		}
	}
	return ranges[0]
}
