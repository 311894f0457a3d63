package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// memoryLog is a topic with gaps, markers, and equal, missing and disordered timestamps.
type memoryLog struct {
	*rand.Rand
	partitions   [][]*kgo.Record
	starts, ends []int64
	now, jitter  int64
	sparse       int    // one of so many records is wanted
	meanwhile    func() // runs before each fetch
}

func newMemoryLog(seed uint64) *memoryLog {
	l := &memoryLog{Rand: rand.New(rand.NewPCG(seed, 0)), meanwhile: func() {}}
	l.jitter, l.sparse = 1<<l.IntN(12), 1<<l.IntN(4)
	for range 1 + l.IntN(1<<l.IntN(6)) {
		l.addPartition()
	}
	for range l.IntN(150) {
		l.produce()
	}
	return l
}

func (l *memoryLog) addPartition() {
	l.partitions, l.starts, l.ends = append(l.partitions, nil), append(l.starts, 0), append(l.ends, 0)
}

func (l *memoryLog) produce() {
	p := l.IntN(1 + l.IntN(len(l.partitions)))
	l.now += l.Int64N(2)
	r := &kgo.Record{Partition: int32(p), Offset: l.ends[p], Timestamp: time.UnixMilli(l.now + l.Int64N(l.jitter) - 1)}
	r.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Control: l.IntN(8) == 0})
	if l.IntN(l.sparse) == 0 {
		r.Key = []byte("wanted")
	}
	l.partitions[p] = append(l.partitions[p], r)
	l.ends[p]++
	if l.IntN(10) == 0 {
		l.ends[p] += l.Int64N(1 << l.IntN(20))
	}
}

// remove deletes a record as retention or as compaction does.
func (l *memoryLog) remove() {
	p := l.IntN(len(l.partitions))
	if records := l.partitions[p]; len(records) > 0 {
		i := l.IntN(2) * l.IntN(len(records))
		if i == 0 {
			l.starts[p] = records[0].Offset + 1
		}
		l.partitions[p] = slices.Delete(records, i, i+1)
	}
}

func (l *memoryLog) fetch(_ context.Context, scans []*scan) (chunks []chunk, _ error) {
	l.meanwhile()
	for _, i := range l.Perm(len(scans))[l.IntN(len(scans)):] {
		c := chunk{scan: scans[i], after: l.ends[scans[i].Partition]}
		c.records = slices.DeleteFunc(slices.Clone(l.partitions[c.Partition]), func(r *kgo.Record) bool { return r.Offset < c.Next })
		if n := 1 + l.IntN(12); n <= len(c.records) {
			c.records, c.after = c.records[:n], c.records[n-1].Offset+1
		}
		chunks = append(chunks, c)
	}
	return chunks, nil
}

func (l *memoryLog) firstSince(_ context.Context, times map[int32]int64) (found []rank, _ error) {
	for p, ms := range times {
		first := rank{-1, p, -1}
		if i := slices.IndexFunc(l.partitions[p], func(r *kgo.Record) bool { return timeOf(r) >= ms }); i >= 0 {
			first = rank{timeOf(l.partitions[p][i]), p, l.partitions[p][i].Offset}
		}
		found = append(found, first)
	}
	return found, nil
}

// merged is the model: it always takes the partition whose next record is oldest.
func (l *memoryLog) merged() (all []*kgo.Record) {
	for left := slices.Clone(l.partitions); ; {
		if left = slices.DeleteFunc(left, func(p []*kgo.Record) bool { return len(p) == 0 }); len(left) == 0 {
			return slices.DeleteFunc(all, func(r *kgo.Record) bool { return r.Key == nil || r.Attrs.IsControl() })
		}
		slices.SortFunc(left, func(a, b []*kgo.Record) int {
			return cmp.Or(a[0].Timestamp.Compare(b[0].Timestamp), cmp.Compare(a[0].Partition, b[0].Partition))
		})
		all, left[0] = append(all, left[0][0]), left[0][1:]
	}
}

// page runs out of time now and then.
func (l *memoryLog) page(t *testing.T, cursor string, backward bool) Page[*kgo.Record] {
	ctx, timeUp := context.WithCancel(t.Context())
	defer timeUp()
	p := pager[*kgo.Record]{log: l}
	p.Cursor, p.Backward, p.Limit = cursor, backward, 1+l.IntN(20)
	p.Row = func(r *kgo.Record) (*kgo.Record, bool) {
		if l.IntN(80) == 0 {
			timeUp()
		}
		return r, r.Key != nil && ctx.Err() == nil
	}
	for i := range l.partitions {
		p.scans = append(p.scans, &scan{logStart: l.starts[i], Scan: fetch.Scan{Partition: int32(i), Start: l.starts[i], End: l.ends[i]}})
	}
	page, err := p.read(ctx)
	more := backward && page.HasOlder || !backward && page.HasNewer
	if err != nil && !errors.Is(err, errNoProgress) || len(page.Rows) > p.Limit || len(page.Rows) < p.Limit && more && !page.Stopped {
		t.Fatalf("%+v of %d rows: %v", page, p.Limit, err)
	}
	return page
}

// walk returns the rows of a page and of all pages around it, and the cursor after them.
func (l *memoryLog) walk(t *testing.T, first Page[*kgo.Record]) (all []*kgo.Record, end string) {
	all = first.Rows
	for page := first; page.HasOlder; all = slices.Concat(page.Rows, all) {
		page = l.page(t, page.Start, true)
	}
	page := first
	for more := true; more; more = page.HasNewer {
		page = l.page(t, page.End, false)
		all = append(all, page.Rows...)
	}
	return all, page.End
}

func TestPagesHaveOneOrder(t *testing.T) {
	for seed := range uint64(pageSeeds) {
		l := newMemoryLog(seed)
		oldest, newest, want := l.page(t, CursorStart, false), l.page(t, CursorEnd, true), l.merged()
		for i, first := range []Page[*kgo.Record]{l.page(t, oldest.End, false), l.page(t, newest.Start, true)} {
			if got, _ := l.walk(t, first); !slices.Equal(got, want) {
				t.Fatalf("seed %d, walk %d: %d rows differ from the %d records", seed, i, len(got), len(want))
			}
		}
	}
}

const pageSeeds = 60

func TestPagesOfAChangingTopicShowEachRecordOnce(t *testing.T) {
	for seed := range uint64(pageSeeds) {
		l, changes := newMemoryLog(seed), 0
		l.meanwhile = func() {
			changes++
			if changes < 40 {
				[]func(){l.produce, l.produce, l.produce, l.remove, l.remove, l.addPartition}[l.IntN(6)]()
			}
		}
		rows, end := l.walk(t, l.page(t, []string{CursorStart, CursorEnd}[seed%2], seed%2 == 1))
		l.meanwhile = func() {}
		rows, _ = l.walk(t, Page[*kgo.Record]{Rows: rows, End: end})
		next := map[int32]int64{}
		for _, r := range rows {
			if r.Offset < next[r.Partition] {
				t.Fatalf("seed %d: %d@%d is shown twice or out of order", seed, r.Partition, r.Offset)
			}
			next[r.Partition] = r.Offset + 1
		}
		for _, r := range l.merged() {
			if !slices.Contains(rows, r) {
				t.Fatalf("seed %d: %d@%d is not shown", seed, r.Partition, r.Offset)
			}
		}
	}
}

func TestCursorsAreBoundedAndChecked(t *testing.T) {
	var p pager[int]
	for i := range int64(1000) {
		p.scans = append(p.scans, &scan{cursor: 1e12 + i%2*1e8})
	}
	cursor := p.page().Start
	if cursor == "" || seek(slices.Repeat([]*scan{{}}, 1000), p.topicID, cursor) != nil {
		t.Error("1,000 partitions have no cursor")
	}
	if seek(p.scans, [16]byte{1}, cursor) == nil || seek(p.scans, p.topicID, cursor[:400]) == nil || seek(p.scans[:9], p.topicID, cursor) == nil {
		t.Error("a foreign or cut cursor is taken")
	}
	if p.scans = slices.Repeat(p.scans, 2); p.page().Start != "" {
		t.Error("a cursor is too long")
	}
}

func TestAMovingRangeDoesNotPassItsCursor(t *testing.T) {
	s := &scan{logStart: 10, Scan: fetch.Scan{Start: 70, End: 170}}
	if err := seek([]*scan{s}, [16]byte{}, formatCursor([16]byte{}, []int64{50})); err != nil || s.cursor != 50 {
		t.Error(s.cursor, err)
	}
}
