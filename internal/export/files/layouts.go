package files

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/export/rows"
)

const maxLayouts = 10 * rows.MaxLayouts

// layouts has the oldest use of each layout in a file.
type layouts map[rows.LayoutName]layoutUse

// layoutUse is a record with a layout. It tells the age of a schema that has no id.
type layoutUse struct {
	layout      *rows.Layout
	timestampMs int64
	partition   int32
	offset      int64
}

func (u layoutUse) compare(o layoutUse) int {
	return cmp.Or(cmp.Compare(u.timestampMs, o.timestampMs), cmp.Compare(u.partition, o.partition), cmp.Compare(u.offset, o.offset))
}

func (l layouts) add(u layoutUse) error {
	if oldest, known := l[u.layout.LayoutName]; !known || u.compare(oldest) < 0 {
		l[u.layout.LayoutName] = u
	}
	if len(l) > maxLayouts {
		return fmt.Errorf("the records have more than %d schemas: choose a smaller range", maxLayouts)
	}
	return nil
}

// union merges the schemas by age, so that names do not depend on which partition came first.
func (l layouts) union() *rows.Union {
	byAge := slices.SortedFunc(maps.Values(l), func(a, b layoutUse) int {
		return cmp.Or(a.layout.Compare(b.layout.LayoutName), a.compare(b))
	})
	union := rows.NewUnion(rows.KafkaColumns())
	for range len(byAge) + 2 { // a later alias can change where an earlier field goes
		before := union
		for _, use := range byAge {
			union = union.With(use.layout)
		}
		if union == before {
			break
		}
	}
	return union
}
