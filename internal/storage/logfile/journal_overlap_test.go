package logfile

import (
	"encoding/hex"
	"slices"
	"testing"
)

// The bytes are those of docs/formats.md.
func TestOverlapFormat(t *testing.T) {
	if got := hex.EncodeToString(Overlap{Previous: 0x2000, Durable: 0x1000}.AppendTo(nil)); got != "ffff"+"0000000000002000"+"0000000000001000" {
		t.Error(got)
	}
}

func TestReplayEndsAtAnUnfinishedWrite(t *testing.T) {
	type frame struct{ position, previous, durable, start int64 } // in blocks
	for name, c := range map[string]struct {
		frames []frame
		want   []int64
	}{
		"all are there":             {[]frame{{0, 0, 0, 0}, {1, 1, 0, 0}, {2, 2, 0, 0}}, []int64{0, 1, 2}},
		"the first is unfinished":   {[]frame{{1, 1, 0, 0}, {2, 2, 0, 0}}, nil},
		"the second is unfinished":  {[]frame{{0, 0, 0, 0}, {2, 2, 0, 0}, {3, 3, 1, 0}}, []int64{0}},
		"the second is damaged":     {[]frame{{0, 0, 0, 0}, {2, 2, 0, 0}, {3, 3, 2, 0}}, []int64{0, 2, 3}},
		"the last does not overlap": {[]frame{{2, 2, 0, 0}, {3, 3, 3, 0}}, []int64{2, 3}},
		"the ring has wrapped":      {[]frame{{9, 7, 6, 6}, {4, 4, 4, 0}, {6, 6, 6, 6}}, []int64{6, 9}},
	} {
		id, blocks := JournalID{1}, [][]byte{make([]byte, JournalBlock)}
		id.PutHeader(blocks[0], 0)
		for _, f := range c.frames {
			var entries []byte
			if f.durable < f.previous {
				entries = Overlap{Previous: f.previous * JournalBlock, Durable: f.durable * JournalBlock}.AppendTo(nil)
			}
			entries = append((&JournalEntry{Pos: f.position}).AppendHeader(entries, 1), 'x')
			blocks = append(blocks, frameOf(id, f.position*JournalBlock, f.start*JournalBlock, entries))
		}
		entries, err := journalOf(t, blocks...)
		var got []int64
		for _, e := range entries {
			got = append(got, e.Pos)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: frames %v, error %v", name, got, err)
		}
	}
}
