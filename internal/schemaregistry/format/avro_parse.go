package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// avroParser builds the graph of types. In the same pass it rewrites the JSON to
// the form that is stored, with the layout of Java's Schema.toString. Ids and GUIDs
// depend on that form, and the nodes of all versions must agree on it: a new rule on
// which schemas are the same belongs in avro_java.go.
//
// A schema with references gets a second pass, which defines each imported type
// where it is first used. Several documents may define the same type.
type avroParser struct {
	budget
	named    map[string]*avroType
	sources  map[string]*object // the definitions by full name
	inline   map[string]*object // the sources of the first pass
	own      map[string]bool    // the names that the current document defines
	tree     any                // the current document
	ahead    map[string]*object // its definitions, once a name is used before its own
	repeated []avroRepetition   // in the current document
	err      error              // the first one
}

// avroRepetition is a further definition of a name.
type avroRepetition struct {
	name   string
	source *object
}

func newAvroParser() *avroParser {
	return &avroParser{budget: budget{steps: maxSteps}, named: map[string]*avroType{}, sources: map[string]*object{}}
}

func (p *avroParser) fail(format string, args ...any) (*avroType, any) {
	if p.err == nil {
		p.err = errors.New(shorten(fmt.Sprintf(format, args...)))
	}
	return nil, nil
}

func (p *avroParser) document(text string) (*avroType, any) {
	tree, err := parseJSON(withoutComments(text))
	if err != nil {
		return p.fail("%v", err)
	}
	p.own, p.tree, p.ahead, p.repeated = map[string]bool{}, tree, nil, nil
	t, out := p.parse(tree, "")
	p.checkRepetitions()
	if p.ahead != nil { // definitions have moved, perhaps too deep to be read again
		if _, err := parseJSON(appendJSON(nil, out, asWritten)); err != nil {
			return p.fail("%v", err)
		}
	}
	return t, out
}

// withoutComments replaces each comment outside of strings with a space.
func withoutComments(text string) []byte {
	out, quoted := make([]byte, 0, len(text)), false
	for i := 0; i < len(text); i++ {
		switch rest := text[i:]; {
		case quoted && rest[0] == '\\' && len(rest) > 1:
			out, i = append(out, rest[:2]...), i+1
		case !quoted && strings.HasPrefix(rest, "//"):
			end := strings.IndexAny(rest, "\r\n")
			if end < 0 {
				return out
			}
			out, i = append(out, ' '), i+end
		case !quoted && strings.HasPrefix(rest, "/*"):
			end := strings.Index(rest[2:], "*/")
			if end < 0 {
				return append(out, rest...) // which is not JSON
			}
			out, i = append(out, ' '), i+end+3
		default:
			out, quoted = append(out, rest[0]), quoted != (rest[0] == '"')
		}
	}
	return out
}

// parse returns a type and its rewritten JSON. space is the enclosing namespace.
func (p *avroParser) parse(v any, space string) (*avroType, any) {
	if p.err != nil || !p.enter() {
		return p.fail("%v", errTooComplex)
	}
	defer p.leave()
	switch v := v.(type) {
	case string:
		return p.lookup(v, space)
	case []any:
		t, out := &avroType{kind: "union", branches: make([]*avroType, len(v))}, make([]any, len(v))
		for i := range v {
			t.branches[i], out[i] = p.parse(v[i], space)
		}
		return t, out
	case *object:
		return p.definition(v, space)
	}
	return p.fail("a type is missing, found %s", jsonText(v, asWritten))
}

func (p *avroParser) lookup(name, space string) (*avroType, any) {
	if slices.Contains(avroPrimitives, name) {
		return &avroType{kind: name}, name
	}
	if slices.Contains(avroKinds, name) && !p.spend(len(space)) { // Java and the codec spell it in full
		return p.fail("%v", errTooComplex)
	}
	for _, full := range []string{avroFullName(name, space), name} {
		if t := p.named[full]; t != nil {
			return t, avroReference(full, space, avroPrimitives)
		}
		if source := p.inline[full]; source != nil {
			return p.definition(source, space)
		}
	}
	if p.ahead == nil {
		p.ahead = map[string]*object{}
		p.findDefinitions(p.tree, "")
	}
	if source := p.ahead[avroFullName(name, space)]; source != nil {
		return p.definition(source, space)
	}
	return p.fail("type %q is not defined", name)
}

// findDefinitions notes the first definition of each name.
func (p *avroParser) findDefinitions(v any, space string) {
	switch v := v.(type) {
	case []any:
		for _, branch := range v {
			p.findDefinitions(branch, space)
		}
	case *object:
		switch kind := v.text("type"); kind {
		case "array", "map":
			p.findDefinitions(v.values[avroElements[kind]], space)
		case "record", "error", "enum", "fixed":
			name := p.definedName(v, space)
			p.ahead[name] = cmp.Or(p.ahead[name], v)
			for _, field := range v.list("fields") {
				if field, ok := field.(*object); ok && p.err == nil && kind != "enum" && kind != "fixed" {
					p.findDefinitions(field.values["type"], v.text("namespace"))
				}
			}
		}
	}
}

// definedName returns the full name of a definition. It sets the namespace, so that
// the definition keeps its name wherever it is inlined.
func (p *avroParser) definedName(in *object, space string) string {
	if own, ok := in.values["namespace"].(string); ok {
		space = own
	}
	name := avroFullName(in.text("name"), space)
	space, short := splitAvroName(name)
	if !isAvroName(short) || len(name) > maxNameBytes {
		p.fail("%q is not a valid name of a type", name)
	}
	in.set("namespace", space)
	return name
}

func (p *avroParser) definition(in *object, space string) (*avroType, any) {
	t, out := &avroType{kind: in.text("type")}, newObject()
	out.set("type", t.kind)
	t.connect = newConnectType(in.text("connect.name"), "", in.values["connect.parameters"])
	switch t.kind {
	case "":
		return p.fail(`"type" must be a string in %s`, jsonText(in, asWritten))
	case "record", "error", "enum", "fixed":
		if t.name = p.definedName(in, space); p.err != nil {
			return nil, nil
		}
		if !p.own[t.name] {
			p.named[t.name], p.sources[t.name], p.own[t.name] = t, in, true
			return t, p.namedType(t, in, space)
		}
		if p.inline == nil && p.sources[t.name] != in {
			if !p.spend(len(t.name)) {
				return p.fail("%v", errTooComplex)
			}
			p.repeated = append(p.repeated, avroRepetition{t.name, in})
		}
		return p.named[t.name], avroReference(t.name, space, avroPrimitives)
	case "array", "map":
		var element any
		t.element, element = p.parse(in.values[avroElements[t.kind]], space)
		out.set(avroElements[t.kind], element)
		if in.text("name") != "" { // Java ignores it, but other libraries refuse it
			in.remove("name")
		}
	default:
		if len(in.names) == 1 || !slices.Contains(avroPrimitives, t.kind) {
			return p.lookup(t.kind, space)
		}
		t.setLogical(in)
	}
	copyOthers(out, in)
	return t, out
}

// checkRepetitions allows to define a name again in the same way. By now all names
// are known, so both definitions are rewritten with references to their inner types.
func (p *avroParser) checkRepetitions() {
	meanings := map[*object]string{}
	meaning := func(name string, in *object) string {
		if meanings[in] == "" {
			if out := p.namedType(&avroType{kind: in.text("type"), name: name}, in, ""); p.err == nil {
				meanings[in], p.err = javaMeaning(out)
			}
		}
		return meanings[in]
	}
	for i := 0; i < len(p.repeated) && p.err == nil; i++ { // inner types add to the list
		if r := p.repeated[i]; meaning(r.name, p.sources[r.name]) != meaning(r.name, r.source) {
			p.fail("type %s is defined twice, in different ways", r.name)
		}
	}
}

func (p *avroParser) namedType(t *avroType, in *object, outer string) *object {
	space, short := splitAvroName(t.name)
	for _, alias := range p.texts(in, "aliases") {
		if !p.spend(len(space)) {
			p.fail("%v", errTooComplex)
			break
		}
		t.aliases = append(t.aliases, avroFullName(alias, space))
	}
	out := newObject()
	out.set("type", t.kind)
	out.set("name", short)
	if space != outer {
		out.set("namespace", space)
	}
	copyMembers(out, in, "doc")
	switch t.kind {
	case "enum":
		p.enum(t, in)
		copyMembers(out, in, "symbols", "default")
	case "fixed":
		var ok bool
		if t.size, ok = avroInteger(in.values["size"]); !ok {
			p.fail("the size of %s must be an integer", t.name)
		}
		t.setLogical(in)
		copyMembers(out, in, "size")
	default:
		t.kind = "record"
		out.set("fields", p.recordFields(t, in.list("fields"), space))
	}
	copyOthers(out, in, "namespace", "aliases")
	copyMembers(out, in, "aliases")
	return out
}

func (p *avroParser) enum(t *avroType, in *object) {
	if t.symbols = p.texts(in, "symbols"); !in.has("symbols") {
		p.fail(`enum %s needs an array "symbols"`, t.name)
	}
	if i := slices.IndexFunc(t.symbols, func(s string) bool { return !isAvroName(s) }); i >= 0 {
		p.fail("%q is not a valid symbol", t.symbols[i])
	}
	if _, t.hasDefault = in.values["default"].(string); !t.hasDefault {
		in.remove("default") // as Java does
	} else if !slices.Contains(t.symbols, in.text("default")) {
		p.fail("the default %q of enum %s is not one of its symbols", in.text("default"), t.name)
	}
}

func (p *avroParser) recordFields(t *avroType, fields []any, space string) (rewritten []any) {
	if fields == nil {
		p.fail(`record %s needs an array "fields"`, t.name)
	}
	for i, field := range fields {
		in, ok := field.(*object)
		if !ok || !isAvroName(in.text("name")) {
			p.fail("field %d of %s has no valid name", i+1, t.name)
			return nil
		}
		f, out := p.field(in, space)
		t.fields, rewritten = append(t.fields, f), append(rewritten, out)
	}
	return rewritten
}

func (p *avroParser) field(in *object, space string) (avroField, *object) {
	typ, text := p.parse(in.values["type"], space)
	f := avroField{name: in.text("name"), aliases: p.texts(in, "aliases"), typ: typ, hasDefault: in.has("default"), fallback: in.values["default"]}
	if p.err == nil && in.text("logicalType") != "" {
		typ.setLogicalOfField(text, in)
	}
	out := newObject()
	out.set("name", f.name)
	out.set("type", text)
	copyMembers(out, in, "doc", "default")
	if in.has("order") {
		order := strings.ToLower(in.text("order"))
		if order != "ascending" && order != "descending" && order != "ignore" {
			p.fail(`the order of field %s must be "ascending", "descending" or "ignore"`, f.name)
		}
		out.set("order", order)
	}
	copyMembers(out, in, "aliases")
	copyOthers(out, in)
	return f, out
}

// texts returns a member that is absent or an array of strings.
func (p *avroParser) texts(in *object, member string) []string {
	texts, list := in.texts(member), in.list(member)
	if in.has(member) && (list == nil || len(texts) != len(list)) {
		p.fail("the %s of %s must be an array of strings", member, in.text("name"))
	}
	return texts
}

func avroInteger(v any) (int64, bool) {
	number, _ := v.(json.Number)
	n, err := number.Int64()
	return n, err == nil
}

// copyMembers copies those of the named members that exist.
func copyMembers(out, in *object, names ...string) {
	for _, name := range names {
		if in.has(name) {
			out.set(name, in.values[name])
		}
	}
}

// copyOthers copies the members that out does not have yet.
func copyOthers(out, in *object, except ...string) {
	for _, name := range in.names {
		if !out.has(name) && !slices.Contains(except, name) {
			out.set(name, in.values[name])
		}
	}
}

// normalizeAvro puts the custom properties of a rewritten schema in the order of
// their names, after the attributes of the specification.
func normalizeAvro(text string) string {
	var order func(v any)
	order = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				order(item)
			}
		case *object:
			out := newObject()
			copyMembers(out, v, "name", "namespace", "type", "doc", "fields", "symbols", "items", "values", "size", "default", "order", "aliases")
			slices.Sort(v.names)
			copyOthers(out, v)
			*v = *out
			for _, member := range v.values {
				order(member)
			}
		}
	}
	tree, err := parseJSON([]byte(text))
	if err != nil {
		return text
	}
	order(tree)
	return jsonText(tree, asWritten)
}
