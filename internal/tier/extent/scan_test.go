package extent

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// stored writes objects of one partition, each newer than those before.
type stored struct {
	*testing.T
	mem  *objstore.Mem
	name Name
	// epochs are those of the next uploads.
	epochs []logfile.EpochEntry
}

func (s *stored) put(ref Ref, data []byte) Ref {
	s.name.Sequence++
	ref.Name = s.name
	s.mem.Set(Objects{}.Path(ref.Name), data)
	return ref
}

func (s *stored) extent(base, end int64) Ref {
	w, data := Builder{Footer: Footer{Topic: "t", Base: base}, BlockBytes: 150}, []byte{}
	for offset := base; offset < end; offset++ {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		builder.Append(1, nil, []byte("v"))
		b, _ := builder.Build()
		w.Add(b)
		data = append(data, b...)
	}
	ref, tail := w.Finish(State{Epochs: s.epochs}, 0)
	return s.put(ref, append(data, tail...))
}

// scan returns the offsets of each extent with its sequence, and checks that each offset is read once.
func (s *stored) scan() string {
	o := Objects{Store: s.mem}
	sizes, _ := o.List(s.Context())
	h, err := o.Scan(s.Context(), sizes)
	if err != nil || h.Check() != nil {
		s.Fatal(err, h.Check())
	}
	var found []string
	for ref := range o.Extents(s.Context(), h.Refs, -1) {
		footer, err := o.Footer(s.Context(), ref)
		if err != nil {
			found = append(found, fmt.Sprintf("%d-%d:lost", ref.Base, ref.End))
			continue
		}
		next := ref.Base
		for b := range o.Batches(s.Context(), ref, footer, 0) {
			next++
			if b.NextOffset() != next || next > ref.End {
				s.Errorf("%+v has offset %d", ref, b.BaseOffset())
			}
		}
		found = append(found, fmt.Sprintf("%d-%d:%d", ref.Base, next, ref.Name.Sequence))
	}
	return strings.Join(found, " ")
}

func TestScan(t *testing.T) {
	for name, c := range map[string]struct {
		write func(*stored)
		want  string
	}{
		"nothing":                 {func(*stored) {}, ""},
		"a repeated upload":       {func(s *stored) { s.extent(0, 3); s.extent(0, 5); s.extent(5, 6) }, "0-5:2 5-6:3"},
		"an unfinished copy":      {func(s *stored) { s.extent(0, 5); s.extent(5, 9); s.extent(0, 7) }, "0-7:3 7-9:2"},
		"a repair in the middle":  {func(s *stored) { s.extent(0, 9); s.extent(3, 5) }, "0-3:1 3-5:2 5-9:1"},
		"a missing object":        {func(s *stored) { s.extent(0, 3); s.extent(5, 6) }, "0-3:1 3-5:lost 5-6:2"},
		"a gap below the start":   {func(s *stored) { s.extent(0, 3); s.epochs[0].Start = 5; s.extent(5, 6) }, "5-6:2"},
		"a damaged object":        {func(s *stored) { s.extent(0, 3); s.put(s.extent(3, 4), []byte("x")); s.extent(4, 6) }, "0-3:1 3-4:2 4-6:4"},
		"a page":                  {func(s *stored) { s.put(NewPage([]Ref{s.extent(0, 2), s.extent(2, 4)})) }, "0-2:1 2-4:2"},
		"a page that is replaced": {func(s *stored) { s.put(NewPage([]Ref{s.extent(0, 2), s.extent(2, 4)})); s.extent(0, 2) }, "0-2:4 2-4:2"},
		"another history": {func(s *stored) {
			s.extent(0, 3)
			s.extent(3, 9)
			s.name.Claim, s.epochs = 2, append(s.epochs, logfile.EpochEntry{Epoch: 4, Start: 4})
			s.extent(3, 6)
		}, "0-3:1 3-6:3"},
		"a later leader's repair": {func(s *stored) { s.extent(0, 3); s.extent(3, 9); s.name.Claim = 2; s.extent(0, 3) }, "0-3:3 3-9:2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stored{T: t, mem: objstore.NewMem(), name: Name{Claim: 1}, epochs: []logfile.EpochEntry{{Epoch: 1}}}
			c.write(s)
			if s.scan() != c.want {
				t.Errorf("got %q, want %q", s.scan(), c.want)
			}
		})
	}
}
