package schemaregistry

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/format"
)

func TestLackingSchemasKeepTheirIDs(t *testing.T) {
	logOf := func(values ...schemaValue) (records []*kgo.Record) {
		for i, v := range values {
			e := v.entry()
			records = append(records, &kgo.Record{Offset: int64(i), Key: e.key, Value: e.value})
		}
		return records
	}
	of := func(subject string, id int32, text string, refs ...string) schemaValue {
		v := schemaValue{Subject: subject, Version: 1, ID: id, content: content{Schema: text}}
		for _, ref := range refs {
			v.References = append(v.References, format.Reference{Name: ref, Subject: ref, Version: 1})
		}
		return v
	}
	both := of("both", 1, "a")
	first := logOf(both, of("deleted-there", 2, "b"), of("item", 3, "c"), of("order", 4, "d", "item", "both"), of("clash", 5, "e"), of("uses-clash", 6, "f", "clash"))
	second := logOf(both, of("other", 5, "x"))
	lacking, clashes := Lacking(first, second, 2, ".saved")
	after := fold(append(second, lacking...))
	order := after.withID(defaultContext, 4)
	if len(lacking) != 2 || order == nil || order.Subject != "order.saved" || order.References[0].Subject != "item.saved" || order.References[1].Subject != "both" {
		t.Errorf("%d records; the schema 4 is %+v", len(lacking), order)
	}
	if !slices.Equal(clashes, []int32{5, 6}) {
		t.Errorf("the clashes are %v", clashes)
	}
	if again, _ := Lacking(first, append(second, lacking...), 2, ".saved"); len(again) > 0 {
		t.Errorf("a repetition adds %d records", len(again))
	}
}
