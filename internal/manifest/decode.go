package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/textfile"
)

// decode reads one YAML document that has exactly the form of a manifest.
func decode(content []byte, m *Manifest) error {
	root, text, err := readDocument(content)
	if err != nil {
		return err
	}
	if err := checkForm(root, reflect.TypeFor[Manifest](), "the file"); err != nil {
		return err
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true) // behind aliases, which checkForm does not follow
	return firstMistake(d.Decode(m))
}

const (
	mergeTag = "!!merge" // that of the key <<
	nullTag  = "!!null"
)

// readDocuments returns the documents of a file that are not empty.
func readDocuments(content []byte) (all []*yaml.Node, _ error) {
	text, err := textfile.DecodeUnicode(content)
	for d := yaml.NewDecoder(bytes.NewReader(text)); err == nil; {
		var n yaml.Node
		if err = d.Decode(&n); err == nil && n.Content[0].Tag != nullTag {
			all = append(all, n.Content[0])
		}
	}
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return nil, err
}

func readDocument(content []byte) (root *yaml.Node, text []byte, err error) {
	if text, err = textfile.DecodeUnicode(content); err == nil {
		root, err = onlyDocument(text)
	}
	return root, text, err
}

func onlyDocument(text []byte) (*yaml.Node, error) {
	var first, next yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(&first); errors.Is(err, io.EOF) {
		return nil, errors.New("the file is empty: 'ottla export' writes one to begin with")
	} else if err != nil {
		return nil, err
	}
	for {
		switch err := d.Decode(&next); {
		case errors.Is(err, io.EOF):
			return first.Content[0], nil
		case err != nil:
			return nil, err
		case next.Content[0].Tag != nullTag:
			return nil, fmt.Errorf("line %d: a second document begins: merge it into the first, or give it a file of its own", next.Line)
		}
	}
}

// checkForm refuses what the library would guess at: it takes null for a zero value, 010 for 8
// and 1.5 for 1.
func checkForm(n *yaml.Node, t reflect.Type, name string) error {
	if n.Kind == yaml.AliasNode {
		return nil
	}
	if what := expected(n, t); what != "" {
		return fmt.Errorf("line %d: %s must be %s", n.Line, name, what)
	}
	if n.Kind == yaml.MappingNode {
		return checkFields(n, t)
	}
	for _, item := range n.Content {
		if err := checkForm(item, t.Elem(), "an entry of "+name); err != nil {
			return err
		}
	}
	return nil
}

// expected describes the values of a type, unless n is one.
func expected(n *yaml.Node, t reflect.Type) string {
	fits, what := n.Kind == yaml.ScalarNode && n.Tag != nullTag, "one text or number; put it in quotes if it is empty or has brackets"
	switch kind := t.Kind(); {
	case kind == reflect.Struct, kind == reflect.Map:
		fits, what = n.Kind == yaml.MappingNode, `pairs of "name: value"`
	case kind == reflect.Slice:
		fits, what = n.Kind == yaml.SequenceNode, "a list, such as [a, b] or []"
	case kind == reflect.Bool:
		fits, what = n.Tag == "!!bool", "true or false"
	case reflect.Zero(t).CanInt():
		number, err := strconv.ParseInt(n.Value, 10, t.Bits())
		fits = err == nil && n.Tag == "!!int" && number > 0 && n.Value == strconv.FormatInt(number, 10)
		what = fmt.Sprint("a plain number from 1 to ", 1<<(t.Bits()-1)-1)
	}
	if fits {
		return ""
	}
	return what
}

func checkFields(n *yaml.Node, t reflect.Type) error {
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].Tag == mergeTag {
			continue
		}
		field, err := fieldOf(t, pair[0].Value)
		if err != nil {
			return fmt.Errorf("line %d: %w", pair[0].Line, err)
		}
		if err := checkForm(pair[1], field, pair[0].Value); err != nil {
			return err
		}
	}
	return nil
}

func fieldOf(t reflect.Type, name string) (reflect.Type, error) {
	if t.Kind() == reflect.Map {
		return t.Elem(), nil
	}
	var known []string
	for f := range t.Fields() {
		switch tag, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); tag {
		case "":
		case name:
			return f.Type, nil
		default:
			known = append(known, tag)
		}
	}
	return nil, textfile.Unknown("field", name, known)
}
