package extent

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

func TestEveryChangedByteIsFound(t *testing.T) {
	mem := objstore.NewMem()
	o := Objects{Store: mem}
	w := Builder{Footer: Footer{Topic: "t", Aborted: []logfile.AbortedTxn{{ProducerID: 7, First: 1, Last: 9, LastStable: 10}}}, BlockBytes: 150}
	var batches []byte
	for offset := range int64(3) {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		builder.Append(100+offset, nil, []byte("v"))
		b, _ := builder.Build()
		w.Add(b)
		batches = append(batches, b...)
	}
	state := State{Epochs: []logfile.EpochEntry{{Epoch: 2, Start: 1}}, Producers: []logfile.Producer{logfile.NewProducer(7)}}
	ref, tail := w.Finish(state, 0)
	read := func(object []byte) error {
		mem.Set(o.Path(ref.Name), object)
		footer, err := o.Footer(t.Context(), ref)
		if err != nil {
			return err
		}
		var got []byte
		for b, err := range o.Batches(t.Context(), ref, footer, 0) {
			if err != nil {
				return err
			}
			got = append(got, b...)
		}
		gotState, err := o.State(t.Context(), ref, footer)
		if err == nil && (!bytes.Equal(got, batches) || !reflect.DeepEqual(*footer, w.Footer) || !reflect.DeepEqual(gotState, state)) {
			t.Errorf("read %+v and %+v", footer, gotState)
		}
		return err
	}
	if err := read(slices.Concat(batches, tail)); err != nil || len(w.Blocks) != 2 {
		t.Fatal(err, w.Blocks)
	}
	if got, err := o.Trailer(t.Context(), ref.Name, ref.ObjectSize()); err != nil || got.Index != ref.Index {
		t.Errorf("trailer: %+v, %v", got, err)
	}
	for pos := range ref.ObjectSize() - trailerLen {
		object := slices.Concat(batches, tail)
		object[pos]++
		if !IsDamage(read(object)) || !IsDamage(read(object[:pos])) {
			t.Errorf("a change or a cut at byte %d is not found", pos)
		}
	}
}

func TestHeadGrowsWithTheLogarithm(t *testing.T) {
	const extents, n = 5000, 16
	mem := objstore.NewMem()
	o, h := Objects{Store: mem}, Head{Topic: "t", Claim: 1, Tiered: true}
	for ; h.End < extents; h.End++ {
		h.Refs = append(h.Refs, Ref{Name: Name{Random: 1}, Base: h.End, End: h.End + 1, Bytes: 10, Extents: 1})
		for i := NextPage(h.Refs, n); i >= 0; i = NextPage(h.Refs, n) {
			page, data := NewPage(h.Refs[i : i+n])
			page.Name, h.Sequence = Name{Claim: 1, Sequence: h.Sequence}, h.Sequence+1
			mem.Set(o.Path(page.Name), data)
			h.Refs = slices.Replace(h.Refs, i, i+n, page)
		}
		if len(h.Refs) > 4*n {
			t.Fatalf("%d references for %d extents", len(h.Refs), h.End)
		}
	}
	if parsed, err := ParseHead(h.Append(nil)); err != nil || !reflect.DeepEqual(parsed, h) || h.Sequence > extents/(n-1) {
		t.Errorf("%d pages, %v", h.Sequence, err)
	}
	next := int64(1234)
	if refs, i, err := o.Expand(t.Context(), h.Refs, next); err != nil || refs[i].Base != next {
		t.Errorf("Expand: %v", err)
	}
	for ref, err := range o.Extents(t.Context(), h.Refs, next) {
		next++
		if err != nil || ref.End != next {
			t.Fatalf("%+v, %v", ref, err)
		}
	}
	if size, count := h.Size(); next != extents || count != extents || size != 10*extents {
		t.Errorf("walked to %d; %d bytes in %d extents", next, size, count)
	}
	h.Refs = slices.Delete(h.Refs, 3, 4)
	if _, err := ParseHead(h.Append(nil)); err == nil {
		t.Error("a gap is accepted")
	}
}
