package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/zeebo/xxh3"

	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// MaxLayouts is the number of schemas that a cache holds. It starts anew when it is full.
const MaxLayouts = 1000

// Layout is the columns of the records with one schema, and for Protobuf one message.
type Layout struct {
	LayoutName
	root    *column.Field
	columns format.Columns
	err     error // why all its records are bad
}

func (d *Decoder) newLayout(name LayoutName, columns format.Columns, err error) *Layout {
	l := &Layout{LayoutName: name, root: KafkaColumns(), columns: columns, err: err}
	for _, f := range l.columns.Fields {
		l.root.Fields = append(l.root.Fields, d.options.Mask.field(f, true))
	}
	return l
}

func (l *Layout) refusal(cause error) error {
	return fmt.Errorf("the value does not fit %s: %w", l.LayoutName, cause)
}

// LayoutName identifies a Layout.
type LayoutName struct {
	ID      format.SchemaID
	Message string
	// Envelope is the hash of a schema that is in the value.
	Envelope xxh3.Uint128
	// Inferred means JSON without a schema.
	Inferred bool
}

func (n LayoutName) String() string {
	switch {
	case n.Inferred:
		return "the inferred types"
	case n.Envelope != xxh3.Uint128{}:
		return "the value's own schema"
	}
	return "schema " + n.ID.String()
}

// Compare puts older schemas first. Those of no registry are equal.
func (n LayoutName) Compare(o LayoutName) int {
	return cmp.Or(cmp.Compare(n.ID.ID, o.ID.ID), slices.Compare(n.ID.GUID[:], o.ID.GUID[:]), cmp.Compare(n.Message, o.Message))
}

// schema is what the registry has said of an id.
type schema struct {
	parsed   format.Schema
	err      error
	subjects []string
	layouts  map[string]*Layout
	rejects  bool // a layout has an error
}

// connection is opened by the first of some Decoders that needs the registry.
type connection struct {
	mu       sync.Mutex
	registry *sr.Client
	codec    *serde.Codec
}

// Codec returns the codec of the typed form; nil without a registry.
func (d *Decoder) Codec(ctx context.Context) (*serde.Codec, error) {
	if d.codec != nil || d.options.Registry == nil {
		return d.codec, nil
	}
	c := d.shared
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.codec == nil {
		registry, err := d.options.Registry(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", serde.ErrRegistry, err)
		}
		c.registry, c.codec = registry, serde.NewStrict(registry)
	}
	d.registry, d.codec = c.registry, c.codec
	return d.codec, nil
}

// ForgetFailures lets the Decoder ask again for the schemas that were unknown or foreign.
func (d *Decoder) ForgetFailures() {
	maps.DeleteFunc(d.schemas, func(_ format.SchemaID, s *schema) bool { return s.rejects })
	clear(d.foreignKeys)
	if d.codec != nil {
		d.codec = serde.NewStrict(d.registry)
	}
}

// outage returns an error that says nothing about the record, or nil.
func outage(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, serde.ErrRegistry) {
		return err
	}
	return ctx.Err()
}

func (d *Decoder) layoutOf(ctx context.Context, r *kgo.Record) (_ *Layout, payload []byte, _ error) {
	id, payload, ok := serde.SplitValue(r)
	if !ok {
		if l, payload := d.envelopeLayout(r.Value); l != nil {
			return l, payload, nil
		}
		if d.inferred != nil && format.Inferable(r.Value) {
			return d.inferred, r.Value, nil
		}
		id, payload, ok = format.SchemaID{ID: d.options.JSONSchema}, r.Value, d.options.JSONSchema != 0
	}
	if !ok || r.Value == nil || d.options.Registry == nil {
		return d.plain, nil, nil
	}
	s, err := d.schema(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	name := LayoutName{ID: id}
	if s.err == nil {
		name.Message = s.parsed.Name(payload)
	}
	l := s.layouts[name.Message]
	if l == nil {
		columns, err := d.columnsOf(s, name, r.Topic, payload)
		l = d.newLayout(name, columns, err)
		if err := d.checkRejection(ctx, r.Topic, l.err); err != nil {
			s.rejects = true
			d.ForgetFailures()
			return nil, nil, err
		}
		s.layouts[name.Message], s.rejects = l, s.rejects || l.err != nil
	}
	return l, payload, nil
}

func (d *Decoder) schema(ctx context.Context, id format.SchemaID) (*schema, error) {
	if s := d.schemas[id]; s != nil {
		return s, nil
	}
	codec, err := d.Codec(ctx)
	if err != nil {
		return nil, err
	}
	s := &schema{layouts: map[string]*Layout{}}
	s.parsed, s.err = codec.Schema(ctx, id)
	if s.err == nil && d.options.OwnSubjects {
		s.subjects, s.err = codec.Subjects(ctx, id)
	}
	if errors.Is(s.err, serde.ErrDenied) {
		s.err = fmt.Errorf("schema %s: %w", id, errDenied)
	}
	if err := outage(ctx, s.err); err != nil {
		return nil, err
	}
	if len(d.schemas) >= MaxLayouts {
		clear(d.schemas)
	}
	d.schemas[id] = s
	return s, nil
}

func (d *Decoder) columnsOf(s *schema, name LayoutName, topic string, payload []byte) (format.Columns, error) {
	if s.err != nil {
		return format.Columns{}, s.err
	}
	// These are the subjects of Confluent's three strategies.
	own := append([]string{topic + "-value", topic + "-" + name.Message, name.Message}, d.options.Subjects...)
	isOwn := func(subject string) bool { return slices.Contains(own, subject) }
	chosen := name.ID == format.SchemaID{ID: d.options.JSONSchema}
	if d.options.OwnSubjects && !chosen && !slices.ContainsFunc(s.subjects, isOwn) {
		return format.Columns{}, fmt.Errorf("schema %s belongs to %.200s, %w", name.ID, strings.Join(s.subjects, ", "), errForeign)
	}
	columnsOf := format.ColumnsOf
	if d.options.Connect {
		columnsOf = format.ConnectColumnsOf
	}
	columns, err := columnsOf(s.parsed, payload)
	if err != nil {
		return format.Columns{}, fmt.Errorf("schema %s: %w", name.ID, err)
	}
	return columns, nil
}
