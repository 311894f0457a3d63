package format

import (
	"bytes"
	"errors"
	"fmt"

	"ottla/internal/schemaregistry/column"
)

// SplitEnvelope takes apart what Connect's JsonConverter writes with schemas.enable: an object
// with only the members "schema" and "payload".
func SplitEnvelope(value []byte) (schema, payload []byte, ok bool) {
	if len(value) > 2*MaxPayloadBytes || !bytes.Contains(value, []byte(`"payload"`)) {
		return nil, nil, false
	}
	d := scanPythonJSON(value)
	if d == nil {
		return nil, nil, false
	}
	defer d.release()
	if root := d.tokens[0]; root.kind != typeObject || root.size != 2 {
		return nil, nil, false
	}
	for name, member := range d.members(0) {
		if string(name) == "schema" && d.tokens[member].kind == typeObject {
			schema = d.raw(member)
		} else if string(name) == "payload" {
			payload = d.raw(member)
		}
	}
	return schema, payload, schema != nil && payload != nil
}

// EnvelopeColumns maps the schema of SplitEnvelope to columns, with its logical types.
func EnvelopeColumns(schema []byte) (Columns, error) {
	tree, err := parseJSON(schema)
	if err != nil {
		return Columns{}, err
	}
	e := expansion{connect: connectTypes{}}
	root, err := envelopeColumn(&e, tree)
	if err != nil {
		return Columns{}, err
	}
	return e.finish(jsonColumns(root, nil), nil)
}

// envelopeKinds say how a value is read before its conversion.
var envelopeKinds = map[string]column.Kind{
	"boolean": column.Boolean, "int8": column.Long, "int16": column.Long, "int32": column.Long, "int64": column.Long,
	"float": column.JSON, "double": column.JSON, "string": column.String, "bytes": column.String,
	"struct": column.JSON, "array": column.JSON, "map": column.JSON,
}

func envelopeColumn(e *expansion, schema any) (*column.Field, error) {
	o, ok := schema.(*object)
	if !ok {
		return nil, errors.New("a type is missing")
	}
	f, err := envelopeLiteral(e, o)
	e.connect.note(f, newConnectType(o.text("name"), o.text("type"), o.values["parameters"]))
	return f, err
}

func envelopeLiteral(e *expansion, o *object) (*column.Field, error) {
	keys, _ := o.values["keys"].(*object)
	switch literal := o.text("type"); {
	case envelopeKinds[literal] == column.Other:
		return nil, fmt.Errorf("%.40q is not a type of Kafka Connect", literal)
	case o.text("name") == connectDecimal:
		return column.Of(column.JSON), nil
	case literal == "struct" && e.enter(o, len(o.list("fields"))):
		defer e.leave()
		return envelopeStruct(e, o.list("fields"))
	case literal == "array" && e.enter(o, 1):
		defer e.leave()
		element, err := envelopeColumn(e, o.values["items"])
		if err != nil {
			return nil, err
		}
		return column.ListOf(element), nil
	case literal == "map" && keys != nil && keys.text("type") == "string" && e.enter(o, 1): // other maps are arrays of pairs
		defer e.leave()
		value, err := envelopeColumn(e, o.values["values"])
		if err != nil {
			return nil, err
		}
		return column.MapOf(column.Of(column.String), value), nil
	default:
		return column.Of(envelopeKinds[literal]), nil
	}
}

func envelopeStruct(e *expansion, fields []any) (*column.Field, error) {
	parent, names := column.Of(column.Struct), map[string]bool{}
	for _, field := range fields {
		f, err := envelopeColumn(e, field)
		if err != nil {
			return nil, err
		}
		name := field.(*object).text("field")
		if name == "" || names[name] {
			return nil, fmt.Errorf("the name %.100q of a field is empty or repeated", name)
		}
		parent.Fields, names[name] = append(parent.Fields, f.Named(name)), true
	}
	return parent, nil
}
