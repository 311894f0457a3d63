package format

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/twmb/avro"
)

// avroSchema is an Avro schema. The library decodes data. The graph of types is
// for what the library does not do: all differences of two schemas, and a check of
// data without allocations.
type avroSchema struct {
	root       *avroType
	codec      *avro.Schema
	text       string
	resolved   string // with the references inlined
	normalized func() string
	java       func() (string, error) // the result of javaText
}

// avroType is a type with its names resolved. Recursive types form a cycle.
type avroType struct {
	kind       string   // a primitive, record, enum, fixed, array, map or union
	name       string   // full name of a record, enum or fixed
	aliases    []string // full names
	fields     []avroField
	symbols    []string
	hasDefault bool        // of an enum
	size       int64       // of a fixed
	logical    string      // the logical type, if it is known and valid
	digits     int64       // of a decimal: its precision
	scale      int64       // of a decimal
	element    *avroType   // of an array or map
	branches   []*avroType // of a union
	connect    connectType
}

type avroField struct {
	name       string
	aliases    []string
	typ        *avroType
	hasDefault bool
	fallback   any // the default
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

var avroKinds = append([]string{"record", "enum", "fixed", "array", "map", "union"}, avroPrimitives...)

// avroElements names the member that has the element of an array or map.
var avroElements = map[string]string{"array": "items", "map": "values"}

// maxNameBytes limits a full name. Every nested type repeats its namespace.
const maxNameBytes = 1024

func parseAvro(ctx context.Context, text string, imports []imported) (Schema, error) {
	p := newAvroParser()
	for _, i := range imports {
		p.document(i.text)
		if p.err != nil || ctx.Err() != nil {
			return nil, fmt.Errorf("reference %s: %w", i.name, errors.Join(p.err, ctx.Err()))
		}
	}
	root, tree := p.document(text)
	s := &avroSchema{root: root, text: jsonText(tree, asWritten)}
	s.resolved, s.normalized = s.text, sync.OnceValue(func() string { return normalizeAvro(s.text) })
	s.java = sync.OnceValues(func() (string, error) { return javaText(s.text) })
	if p.err == nil && len(imports) > 0 {
		known := p.sources
		p = newAvroParser()
		p.inline = known
		s.root, tree = p.document(text)
		s.resolved = jsonText(tree, asWritten)
	}
	if p.err != nil {
		return nil, p.err
	}
	var err error
	if s.codec, err = newAvroCodec(s.root); err != nil {
		return nil, err
	}
	return s, nil
}

// isAvroName follows Java, which allows letters beyond ASCII. Namespaces are not
// checked: connectors derive them from topic names with hyphens.
func isAvroName(name string) bool {
	for i, c := range name {
		if c != '_' && !unicode.IsLetter(c) && (i == 0 || !unicode.IsDigit(c)) {
			return false
		}
	}
	return name != ""
}

func avroFullName(name, space string) string {
	if space == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return space + "." + name
}

func splitAvroName(full string) (space, short string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

// avroReference is the name of a type within a namespace: the short one, unless that
// is reserved.
func avroReference(full, space string, reserved []string) string {
	if own, short := splitAvroName(full); own == space && !slices.Contains(reserved, short) {
		return short
	}
	return full
}

func (s *avroSchema) Type() Type         { return Avro }
func (s *avroSchema) Text() string       { return s.text }
func (s *avroSchema) Canonical() string  { return s.text }
func (s *avroSchema) Normalized() string { return s.normalized() }
func (s *avroSchema) Name([]byte) string { return s.root.name }
