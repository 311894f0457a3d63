package format

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"ottla/internal/schemaregistry/column"
)

const (
	// maxInferredColumns leaves room for the columns of the record itself.
	maxInferredColumns = column.MaxColumns - 100
	// maxInferredMembers is where the names in an inner object are taken for data, such as ids.
	maxInferredMembers = 200
	maxShapes          = 50_000
	// maxDoubleDigits are the most that a program prints of a float64.
	maxDoubleDigits = 17
)

// Inference works out the columns of JSON objects that have no schema. Each column gets a type
// that holds all of its values. The zero value is ready.
type Inference struct {
	root   shape
	shapes int
}

// shape sums up the values at one path.
type shape struct {
	// kind is Other while all are null, and JSON if no type holds them all.
	kind column.Kind
	// large means that a Double would round one of the integers.
	large bool
	// nan means that one of the values is NaN. It fits any type: only a Double keeps it, and elsewhere it is null.
	nan bool
	// position is the last place that the member has had in an object. Unlike the order of
	// appearance, it does not depend on which partition is read first.
	position int
	members  map[string]*shape
	element  *shape
}

// Inferable reports whether an Inference takes a value, if that is valid JSON.
func Inferable(value []byte) bool {
	return len(value) <= MaxPayloadBytes && bytes.HasPrefix(bytes.TrimLeft(value, " \t\r\n"), []byte("{"))
}

// Add notes the types in a value, if it is a JSON object.
func (in *Inference) Add(value []byte) {
	if !Inferable(value) {
		return
	}
	if d, err := parseDocument(value); err == nil {
		in.add(&in.root, d, 0, 0)
		d.release()
	}
}

func (in *Inference) add(s *shape, d *document, value, depth int) {
	switch kind := d.tokens[value].kind; {
	case kind == typeNull || s.kind == column.JSON:
	case d.isNaN(value):
		s.nan = true
	case kind == typeBoolean:
		s.widen(column.Boolean)
	case kind == typeInteger:
		s.addInteger(d.raw(value))
	case kind == typeFraction:
		s.widen(fractionKind(d.raw(value)))
	case kind == typeString:
		if s.kind != column.String {
			s.widen(textKind(d.content(value), s.kind))
		}
	case depth == maxColumnDepth:
		s.widen(column.JSON)
	case kind == typeObject && s.widen(column.Struct):
		in.addMembers(s, d, value, depth)
	case kind == typeArray && s.widen(column.List):
		if s.element == nil {
			s.element = &shape{}
			in.shapes++
		}
		for _, item := range d.items(value) {
			in.add(s.element, d, item, depth+1)
		}
	}
}

// addMembers leaves out the names beyond its limits. A row then has them in its rest.
func (in *Inference) addMembers(s *shape, d *document, object, depth int) {
	if s.members == nil {
		s.members = map[string]*shape{}
	}
	position := 0
	for name, value := range d.members(object) {
		member := s.members[string(name)]
		position++
		switch {
		case member != nil:
		case depth > 0 && len(s.members) == maxInferredMembers:
			s.widen(column.JSON)
			return
		case len(s.members) == maxInferredColumns || in.shapes >= maxShapes || len(name) > maxNameBytes:
			continue
		default:
			member = &shape{}
			s.members[string(name)] = member
			in.shapes++
		}
		member.position = max(member.position, position)
		in.add(member, d, value, depth+1)
	}
}

// widen makes room for a value of a kind, and reports whether the shape then has that kind.
func (s *shape) widen(kind column.Kind) bool {
	both := func(kinds ...column.Kind) bool { return slices.Contains(kinds, s.kind) && slices.Contains(kinds, kind) }
	switch {
	case s.kind == kind || s.kind == column.Other:
		s.kind = kind
	case both(column.Long, column.Double) && !s.large:
		s.kind = column.Double
	case both(column.Date, column.Timestamp, column.TimestampTZ, column.String):
		s.kind = column.String
	default:
		s.kind, s.members, s.element = column.JSON, nil, nil
	}
	return s.kind == kind
}

func (s *shape) addInteger(number []byte) {
	if len(number) > exactDigits {
		n, err := strconv.ParseInt(string(number), 10, 64)
		if s.large = s.large || n < -1<<53 || n > 1<<53; err != nil {
			s.widen(column.JSON)
		}
	}
	s.widen(column.Long)
}

func fractionKind(number []byte) column.Kind {
	if _, _, short := shortNumber(number); short {
		return column.Double
	}
	f, fits := parseDouble(number)
	if i := bytes.IndexAny(number, "eE"); i >= 0 {
		number = number[:i]
	}
	significant := bytes.Trim(number, "-0.")
	if digits := len(significant) - bytes.Count(significant, []byte(".")); !fits || digits > maxDoubleDigits || f == 0 && digits > 0 {
		return column.JSON
	}
	return column.Double
}

func textKind(text []byte, likely column.Kind) column.Kind {
	if len(text) >= len(time.DateOnly) && text[4] == '-' {
		for _, kind := range []column.Kind{likely, column.TimestampTZ, column.Date, column.Timestamp} {
			if n, fits := parseTime(kind, string(text)); fits && !column.IntValue(n).Far(kind) {
				return kind
			}
		}
	}
	return column.String
}

// Columns returns the columns of the objects so far. It has no fields if those had no members.
// If there are too many columns, the largest members become JSON text.
func (in *Inference) Columns() Columns {
	root := in.root.field()
	if root.Kind != column.Struct {
		return Columns{}
	}
	excess := root.Leaves() - maxInferredColumns
	for _, f := range slices.SortedStableFunc(slices.Values(root.Fields), func(a, b *column.Field) int { return b.Leaves() - a.Leaves() }) {
		if excess > 0 {
			excess -= f.Leaves() - 1
			f.Kind, f.Fields = column.JSON, nil
		}
	}
	return jsonColumns(root, nil)
}

func (s *shape) field() *column.Field {
	switch {
	case s.nan && (s.kind == column.Other || s.kind == column.Long && !s.large):
		return column.Of(column.Double)
	case s.kind == column.Other:
		return column.Of(column.String)
	case s.kind == column.List:
		return column.ListOf(s.element.field())
	case s.kind == column.Struct && len(s.members) == 0:
		return column.Of(column.JSON)
	}
	f := column.Of(s.kind)
	byPosition := func(a, b string) int { return cmp.Or(s.members[a].position-s.members[b].position, cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(s.members), byPosition) {
		f.Fields = append(f.Fields, s.members[name].field().Named(name))
	}
	return f
}
