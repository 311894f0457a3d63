package format

import (
	"encoding/json"
	"maps"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"
)

func (s *jsonSchema) Validate(payload []byte) error {
	value, err := parseJSON(payload)
	if err != nil {
		return err
	}
	return s.validateTree(value, payload)
}

func (s *jsonSchema) validateTree(value any, payload []byte) error {
	b := budgetFor(payload)
	switch m := (validator{budget: &b}).check(s.root, value, nil); {
	case b.exhausted():
		return errTooComplex
	case m != nil:
		return m
	}
	return nil
}

// mismatch is the first rule that a value breaks.
type mismatch struct {
	rule  *rule
	what  string
	steps []any // the names and indexes that lead to the value, the last first
}

func (m *mismatch) Error() string { return shorten("the value " + m.what + " (" + m.rule.path + ")") }

// evaluated collects the properties, or the indexes of the items, that a rule has
// looked at. It is nil where no unevaluated* keyword needs it.
type evaluated map[string]bool

func (e evaluated) add(name string) {
	if e != nil {
		e[name] = true
	}
}

// validator checks values. Its results mean nothing once the budget is exhausted.
// The keyword format is an annotation and is not checked.
type validator struct {
	*budget
	// scope has the anchors of the resources that were entered, the outermost first.
	scope []map[string]*rule
	// applied, if set, collects the rules with properties that each object has met.
	applied map[*object][]*rule
}

// target resolves a dynamic reference. If its static target is a dynamic anchor, the
// outermost anchor of that name takes its place.
func (v validator) target(reference *rule) *rule {
	name, static := *reference.dynamic, reference.parts[0]
	for _, anchors := range v.scope {
		if v.spend(1+len(name)/64) && anchors[name] != nil && static.anchors[name] == static {
			return anchors[name]
		}
	}
	return static
}

// check returns nil if the value fits the rule, or if the rule is nil.
func (v validator) check(r *rule, value any, seen evaluated) *mismatch {
	if r == nil {
		return nil
	}
	if !v.enter() {
		return &mismatch{rule: r, what: "is too complex"}
	}
	defer v.leave()
	switch r.op {
	case opPlain:
		return v.plain(r, value, seen)
	case opAll:
		return v.all(r, value, seen)
	case opAny, opOne:
		fitting := 0
		for _, part := range r.parts {
			if v.fits(part, value, seen) {
				fitting++
			}
		}
		if fitting == 0 || fitting > 1 && r.op == opOne {
			return &mismatch{rule: r, what: "fits " + strconv.Itoa(fitting) + " of the alternatives"}
		}
	case opNot:
		if v.fits(r.parts[0], value, nil) {
			return &mismatch{rule: r, what: "is excluded"}
		}
	case opIf:
		if v.fits(r.parts[0], value, seen) {
			return v.check(r.parts[1], value, seen)
		}
		return v.check(r.parts[2], value, seen)
	case opDependent:
		if o, ok := value.(*object); ok && v.spend(len(r.property)/64) && o.has(r.property) {
			return v.check(r.parts[0], value, seen)
		}
	}
	return nil
}

// fits tries a rule. What a failed rule has evaluated does not count.
func (v validator) fits(r *rule, value any, seen evaluated) bool {
	var own evaluated
	if seen != nil {
		own = evaluated{}
	}
	if v.exhausted() || v.check(r, value, own) != nil {
		return false
	}
	maps.Copy(seen, own)
	return v.spend(len(own))
}

func (v validator) all(r *rule, value any, seen evaluated) *mismatch {
	if r.dynamic != nil {
		return v.check(v.target(r), value, seen)
	}
	if r.anchors != nil && v.spend(len(v.scope)/16) {
		v.scope = append(v.scope, r.anchors)
	}
	o, isObject := value.(*object)
	items, isArray := value.([]any)
	closed := isObject && r.unevaluatedProperties != nil || isArray && r.unevaluatedItems != nil
	own := seen
	if closed {
		own = evaluated{}
	}
	for _, part := range r.parts {
		if m := v.check(part, value, own); m != nil {
			return m
		}
	}
	if !closed {
		return nil
	}
	for i, name := range (place{value: value}).children() {
		var m *mismatch
		seen.add(name)
		switch {
		case v.spend(1+len(name)/64) && own[name]:
		case isObject:
			m = v.check(r.unevaluatedProperties, o.values[name], nil)
		default:
			m = v.check(r.unevaluatedItems, items[i], nil)
		}
		if m != nil {
			return m
		}
	}
	return nil
}

func (v validator) plain(r *rule, value any, seen evaluated) *mismatch {
	if r.types == 0 {
		return &mismatch{rule: r, what: "is not allowed"}
	}
	if r.enum != nil && !r.enum.has(v.identity(value)) {
		return &mismatch{rule: r, what: "is none of the allowed values"}
	}
	if r.types&typesOf(value) == 0 {
		return &mismatch{rule: r, what: "must be " + r.types.String()}
	}
	switch value := value.(type) {
	case json.Number:
		return v.number(r, value)
	case string:
		if !v.spend(len(value)/16) || !r.length.has(utf8.RuneCountInString(value)) {
			return &mismatch{rule: r, what: "is too short or too long"}
		}
		if r.pattern != nil && r.pattern.compiled != nil && !v.matches(r.pattern, value) {
			return &mismatch{rule: r, what: "does not match the pattern"}
		}
	case []any:
		return v.array(r, value, seen)
	case *object:
		return v.object(r, value, seen)
	}
	return nil
}

func typesOf(value any) typeSet {
	switch value.(type) {
	case bool:
		return typeBoolean
	case json.Number:
		return typeNumber
	case string:
		return typeString
	case []any:
		return typeArray
	case *object:
		return typeObject
	}
	return typeNull
}

// identity is the same text for equal values.
func (v validator) identity(value any) string {
	text := jsonText(value, byValue)
	v.spend(len(text) / 4)
	return text
}

// matches charges a part of the pattern's worst case, which few strings reach.
func (v validator) matches(r *regex, text string) bool {
	return r.compiled != nil && v.spend(1+int(r.compiled.Cost(text)/64)) && r.compiled.Match(text)
}

func (v validator) number(r *rule, text json.Number) *mismatch {
	v.spend(len(text))
	if r.minimum.limit == nil && r.maximum.limit == nil && r.multipleOf == nil && (r.types&typeFraction != 0 || !strings.ContainsAny(string(text), ".eE")) {
		return nil
	}
	switch n := exactNumber(text); {
	case isNonFinite(text):
		return &mismatch{rule: r, what: "is " + string(text)}
	case n == nil || !v.spend(bytesOf(n, r.minimum.limit, r.maximum.limit, r.multipleOf)/4):
		return &mismatch{rule: r, what: "has too many digits"}
	case r.types&typeFraction == 0 && !n.IsInt():
		return &mismatch{rule: r, what: "must be " + r.types.String()}
	case !r.minimum.covers(bound{limit: n}, lower):
		return &mismatch{rule: r, what: "is too small"}
	case !r.maximum.covers(bound{limit: n}, upper):
		return &mismatch{rule: r, what: "is too large"}
	case r.multipleOf != nil && !isMultiple(n, r.multipleOf):
		return &mismatch{rule: r, what: "is not a multiple of " + r.multipleOf.RatString()}
	}
	return nil
}

func bytesOf(numbers ...*big.Rat) (bytes int) {
	for _, n := range numbers {
		if n != nil {
			bytes += (n.Num().BitLen() + n.Denom().BitLen()) / 8
		}
	}
	return bytes
}

func isMultiple(n, of *big.Rat) bool { return new(big.Rat).Quo(n, of).IsInt() }

// item is the rule for the item at index i, or nil.
func (k *keywords) item(i int) *rule {
	if i < len(k.prefixItems) {
		return k.prefixItems[i]
	}
	return k.items
}

func (v validator) array(r *rule, items []any, seen evaluated) *mismatch {
	if !v.spend(len(items)) || !r.itemCount.has(len(items)) {
		return &mismatch{rule: r, what: "has too few or too many items"}
	}
	contained, distinct := 0, map[string]bool{}
	for i, item := range items {
		if m := v.check(r.item(i), item, nil); m != nil {
			m.steps = append(m.steps, i)
			return m
		}
		counts := r.contains != nil && v.fits(r.contains, item, nil)
		if counts {
			contained++
		}
		if seen != nil && (counts || r.item(i) != nil) {
			seen.add(strconv.Itoa(i))
		}
		if r.uniqueItems {
			if distinct[v.identity(item)] = true; len(distinct) <= i {
				return &mismatch{rule: r, what: "has an item twice"}
			}
		}
	}
	if r.contains != nil && !r.containsCount.has(contained) {
		return &mismatch{rule: r, what: "has too few or too many items that fit contains"}
	}
	return nil
}

// propertyRules lists the rules for the property with this name.
func (v validator) propertyRules(k *keywords, name string) []*rule {
	return v.collectRules(make([]*rule, 0, 1), k, name) // inlined, so the usual one rule is on the caller's stack
}

func (v validator) collectRules(rules []*rule, k *keywords, name string) []*rule {
	v.spend(len(name) / 64)
	if r := k.properties[name]; r != nil {
		rules = append(rules, r)
	}
	unknown := false // a pattern that is not enforced may match
	for i := 0; i < len(k.patternProperties) && v.spend(1); i++ {
		p := k.patternProperties[i]
		if unknown = unknown || p.compiled == nil; v.matches(p.regex, name) {
			rules = append(rules, p.rule)
		}
	}
	if len(rules) == 0 && !unknown && k.additionalProperties != nil {
		rules = append(rules, k.additionalProperties)
	}
	return rules
}

func (v validator) object(r *rule, o *object, seen evaluated) *mismatch {
	if v.applied != nil && len(r.properties) > 0 {
		v.applied[o] = append(v.applied[o], r)
	}
	if !v.spend(len(o.names)+len(r.required)) || !r.propertyCount.has(len(o.names)) {
		return &mismatch{rule: r, what: "has too few or too many properties"}
	}
	for _, name := range r.required {
		if !v.spend(len(name)/64) || !o.has(name) {
			return &mismatch{rule: r, what: "lacks the required property " + shorten(name)}
		}
	}
	for _, name := range o.names {
		if m := v.check(r.propertyNames, name, nil); m != nil {
			return m
		}
		for _, property := range v.propertyRules(r.keywords, name) {
			seen.add(name)
			if m := v.check(property, o.values[name], nil); m != nil {
				if m.rule == r.additionalProperties {
					m.what = "of " + shorten(name) + " " + m.what
				}
				m.steps = append(m.steps, name)
				return m
			}
		}
	}
	return nil
}
