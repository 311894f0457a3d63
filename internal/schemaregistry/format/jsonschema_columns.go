package format

import (
	"cmp"
	"slices"

	"ottla/internal/schemaregistry/column"
)

func (s *jsonSchema) columns(e *expansion, _ []byte) (Columns, error) {
	b := budget{steps: maxSteps}
	root := jsonColumn(e, &b, []*rule{s.root})
	if b.exhausted() {
		return Columns{}, errTooComplex
	}
	for _, t := range e.connect {
		if t.name == connectDecimal { // the converter declares a number, and by default writes base64
			return jsonColumns(root, nil), nil
		}
	}
	return jsonColumns(root, s.validateDocument), nil
}

func (s *jsonSchema) validateDocument(d *document, payload []byte) error {
	if d.nonFinite {
		return s.validateTree(d.tree(0), payload)
	}
	if valid, _ := s.accepts(d, budgetFor(payload)); valid {
		return nil
	}
	return s.Validate(payload)
}

// jsonType is what some rules say of each value but null.
type jsonType struct {
	types      typeSet
	format     string
	connect    connectType
	names      []string
	properties map[string][]*rule
	items      []*rule
	additional []*rule
	// irregular means that items or additional do not apply to all entries.
	irregular bool
	// origin is the first rule with inner rules. Meeting it again is recursion.
	origin *rule
}

func newJSONType(b *budget, rules ...*rule) *jsonType {
	t := &jsonType{types: allTypes &^ typeNull, properties: map[string][]*rule{}}
	for _, r := range rules {
		t.add(b, r)
	}
	return t
}

func (t *jsonType) add(b *budget, r *rule) {
	if !b.enter() {
		return
	}
	defer b.leave()
	if r.source != nil {
		t.format = cmp.Or(t.format, r.source.text("format"))
		own := newConnectType(r.source.text("title"), r.source.text("connect.type"), r.source.values["connect.parameters"])
		t.connect = connectType{cmp.Or(own.name, t.connect.name), cmp.Or(own.literal, t.connect.literal), cmp.Or(own.parameters, t.connect.parameters)}
	}
	switch r.op {
	case opPlain:
		t.addKeywords(b, r)
	case opAll:
		for _, part := range r.parts {
			t.add(b, part)
		}
	case opAny, opOne: // generators write an optional field as a choice between null and its type
		onlyNull := func(part *rule) bool { return newJSONType(b, part).types == 0 }
		if others := slices.DeleteFunc(slices.Clone(r.parts), onlyNull); len(others) == 1 {
			t.add(b, others[0])
		}
	}
}

func (t *jsonType) addKeywords(b *budget, r *rule) {
	t.types &= r.types
	isOther := func(text string) bool { return text != "null" && text[0] != '"' }
	if r.enum != nil && b.spend(len(r.enum.names)) && !slices.ContainsFunc(r.enum.names, isOther) {
		t.types &= typeString
	}
	b.spend(len(r.names))
	for _, name := range r.names {
		if t.properties[name] == nil {
			t.names = append(t.names, name)
		}
		t.properties[name] = append(t.properties[name], r.properties[name])
	}
	if r.items != nil {
		t.items = append(t.items, r.items)
	}
	if r.additionalProperties != nil && r.additionalProperties != anything {
		t.additional = append(t.additional, r.additionalProperties)
	}
	t.irregular = t.irregular || len(r.prefixItems)+len(r.patternProperties) > 0
	if len(t.names)+len(t.items)+len(t.additional) > 0 {
		t.origin = cmp.Or(t.origin, r)
	}
}

func jsonColumn(e *expansion, b *budget, rules []*rule) *column.Field {
	t := newJSONType(b, rules...)
	f := t.field(e, b)
	e.connect.note(f, t.connect)
	return f
}

func (t *jsonType) field(e *expansion, b *budget) *column.Field {
	isObject := t.types == typeObject || t.types == allTypes&^typeNull // schemas often have properties without a type
	switch {
	case e.connect != nil && t.connect.name == connectDecimal:
		return column.Of(column.JSON)
	case t.types == typeBoolean:
		return column.Of(column.Boolean)
	case t.types == typeInteger:
		return column.Of(column.Long)
	case t.types == typeNumber:
		return column.Of(column.Double)
	case t.types == typeString && t.format == "date-time":
		return column.Of(column.TimestampTZ)
	case t.types == typeString && t.format == "date":
		return column.Of(column.Date)
	case t.types == typeString:
		return column.Of(column.String)
	case isObject && e.enter(t.origin, len(t.names)):
		defer e.leave()
		f := column.Of(column.Struct)
		for _, name := range t.names {
			f.Fields = append(f.Fields, jsonColumn(e, b, t.properties[name]).Named(name))
		}
		return f
	case t.types == typeObject && !t.irregular && e.enter(t.origin, len(t.additional)):
		defer e.leave()
		return column.MapOf(column.Of(column.String), jsonColumn(e, b, t.additional))
	case t.types == typeArray && !t.irregular && e.enter(t.origin, len(t.items)):
		defer e.leave()
		return column.ListOf(jsonColumn(e, b, t.items))
	}
	return column.Of(column.JSON)
}
