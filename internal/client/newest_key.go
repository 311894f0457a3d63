package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// Key is a key as a user gives it. It matches a key with the same bytes.
type Key struct {
	Bytes []byte
	// JSON also matches a key that is JSON with the same meaning.
	JSON bool
	// Codec, if set, also matches a key that has a schema, by its JSON. It is called at the first such key.
	// The bytes would not do: they differ with each version of the schema.
	Codec func() (*serde.Codec, error)
}

// lacksQuotesOf tells whether the key of a record is k as a JSON string.
func (k Key) lacksQuotesOf(key []byte) bool {
	return json.Valid(key) && jsonTree(key) == any(string(k.Bytes))
}

// ErrKeyNotDecoded means that a key with a schema could not be compared.
var ErrKeyNotDecoded = errors.New("a key with a schema cannot be compared")

// KeyHasSchema reports whether the key of a record has the wire format.
func KeyHasSchema(r *kgo.Record) bool {
	_, _, ok := format.Split(LastHeader(r, format.KeyHeader), r.Key)
	return ok
}

// matcher refuses keys with a schema if the bytes have chosen the partition.
func (k Key) matcher(partitioned bool) func(context.Context, *kgo.Record) (bool, error) {
	m := &keyMatcher{Key: k, given: NewJSONKey(k.Bytes), bySchema: map[schemaMessage]JSONKey{}}
	if partitioned && k.Codec != nil {
		m.Codec = func() (*serde.Codec, error) {
			return nil, errors.New("a partitioner needs the bytes of the key, not its JSON")
		}
	}
	return m.matches
}

type keyMatcher struct {
	Key
	given    JSONKey
	codec    *serde.Codec
	bySchema map[schemaMessage]JSONKey
}

// schemaMessage is a schema, and for Protobuf one of its messages.
type schemaMessage struct {
	id      int
	message string
}

func (m *keyMatcher) matches(ctx context.Context, r *kgo.Record) (bool, error) {
	switch {
	case bytes.Equal(r.Key, m.Bytes):
		return true, nil
	case m.Codec != nil && KeyHasSchema(r):
		matches, err := m.matchesDecoded(ctx, r)
		if err != nil {
			err = fmt.Errorf("%w at offset %d of partition %d: %w", ErrKeyNotDecoded, r.Offset, r.Partition, err)
		}
		return matches, err
	}
	return m.JSON && json.Valid(r.Key) && m.given.Equal(r.Key), nil
}

func (m *keyMatcher) matchesDecoded(ctx context.Context, r *kgo.Record) (_ bool, err error) {
	if m.codec == nil {
		if m.codec, err = m.Codec(); err != nil {
			return false, err
		}
	}
	decoded, err := m.codec.DecodeKey(ctx, r)
	if err != nil {
		return false, err
	}
	schema := schemaMessage{id: decoded.ID}
	if decoded.Type == format.Protobuf {
		schema.message = decoded.Name
	}
	if _, known := m.bySchema[schema]; !known {
		m.bySchema[schema] = m.normalize(ctx, schema)
	}
	return m.bySchema[schema].Equal(decoded.JSON), nil
}

// normalize returns the key as it would be decoded, with the schema's defaults and its form of unions.
func (m *keyMatcher) normalize(ctx context.Context, schema schemaMessage) JSONKey {
	if data, err := m.codec.Encode(ctx, schema.id, schema.message, m.Bytes, nil); err == nil {
		if decoded, err := m.codec.Decode(ctx, data); err == nil {
			return NewJSONKey(decoded.JSON)
		}
	}
	return m.given
}

// JSONKey compares a text with keys that are JSON. Layout and the order of fields do not
// matter, and a string may lack its quotes.
type JSONKey struct {
	text   string
	tree   any
	isJSON bool
}

// NewJSONKey takes any text.
func NewJSONKey(text []byte) JSONKey {
	return JSONKey{string(text), jsonTree(text), json.Valid(text)}
}

// Equal takes valid JSON.
func (k JSONKey) Equal(key []byte) bool {
	tree := jsonTree(key)
	return k.isJSON && reflect.DeepEqual(tree, k.tree) || tree == any(k.text)
}

func jsonTree(text []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&tree) // the callers check that it is JSON
	return tree
}
