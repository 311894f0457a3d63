package rows

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/column"
)

// Union is the columns of a file or table. They never change: With returns another Union.
type Union struct {
	// Root is a Struct of the columns.
	Root     *column.Field
	bindings map[*Layout]*binding // nil for a layout that would bring too many columns
	arena    column.Arena
	// unfit is the first column that could not hold its value of the current row.
	unfit *column.Field
}

// NewUnion returns the Union with the columns of root.
func NewUnion(root *column.Field) *Union { return &Union{Root: root, bindings: map[*Layout]*binding{}} }

// With returns a Union that can arrange the rows of a layout; u itself if it can.
func (u *Union) With(l *Layout) *Union {
	if _, known := u.bindings[l]; known {
		return u
	}
	if len(u.bindings) >= MaxLayouts {
		clear(u.bindings)
	}
	root := u.Root.Clone()
	switch changed := merge(root, l.root, l.ID.ID); {
	case !changed:
		u.bindings[l] = bind(u.Root, l.root, l.ID.ID)
	case root.Leaves() > max(column.MaxColumns, u.Root.Leaves()) && len(l.columns.Fields) > 0:
		if kafka := u.Root.Clone(); merge(kafka, KafkaColumns(), 0) { // its bad rows need these
			return NewUnion(kafka).With(l)
		}
		u.bindings[l] = nil
	default:
		return NewUnion(root).With(l)
	}
	return u
}

// Arrange returns the values of a row in the order of the columns, until its next call.
// u must be the result of With for the row's layout. A row beyond the limits turns bad.
func (u *Union) Arrange(d *Decoder, r *kgo.Record, row *Row) []column.Value {
	u.arena.Reset()
	u.unfit = nil
	v := column.ItemsValue(row.values)
	var err error
	if b := u.bindings[row.Layout]; b == nil {
		err = fmt.Errorf("with %s there would be %w", row.Layout.LayoutName, column.ErrTooMany)
	} else {
		err = u.arrange(b, &v)
	}
	if err == nil && u.unfit != nil && !row.Bad() {
		row.SetProblem(r, fmt.Errorf("column %s of type %s cannot hold its value", u.Root.PathTo(u.unfit), u.unfit.Type()))
		return u.Arrange(d, r, row)
	}
	if err == nil {
		return v.Items
	}
	if row.Layout == d.plain { // only its headers can be too many
		row.values[headersColumn] = column.Value{}
	}
	*row = d.reject(*row, r, err)
	return u.With(d.plain).Arrange(d, r, row)
}

// binding says where the fields of a layout are among the columns.
type binding struct {
	target  *column.Field
	leaves  int
	places  []int
	inner   []*binding
	convert conversion // may be nil
	// same means that the values are in order as they are.
	same bool
}

func bind(target, source *column.Field, schema int32) *binding {
	b := &binding{target: target, leaves: target.Leaves(), places: match(target, source, schema), convert: conversionTo(target, source)}
	b.same = b.convert == nil && len(target.Fields) == len(source.Fields)
	for i, place := range b.places {
		inner := bind(target.Fields[place], source.Fields[i], schema)
		b.inner = append(b.inner, inner)
		b.same = b.same && inner.same && place == i
	}
	return b
}

// arrange gives v new items, and leaves the old ones as they are.
func (u *Union) arrange(b *binding, v *column.Value) error {
	if b.same || !v.Valid {
		return nil
	}
	if b.convert != nil {
		if *v = b.convert(*v); !v.Valid {
			u.unfit = cmp.Or(u.unfit, b.target)
		}
		return nil
	}
	from, width := v.Items, len(b.target.Fields)
	entries := len(from) / len(b.places)
	if b.target.Kind != column.Struct {
		if err := u.arena.Charge(entries, b.leaves); err != nil {
			return err
		}
	}
	v.Items = u.arena.Values(entries * width)
	for entry := range entries {
		for i, place := range b.places {
			item := &v.Items[entry*width+place]
			*item = from[entry*len(b.places)+i]
			if b.inner[i].same {
				continue
			}
			if err := u.arrange(b.inner[i], item); err != nil {
				return err
			}
		}
	}
	return nil
}
