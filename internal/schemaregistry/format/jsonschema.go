package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// jsonSchema is a JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12.
//
// It is compiled to a graph of rules, which serves both validation and
// comparison. The rejected alternative is santhosh-tekuri/jsonschema. Its validation
// has no bound and cannot be stopped: a schema of 1 KB makes it allocate 150 MB for
// the value true, and every 60 bytes more double that. Here any producer may send
// a schema. The tests use the library as their oracle.
type jsonSchema struct {
	root        *rule
	title, text string
	normalized  func() string
}

// place is a subschema in its document.
type place struct {
	value any
	base  *url.URL // resolves relative references
	path  string   // for messages
	draft int      // 4, 6, 7, 2019 or 2020
}

// jsonCompiler turns documents into rules.
//
//  1. index notes every subschema that has an id or an anchor.
//  2. rule compiles the subschemas that the root can reach, each once.
type jsonCompiler struct {
	budget
	ctx       context.Context
	places    map[string]place // by URL
	imports   map[string]place // by the name of the reference
	rules     map[*object]*rule
	patterns  map[string]*regex
	resources map[string]*resource // by URL; only those with dynamic anchors
	err       error                // the first one
}

// resource has the dynamic anchors of a schema with its own URL. $recursiveAnchor is
// the anchor without a name.
type resource struct {
	places  map[string]place
	anchors map[string]*rule // nil until a rule of the resource is compiled
}

func parseJSONSchema(ctx context.Context, text string, imports []imported) (Schema, error) {
	c := jsonCompiler{
		budget: budget{steps: maxSteps}, ctx: ctx,
		places: map[string]place{}, imports: map[string]place{}, rules: map[*object]*rule{}, patterns: map[string]*regex{},
		resources: map[string]*resource{},
	}
	root := c.document("", text, &url.URL{Scheme: "schema", Host: "registry", Path: "/"})
	for _, i := range imports {
		c.imports[i.name] = c.document(i.name, i.text, root.base)
	}
	s := &jsonSchema{root: c.rule(root), text: jsonText(root.value, asWritten)}
	if err := errors.Join(c.err, ctx.Err()); err != nil {
		return nil, err
	}
	if o, ok := root.value.(*object); ok {
		s.title = o.text("title")
	}
	s.normalized = sync.OnceValue(func() string { return jsonText(root.value, sorted) })
	return s, nil
}

func (c *jsonCompiler) fail(at place, format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%s: %s", at.path, shorten(fmt.Sprintf(format, args...)))
	}
}

func (c *jsonCompiler) document(name, text string, base *url.URL) place {
	at := place{base: base, path: name + "#", draft: 7}
	if u, err := base.Parse(name); err == nil {
		at.base = u
	}
	value, err := parseJSON([]byte(text))
	if err != nil {
		c.fail(at, "%v", err)
	}
	root := at.holding(value)
	c.name(at.base, "", root)
	c.index(root)
	return root
}

var drafts = map[string]int{
	"draft-04/schema": 4, "draft-06/schema": 6, "draft-07/schema": 7, "draft/2019-09/schema": 2019, "draft/2020-12/schema": 2020,
}

// holding returns the place with another value, whose $schema and $id apply.
func (p place) holding(value any) place {
	p.value = value
	o, ok := value.(*object)
	if !ok {
		return p
	}
	if _, name, _ := strings.Cut(strings.TrimSuffix(o.text("$schema"), "#"), "json-schema.org/"); drafts[name] != 0 {
		p.draft = drafts[name]
	}
	// The old drafts ignore the siblings of $ref. Schemas in use rely on the id of a
	// document all the same.
	if id := p.id(o); id != "" && (p.draft > 7 || !o.has("$ref") || strings.HasSuffix(p.path, "#")) {
		if u, err := p.base.Parse(id); err == nil && len(u.String()) <= maxNameBytes {
			p.base = u
		}
	}
	return p
}

func (p place) id(o *object) string {
	if p.draft == 4 {
		return o.text("id")
	}
	return o.text("$id")
}

// child is a member of an object or an item of an array. Its value is nil if
// there is none.
func (p place) child(name string) place {
	var value any
	switch v := p.value.(type) {
	case *object:
		value = v.values[name]
	case []any:
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(v) {
			value = v[i]
		}
	}
	p.path = shorten(p.path + "/" + name)
	return p.holding(value)
}

// children are the names that child accepts.
func (p place) children() (names []string) {
	switch v := p.value.(type) {
	case *object:
		return v.names
	case []any:
		for i := range v {
			names = append(names, strconv.Itoa(i))
		}
	}
	return names
}

func placeKey(document *url.URL, anchor string) string {
	u := *document
	u.Fragment = ""
	return u.String() + "#" + anchor
}

// name gives a place a URL. The first place with a URL keeps it.
func (c *jsonCompiler) name(document *url.URL, anchor string, at place) {
	if key := placeKey(document, anchor); c.places[key].value == nil {
		c.places[key] = at
	}
}

func (c *jsonCompiler) index(at place) {
	if o, ok := at.value.(*object); ok {
		if at.id(o) != "" {
			c.name(at.base, at.base.Fragment, at)
		}
		for _, keyword := range []string{"$anchor", "$dynamicAnchor"} {
			if anchor := o.text(keyword); anchor != "" {
				c.name(at.base, anchor, at)
			}
		}
		if anchor := o.text("$dynamicAnchor"); anchor != "" || o.values["$recursiveAnchor"] == true {
			key := placeKey(at.base, "")
			c.resources[key] = cmp.Or(c.resources[key], &resource{places: map[string]place{}})
			c.resources[key].places[anchor] = at
		}
	}
	for _, name := range at.children() {
		switch child := at.child(name); name {
		case "const", "enum", "default", "examples": // data, not schemas
		case "properties", "definitions", "$defs": // their members may have any name
			for _, member := range child.children() {
				c.index(child.child(member))
			}
		default:
			c.index(child)
		}
	}
}

// anchors compiles the dynamic anchors of the resource around a place.
func (c *jsonCompiler) anchors(at place) map[string]*rule {
	r := c.resources[placeKey(at.base, "")]
	if r == nil {
		return nil
	}
	if r.anchors == nil {
		r.anchors = map[string]*rule{}
		for _, name := range slices.Sorted(maps.Keys(r.places)) {
			r.anchors[name] = c.rule(r.places[name])
		}
	}
	return r.anchors
}

var unescapePointer = strings.NewReplacer("~1", "/", "~0", "~")

// follow compiles the target of a reference.
func (c *jsonCompiler) follow(from place, ref string) *rule {
	u, err := from.base.Parse(ref)
	if err != nil {
		c.fail(from, "%q is not a URL", ref)
		return anything
	}
	at, ok := c.places[placeKey(u, "")]
	if !ok {
		name, _, _ := strings.Cut(ref, "#")
		at, ok = c.imports[name]
	}
	switch pointer, isPointer := strings.CutPrefix(u.Fragment, "/"); {
	case !ok && u.Host == "json-schema.org": // a meta-schema
		return anything
	case isPointer:
		for name := range strings.SplitSeq(pointer, "/") {
			at = at.child(unescapePointer.Replace(name))
		}
	case ok && u.Fragment != "":
		at = c.places[placeKey(at.base, u.Fragment)]
	}
	if at.value == nil {
		c.fail(from, "%q is neither in the schema nor among its references", ref)
	}
	return c.rule(at)
}

func (s *jsonSchema) Type() Type         { return JSON }
func (s *jsonSchema) Text() string       { return s.text }
func (s *jsonSchema) Canonical() string  { return s.text }
func (s *jsonSchema) Normalized() string { return s.normalized() }
func (s *jsonSchema) Name([]byte) string { return s.title }

func (s *jsonSchema) Decode(payload []byte) ([]byte, error) {
	text, err := compactJSON(nil, payload)
	if err != nil {
		if strict, ok := StrictJSON(payload); ok {
			return compactJSON(nil, strict)
		}
	}
	return text, err
}

func (s *jsonSchema) DecodeTyped(payload []byte) (Typed, error) {
	if text, err := compactJSON(nil, payload); err == nil {
		return Typed{JSON: text}, nil
	}
	root, err := parsePythonJSON(payload)
	if err != nil {
		return Typed{}, err
	}
	return Typed{quoteNonFinite(appendJSON(nil, root, asWritten)), root}, nil
}
