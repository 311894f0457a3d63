package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// PageQuery asks for the records of one topic on one side of a position.
type PageQuery[T any] struct {
	Topic      string
	Partitions []int32 // empty: all
	// Span has the position, unless Cursor is set. If it has an end, no page leaves it.
	Span Span
	// Cursor is from a page of the same topic and partitions, or CursorStart or CursorEnd.
	Cursor   string
	Backward bool
	Limit    int
	// Row returns what the page keeps of a record, or false to pass over it.
	Row func(*kgo.Record) (T, bool)
}

// Page is a run of records in the order of pager.
type Page[T any] struct {
	Rows []T // oldest first
	// Start and End are the cursors around the rows. They are empty if there are too many
	// partitions for a cursor.
	Start, End string
	// HasOlder and HasNewer mean that there are offsets before Start and after End.
	HasOlder, HasNewer bool
	// Stopped means that the context ended before the page was full. The cursors hold.
	Stopped bool
	// Offline names the partitions that the page lacks, because they have no leader.
	Offline error
}

// ReadPage reads one page. It includes the records of open and aborted transactions.
func ReadPage[T any](ctx context.Context, cl *kgo.Client, q PageQuery[T]) (Page[T], error) {
	log, scans, err := openTopicLog(ctx, cl, q.Topic, q.Partitions, q.Span)
	if err != nil {
		return Page[T]{}, err
	}
	page, err := (&pager[T]{PageQuery: q, log: log, topicID: log.ID, scans: scans}).read(ctx)
	page.Offline = log.offline
	return page, err
}

// pager merges partitions into pages.
//
//  1. A record ranks by the highest timestamp up to it in its partition, then by partition
//     and offset. This keeps each partition in order, whatever its timestamps are, and is
//     the same order in both directions.
//  2. Each partition is read away from the cursor; backward in windows that grow.
//  3. Only the Limit nearest rows are kept. A partition is finished when all that it has
//     left ranks beyond them.
//  4. The new cursor has, for each partition, the nearest offset that was dropped or not read.
//
// Rejected: a rank as the cursor. It is shorter, but a late record or a deleted one moves
// others across it, and they would be shown twice or never.
type pager[T any] struct {
	PageQuery[T]
	log     pageLog
	topicID [16]byte
	scans   []*scan      // by partition
	rows    []pageRow[T] // nearest first
}

type pageRow[T any] struct {
	rank
	scan *scan
	row  T
}

type rank struct {
	time      int64
	partition int32
	offset    int64
}

// scan is the progress of a page in one partition.
type scan struct {
	fetch.Scan       // what pages may show
	logStart, cursor int64
	offline          bool
	epoch            *int32 // as in fetch.Range
	// Everything between cursor and reached is read. Nothing else is nearer than unread.
	reached int64
	unread  rank
	dropped int64 // the farthest place for the new cursor
	// The window that is being read, and the size of the next one.
	from, until, size int64
	// The times of the first and the last rank in the window, once timed is set.
	first, latest int64
	timed         bool
}

func (p *pager[T]) read(ctx context.Context) (Page[T], error) {
	if err := seek(p.scans, p.topicID, p.Cursor); err != nil {
		return Page[T]{}, err
	}
	for _, s := range p.scans {
		s.reached, s.Next, s.until, s.dropped, s.unread.time = s.cursor, s.cursor, s.End, s.End, math.MinInt64
		if p.Backward {
			s.dropped, s.unread.time, s.size = s.Start, math.MaxInt64, int64(4+p.Limit/len(p.scans))
			s.stepBack()
		}
	}
	open := p.unfinished()
	for ; len(open) > 0 && ctx.Err() == nil; open = p.unfinished() {
		if err := p.advance(ctx, open); err != nil && ctx.Err() == nil {
			return Page[T]{}, err
		}
	}
	for _, s := range open { // what is unread may belong before these rows
		for len(p.rows) > 0 && p.compare(p.rows[len(p.rows)-1].rank, s.unread) >= 0 {
			p.dropLast()
		}
	}
	page := p.page()
	if page.Stopped = len(open) > 0; page.Stopped && page.Start == page.End && len(page.Rows) == 0 {
		return page, errNoProgress
	}
	return page, nil
}

var errNoProgress = errors.New("some partitions were not read in time, perhaps because of a quota. Try again, or choose fewer partitions")

// compare is negative if a is nearer to the cursor than b.
func (p *pager[T]) compare(a, b rank) int {
	if p.Backward {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
}

func (p *pager[T]) hasRoom(r rank) bool {
	return len(p.rows) < p.Limit || p.compare(r, p.rows[p.Limit-1].rank) <= 0
}

func (p *pager[T]) unfinished() []*scan {
	return slices.DeleteFunc(slices.Clone(p.scans), func(s *scan) bool { return s.Next >= s.until || !p.hasRoom(s.unread) })
}

// advance handles one fetch.
func (p *pager[T]) advance(ctx context.Context, open []*scan) error {
	chunks, err := p.log.fetch(ctx, open)
	if err != nil {
		return err
	}
	for i, c := range chunks {
		chunks[i].records = slices.DeleteFunc(c.records, func(r *kgo.Record) bool { return r.Offset >= c.until })
	}
	if len(p.scans) > 1 { // a single partition is in order without times
		if err := timeWindows(ctx, p.log, chunks); err != nil {
			return err
		}
	}
	for _, c := range chunks {
		if p.Backward {
			p.takeBackward(ctx, c)
		} else {
			p.takeForward(ctx, c)
		}
	}
	return nil
}

// rankOf must see the records of a window in order.
func (s *scan) rankOf(r *kgo.Record) rank {
	if s.timed {
		s.latest = max(s.latest, timeOf(r))
	}
	return rank{s.latest, s.Partition, r.Offset}
}

func (p *pager[T]) takeForward(ctx context.Context, c chunk) {
	for _, r := range c.records {
		if c.reached, c.unread = r.Offset, c.rankOf(r); !p.offer(ctx, c.scan, c.unread, r) {
			return
		}
	}
	c.Next = min(c.after, c.until)
	c.reached, c.unread.offset = c.Next, c.Next
}

func (p *pager[T]) takeBackward(ctx context.Context, c chunk) {
	ranks := make([]rank, len(c.records))
	for i, r := range c.records {
		ranks[i] = c.rankOf(r)
		ranks[i].time = min(ranks[i].time, c.unread.time) // whatever the leader has answered for the window after
	}
	for i, r := range slices.Backward(c.records) {
		if !p.offer(ctx, c.scan, ranks[i], r) {
			return
		}
	}
	if c.after < c.until {
		c.Next = c.after
		return
	}
	if c.Next == c.from { // one fetch was enough
		c.size = min(4*c.size, 1<<60)
	}
	if c.timed || len(p.scans) == 1 {
		c.unread.time = min(c.first, c.unread.time)
	}
	c.reached, c.unread.partition, c.unread.offset = c.from, c.Partition, c.from-1
	c.stepBack()
}

// stepBack begins the window before what is read.
func (s *scan) stepBack() {
	s.from = max(s.Start, s.reached-s.size)
	s.Next, s.until, s.timed = s.from, s.reached, false
}

// offer returns false if ctx has ended: the answer of Row then means nothing.
func (p *pager[T]) offer(ctx context.Context, s *scan, at rank, r *kgo.Record) bool {
	switch {
	case r.Attrs.IsControl() || ctx.Err() != nil:
	case !p.hasRoom(at):
		p.drop(s, r.Offset)
	default:
		row, wanted := p.Row(r)
		if !wanted || ctx.Err() != nil {
			break
		}
		i, _ := slices.BinarySearchFunc(p.rows, at, func(x pageRow[T], at rank) int { return p.compare(x.rank, at) })
		if p.rows = slices.Insert(p.rows, i, pageRow[T]{at, s, row}); len(p.rows) > p.Limit {
			p.dropLast()
		}
	}
	return ctx.Err() == nil
}

func (p *pager[T]) dropLast() {
	last := p.rows[len(p.rows)-1]
	p.rows = p.rows[:len(p.rows)-1]
	p.drop(last.scan, last.offset)
}

// drop leaves a record to the next page.
func (p *pager[T]) drop(s *scan, offset int64) {
	if p.Backward {
		s.dropped = max(s.dropped, offset+1)
	} else {
		s.dropped = min(s.dropped, offset)
	}
}

func (p *pager[T]) page() (page Page[T]) {
	for _, r := range p.rows {
		page.Rows = append(page.Rows, r.row)
	}
	if p.Backward {
		slices.Reverse(page.Rows)
	}
	var starts, ends []int64
	for _, s := range p.scans {
		start, end := s.cursor, min(s.reached, s.dropped)
		if p.Backward {
			start, end = max(s.reached, s.dropped), s.cursor
		}
		starts, ends = append(starts, start), append(ends, end)
		page.HasOlder, page.HasNewer = page.HasOlder || start > s.Start, page.HasNewer || end < s.End
	}
	if page.Start, page.End = formatCursor(p.topicID, starts), formatCursor(p.topicID, ends); max(len(page.Start), len(page.End)) > maxCursor {
		page.Start, page.End = "", ""
	}
	return page
}
