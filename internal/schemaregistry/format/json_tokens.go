package format

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/zeebo/xxh3"
)

// document is JSON as a flat list of tokens that point into its text. It is for commands that
// handle millions of records: the tree of parseJSON allocates each value.
// The index of a token stands for its value, and 0 for the whole document.
type document struct {
	text    []byte
	tokens  []token
	spaces  []int32 // the positions of white space between tokens
	escaped bool    // some string has an escape
	// python admits nonFiniteWords as numbers, and nonFinite tells that the text has one.
	python, nonFinite bool
}

// token is a value, or the name before a member's value.
type token struct {
	start, end int32 // in the text
	next       int32 // the token after this value and all in it
	size       int32 // the members or items
	// kind is typeFraction for each number with a point or an exponent.
	kind    typeSet
	escaped bool
}

var documents = sync.Pool{New: func() any { return new(document) }}

// scanJSON returns nil unless the text is valid JSON in UTF-8, within the limits, and without
// a repeated name in an object. The caller releases the result.
func scanJSON(text []byte) *document { return scanDocument(text, false) }

// scanPythonJSON is scanJSON that admits nonFiniteWords.
func scanPythonJSON(text []byte) *document { return scanDocument(text, true) }

func scanDocument(text []byte, python bool) *document {
	if len(text) > maxDecodedBytes || !utf8.Valid(text) {
		return nil
	}
	d := documents.Get().(*document)
	*d = document{text: text, python: python, tokens: d.tokens[:0], spaces: d.spaces[:0]}
	if end := d.scanValue(d.skipSpace(0), 0); end == notJSON || d.skipSpace(end) < len(text) {
		d.release()
		return nil
	}
	return d
}

// parseDocument is scanPythonJSON with errors. Of a repeated name it keeps the last value.
func parseDocument(text []byte) (*document, error) {
	if d := scanPythonJSON(text); d != nil {
		return d, nil
	}
	if !utf8.Valid(text) {
		return nil, errNotUTF8
	}
	tree, err := parsePythonJSON(text)
	if err != nil {
		return nil, err
	}
	if d := scanPythonJSON(appendJSON(nil, tree, asWritten)); d != nil {
		return d, nil
	}
	return nil, errTooComplex
}

func (d *document) release() {
	d.text = nil
	documents.Put(d)
}

// raw is the JSON of a value.
func (d *document) raw(i int) []byte {
	t := &d.tokens[i]
	return d.text[t.start:t.end:t.end]
}

// content is the text of a string.
func (d *document) content(i int) []byte {
	if t := &d.tokens[i]; !t.escaped {
		return d.text[t.start+1 : t.end-1 : t.end-1]
	}
	var text string
	_ = json.Unmarshal(d.raw(i), &text) // it is valid
	return []byte(text)
}

// tree is a value as parseJSON returns it.
func (d *document) tree(i int) any {
	r := jsonReader{string(d.raw(i))}
	value, _ := r.value(0) // the depth is checked
	return value
}

// compact is a value as appendJSON writes it, in strict JSON.
func (d *document) compact(i int) []byte {
	if len(d.spaces) > 0 || d.escaped {
		return d.strict(appendJSON(nil, d.tree(i), asWritten))
	}
	return d.strict(d.raw(i))
}

// strict turns a part of the document into strict JSON.
func (d *document) strict(part []byte) []byte {
	if d.nonFinite {
		return quoteNonFinite(part)
	}
	return part
}

func (d *document) isNaN(i int) bool { return d.nonFinite && string(d.raw(i)) == "NaN" }

// appendWithoutSpace is compactJSON.
func (d *document) appendWithoutSpace(dst []byte) []byte {
	dst = slices.Grow(dst, len(d.text)-len(d.spaces))
	start := int32(0)
	for _, space := range d.spaces {
		dst, start = append(dst, d.text[start:space]...), space+1
	}
	return append(dst, d.text[start:]...)
}

// members yields the names and values of an object.
func (d *document) members(object int) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		for i := object + 1; i < int(d.tokens[object].next) && yield(d.content(i), i+1); {
			i = int(d.tokens[i+1].next)
		}
	}
}

// items yields the places and values of an array.
func (d *document) items(array int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		for n, i := 0, array+1; i < int(d.tokens[array].next) && yield(n, i); n++ {
			i = int(d.tokens[i].next)
		}
	}
}

// memberSearch finds members by name. It goes on where it has found the last one, so names
// in the object's order take one step each.
type memberSearch struct {
	*document
	object, next int
}

func (d *document) search(object int) memberSearch { return memberSearch{d, object, object + 1} }

func (s *memberSearch) find(name string, b *budget) (value int, found bool) {
	for range s.tokens[s.object].size {
		own := s.content(s.next)
		value = s.next + 1
		if s.next = int(s.tokens[value].next); s.next == int(s.tokens[s.object].next) {
			s.next = s.object + 1
		}
		if found = string(own) == name; !b.spend(1+len(own)/64) || found {
			break
		}
	}
	return value, found
}

// repeatsName compares hashes in a small table. Only large objects need a map.
func (d *document) repeatsName(object int) bool {
	var table [256]int32 // the tokens of the names
	size := int(d.tokens[object].size)
	if size > len(table)/2 {
		names := make(map[string]bool, size)
		for name := range d.members(object) {
			names[string(name)] = true
		}
		return len(names) < size
	}
	for name, value := range d.members(object) {
		slot := uint8(xxh3.Hash(name))
		for ; table[slot] != 0; slot++ {
			if bytes.Equal(name, d.content(int(table[slot]))) {
				return true
			}
		}
		table[slot] = int32(value - 1)
	}
	return false
}
