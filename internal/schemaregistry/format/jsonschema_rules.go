package format

import (
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strings"

	"ottla/internal/pattern"
)

// rule is a condition on a JSON value. A subschema becomes an allOf of its plain
// keywords, its references and each of its combinations.
type rule struct {
	op         operator
	path       string
	parts      []*rule // the operands
	*keywords          // of opPlain
	property   string  // of opDependent
	hasDefault bool
	scalars    typeSet // the result of scalarsThatFit
	source     *object // of a whole subschema, for its annotations
	// Of opAll: the rules for what no part has evaluated; nil if there are none.
	unevaluatedProperties, unevaluatedItems *rule
	// Of opAll: the dynamic anchors of the rule's resource, and the anchor that a dynamic
	// reference names. Its one part is the static target, which comparisons use.
	anchors map[string]*rule
	dynamic *string
}

type operator int

const (
	opPlain     operator = iota
	opAll                // every part holds
	opAny                // at least one
	opOne                // exactly one
	opNot                // the part does not hold
	opIf                 // the parts are if, then and else
	opDependent          // the part holds if the object has the property
)

// keywords are the conditions that combine no subschemas on the same value. A nil
// rule or number is an absent keyword.
type keywords struct {
	types typeSet
	enum  *object // the allowed values by their text in the style byValue

	minimum, maximum bound
	multipleOf       *big.Rat

	length  span
	pattern *regex

	itemCount, containsCount span
	prefixItems              []*rule
	items, contains          *rule
	uniqueItems              bool

	propertyCount        span
	names, required      []string // names are the keys of properties in order
	properties           map[string]*rule
	patternProperties    []patternRule
	additionalProperties *rule
	propertyNames        *rule

	inOrder    []*rule // the rules of names
	tokenTypes typeSet // the result of typesForTokens
}

// span is a range of counts, both ends included.
type span struct{ least, most int }

func (s span) has(n int) bool { return s.least <= n && n <= s.most }

// bound is one end of a range of numbers.
type bound struct {
	limit     *big.Rat
	exclusive bool
}

// The ends of a range: the sign of value − limit inside it.
const (
	lower = 1
	upper = -1
)

// covers reports whether b allows all that other allows at the same end.
func (b bound) covers(other bound, end int) bool {
	if b.limit == nil || other.limit == nil {
		return b.limit == nil
	}
	sign := other.limit.Cmp(b.limit)
	return sign == end || sign == 0 && (other.exclusive || !b.exclusive)
}

// regex is a pattern. compiled is nil if RE2 cannot express it, as with a
// lookahead. Such a pattern is compared by its text and not enforced.
type regex struct {
	text     string
	compiled *pattern.Pattern
}

type patternRule struct {
	*regex
	rule *rule
}

// typeSet has one bit for each entry of typeNames.
type typeSet uint8

const (
	typeNull typeSet = 1 << iota
	typeBoolean
	typeInteger
	typeFraction // a number that is not an integer
	typeString
	typeArray
	typeObject

	typeNumber = typeInteger | typeFraction
	allTypes   = typeObject<<1 - 1
)

var typeNames = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

func (t typeSet) String() string {
	var names []string
	for i, name := range typeNames {
		if t&(1<<i) != 0 && (name != "integer" || t&typeFraction == 0) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// anything is the schema true.
var anything = plainRule("#", allTypes)

func plainRule(path string, types typeSet) *rule {
	all := span{0, math.MaxInt32}
	return &rule{path: path, keywords: &keywords{types: types, length: all, itemCount: all, propertyCount: all, tokenTypes: allTypes}}
}

func (c *jsonCompiler) rule(at place) *rule {
	o, ok := at.value.(*object)
	switch {
	case c.err != nil || at.value == true:
		return anything
	case at.value == false:
		return plainRule(at.path, 0)
	case !ok:
		c.fail(at, "a schema must be an object or a boolean")
		return anything
	case c.rules[o] != nil:
		return c.rules[o]
	case !c.spend(20) || !c.enter():
		c.fail(at, "%v", errTooComplex)
		return anything
	}
	defer c.leave()
	r := &rule{op: opAll, path: at.path, hasDefault: o.has("default"), source: o}
	c.rules[o] = r
	s := subschema{c, at, o}
	r.anchors = c.anchors(at)
	for _, keyword := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
		if ref, ok := member[string](s, keyword, "a string"); ok {
			target := c.follow(at, ref)
			if _, anchor, _ := strings.Cut(ref, "#"); keyword != "$ref" {
				target = &rule{op: opAll, path: at.path, parts: []*rule{target}, dynamic: &anchor}
			}
			r.parts = append(r.parts, target)
		}
	}
	if o.has("$ref") && at.draft <= 7 { // these drafts ignore its siblings
		return r
	}
	r.parts = slices.Concat(s.plain(), r.parts, s.list("allOf"), s.combinations(), s.dependencies())
	if at.draft >= 2019 {
		r.unevaluatedProperties, r.unevaluatedItems = s.optional("unevaluatedProperties"), s.optional("unevaluatedItems")
	}
	r.scalars = r.scalarsThatFit()
	return r
}

// subschema reads the keywords of one schema object.
type subschema struct {
	c  *jsonCompiler
	at place
	o  *object
}

// member returns a keyword, which must be absent or a T.
func member[T any](s subschema, keyword, want string) (T, bool) {
	v, ok := s.o.values[keyword].(T)
	if !ok && s.o.has(keyword) {
		s.c.fail(s.at, "%s must be %s", keyword, want)
	}
	return v, ok
}

func (s subschema) optional(keyword string) *rule {
	if !s.o.has(keyword) {
		return nil
	}
	return s.c.rule(s.at.child(keyword))
}

func (s subschema) list(keyword string) (rules []*rule) {
	if _, ok := member[[]any](s, keyword, "an array"); ok {
		at := s.at.child(keyword)
		for _, index := range at.children() {
			rules = append(rules, s.c.rule(at.child(index)))
		}
	}
	return rules
}

// each visits the members of a keyword that is an object.
func (s subschema) each(keyword string, visit func(name string, at place)) {
	if o, ok := member[*object](s, keyword, "an object"); ok {
		at := s.at.child(keyword)
		for _, name := range o.names {
			visit(name, at.child(name))
		}
	}
}

func (s subschema) texts(keyword string) []string {
	all, _ := member[[]any](s, keyword, "an array of strings")
	texts := s.o.texts(keyword)
	if len(texts) != len(all) {
		s.c.fail(s.at, "%s must be an array of strings", keyword)
	}
	return texts
}

func (s subschema) number(keyword string) *big.Rat {
	text, ok := member[json.Number](s, keyword, "a number")
	if !ok {
		return nil
	}
	n := exactNumber(text)
	if n == nil {
		s.c.fail(s.at, "%s has too many digits", keyword)
	}
	return n
}

func (s subschema) count(keyword string, absent int) int {
	n := s.number(keyword)
	if n == nil {
		return absent
	}
	if !n.IsInt() || n.Sign() < 0 {
		s.c.fail(s.at, "%s must be an integer from 0", keyword)
	}
	f, _ := n.Float64()
	return int(min(f, math.MaxInt32))
}

func (s subschema) span(least, most string) span {
	return span{s.count(least, 0), s.count(most, math.MaxInt32)}
}

func (s subschema) bound(inclusive, exclusive string, end int) bound {
	b := bound{limit: s.number(inclusive)}
	if flag, ok := s.o.values[exclusive].(bool); ok { // draft 4
		b.exclusive = flag
	} else if strict := (bound{s.number(exclusive), true}); b.covers(strict, end) {
		b = strict
	}
	return b
}

func (s subschema) types() (types typeSet) {
	if !s.o.has("type") {
		return allTypes
	}
	names := []string{s.o.text("type")}
	if names[0] == "" {
		names = s.texts("type")
	}
	for _, name := range names {
		switch i := slices.Index(typeNames, name); {
		case i < 0:
			s.c.fail(s.at, "%q is not a type", name)
		case name == "number":
			types |= typeNumber
		default:
			types |= 1 << i
		}
	}
	return types
}

// enum merges enum and const.
func (s subschema) enum() *object {
	values, limited := member[[]any](s, "enum", "an array")
	only := ""
	if constant, ok := s.o.values["const"]; ok {
		if only = jsonText(constant, byValue); !limited {
			values = []any{constant}
		}
	} else if !limited {
		return nil
	}
	set := newObject()
	for _, v := range values {
		if text := jsonText(v, byValue); !s.c.spend(len(text) / 8) { // a $ref can point into an enum, and so on
			s.c.fail(s.at, "%v", errTooComplex)
		} else if only == "" || text == only {
			set.set(text, v)
		}
	}
	return set
}

func (s subschema) regex(text string) *regex {
	if known := s.c.patterns[text]; known != nil {
		return known
	}
	r := &regex{text: text}
	s.c.patterns[text] = r
	if s.c.err != nil || s.c.ctx.Err() != nil {
		return r
	}
	// A pattern of JSON Schema may match anywhere in the string.
	if compiled, err := pattern.Compile(`(?s:.*)(?:` + text + `)(?s:.*)`); err == nil {
		r.compiled = compiled
		if !s.c.spend(10 * int(compiled.Cost(""))) {
			s.c.fail(s.at, "the patterns are too large")
		}
	}
	return r
}

var plainKeywords = strings.Fields(`type enum const minimum maximum exclusiveMinimum exclusiveMaximum multipleOf minLength maxLength
	pattern items prefixItems minItems maxItems uniqueItems contains properties patternProperties additionalProperties
	propertyNames required minProperties maxProperties`)

// plain returns the rule of the plain keywords, if there are any.
func (s subschema) plain() []*rule {
	if !slices.ContainsFunc(plainKeywords, s.o.has) {
		return nil
	}
	k := &keywords{
		types: s.types(), enum: s.enum(), length: s.span("minLength", "maxLength"),
		minimum: s.bound("minimum", "exclusiveMinimum", lower), maximum: s.bound("maximum", "exclusiveMaximum", upper),
		multipleOf: s.number("multipleOf"),
		itemCount:  s.span("minItems", "maxItems"), contains: s.optional("contains"), containsCount: span{1, math.MaxInt32},
		propertyCount: s.span("minProperties", "maxProperties"), required: s.texts("required"), properties: map[string]*rule{},
		additionalProperties: s.optional("additionalProperties"), propertyNames: s.optional("propertyNames"),
	}
	if k.multipleOf != nil && k.multipleOf.Sign() <= 0 {
		s.c.fail(s.at, "multipleOf must be greater than 0")
	}
	if text, ok := member[string](s, "pattern", "a string"); ok {
		k.pattern = s.regex(text)
	}
	k.uniqueItems, _ = member[bool](s, "uniqueItems", "a boolean")
	if s.at.draft >= 2019 {
		k.containsCount = span{s.count("minContains", 1), s.count("maxContains", math.MaxInt32)}
	}
	switch {
	case s.at.draft >= 2020:
		k.prefixItems, k.items = s.list("prefixItems"), s.optional("items")
	case s.o.list("items") != nil:
		k.prefixItems, k.items = s.list("items"), s.optional("additionalItems")
	default:
		k.items = s.optional("items")
	}
	s.each("properties", func(name string, at place) {
		k.names, k.properties[name] = append(k.names, name), s.c.rule(at)
		k.inOrder = append(k.inOrder, k.properties[name])
	})
	s.each("patternProperties", func(text string, at place) {
		k.patternProperties = append(k.patternProperties, patternRule{s.regex(text), s.c.rule(at)})
	})
	k.tokenTypes = k.typesForTokens()
	return []*rule{{path: s.at.path, keywords: k}}
}

func (s subschema) combinations() (rules []*rule) {
	add := func(keyword string, op operator, parts ...*rule) {
		if s.o.has(keyword) {
			rules = append(rules, &rule{op: op, path: s.at.path + "/" + keyword, parts: parts})
		}
	}
	add("anyOf", opAny, s.list("anyOf")...)
	add("oneOf", opOne, s.list("oneOf")...)
	add("not", opNot, s.optional("not"))
	add("if", opIf, s.optional("if"), s.optional("then"), s.optional("else"))
	return rules
}

func (s subschema) dependencies() (rules []*rule) {
	for _, keyword := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		s.each(keyword, func(name string, at place) {
			if names, ok := at.value.([]any); ok {
				required := newObject()
				required.set("required", names)
				at.value = required
			}
			rules = append(rules, &rule{op: opDependent, path: at.path, property: name, parts: []*rule{s.c.rule(at)}})
		})
	}
	return rules
}
