package delay

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"ottla/internal/delay/header"
	"ottla/internal/record"
)

// entry is a pending record.
type entry struct {
	header.Rank
	// id is zero for a record without one.
	id id
	// data has key, value and headers.
	data []byte
	// stored is its share of the bytes of its batch, and codec the compression of that.
	stored int32
	codec  record.Compression
}

// entryOverhead is about the memory of an entry besides its data.
const entryOverhead = 96

// queue sorts entries by rank, also more than fit in memory. It spills them in sorted runs and
// merges those as it is read, so an entry is written and read at most once.
type queue struct {
	files  *spill
	codecs *record.Codecs
	memory *btree.BTreeG[entry]
	// unsorted are the entries since the last look at memory. A leader that reads a long log only
	// pushes and spills, and one sort costs a third of the insertions.
	unsorted []entry
	runs     runs
	// bytes is the size of memory and unsorted. count and stored include the runs.
	bytes         int
	count, stored int64
}

func newQueue(files *spill, codecs *record.Codecs) queue {
	byRank := func(a, b entry) bool { return a.Less(b.Rank) }
	return queue{files: files, codecs: codecs, memory: btree.NewBTreeGOptions(byRank, btree.Options{NoLocks: true})}
}

func (q *queue) push(e entry) {
	q.unsorted = append(q.unsorted, e)
	q.bytes += entryOverhead + len(e.data)
	q.count++
	q.stored += int64(e.stored)
}

// sorted returns memory with all entries that are not spilled.
func (q *queue) sorted() *btree.BTreeG[entry] {
	for _, e := range q.unsorted {
		q.memory.Set(e)
	}
	q.unsorted = nil
	return q.memory
}

// remove removes an entry unless it is spilled.
func (q *queue) remove(r header.Rank) {
	if e, found := q.sorted().Delete(entry{Rank: r}); found {
		q.bytes -= entryOverhead + len(e.data)
		q.count--
		q.stored -= int64(e.stored)
	}
}

// peek returns the first entry, whose data may be missing, and the length of that.
func (q *queue) peek() (e entry, size int, found bool) {
	e, found = q.sorted().Min()
	if len(q.runs) > 0 && (!found || q.runs[0].head.Less(e.Rank)) {
		return q.runs[0].head, q.runs[0].size, true
	}
	return e, len(e.data), found
}

// pop removes the first entry. There must be one.
func (q *queue) pop() (e entry, err error) {
	if e, _, _ = q.peek(); len(q.runs) == 0 || q.runs[0].head.Rank != e.Rank {
		q.remove(e.Rank)
		return e, nil
	}
	r := q.runs[0]
	e.data = make([]byte, r.size)
	if err := r.reader.read(e.data); err != nil {
		return e, err
	}
	q.count--
	q.stored -= int64(e.stored)
	r.left--
	if r.left == 0 {
		q.files.release(heap.Pop(&q.runs).(*run).region)
		return e, nil
	}
	if err = r.readHead(); err == nil {
		heap.Fix(&q.runs, 0)
	}
	return e, err
}

// oldest returns an offset that no entry is below.
func (q *queue) oldest() int64 {
	offset := q.oldestInMemory()
	for _, r := range q.runs {
		offset = min(offset, r.oldest)
	}
	return offset
}

func (q *queue) oldestInMemory() int64 {
	offset := int64(math.MaxInt64)
	for i := range q.unsorted {
		offset = min(offset, q.unsorted[i].Offset)
	}
	q.memory.Scan(func(e entry) bool {
		offset = min(offset, e.Offset)
		return true
	})
	return offset
}

// spill moves the entries in memory to a new run.
func (q *queue) spill() error {
	q.unsorted = append(q.unsorted, q.memory.Items()...)
	all := q.unsorted
	if len(all) == 0 {
		return nil
	}
	q.memory.Clear()
	slices.SortFunc(all, func(a, b entry) int {
		if a.Ms != b.Ms {
			return cmp.Compare(a.Ms, b.Ms)
		}
		return cmp.Compare(a.Offset, b.Offset)
	})
	format := newBlocks(q.codecs, slices.ContainsFunc(all, func(e entry) bool { return e.codec != record.None }), q.bytes)
	written, err := q.files.write(int64(q.bytes), func(w *bufio.Writer) error { return writeRun(&blockWriter{blocks: format, to: w}, all) })
	if err != nil {
		return err
	}
	r := &run{region: written, reader: blockReader{blocks: format, from: written}, head: all[0], size: len(all[0].data), left: len(all), oldest: q.oldestInMemory()}
	r.head.data = nil
	heap.Push(&q.runs, r)
	q.unsorted, q.bytes = make([]entry, 0, len(all)), 0
	return nil
}

// writeRun leaves out the head of the first entry, which stays in memory.
func writeRun(w *blockWriter, entries []entry) error {
	var head []byte
	for i, e := range entries {
		if head = appendHead(head[:0], e); i > 0 {
			w.write(head)
		}
		w.write(e.data)
	}
	return w.close()
}

func (q *queue) close() {
	for _, r := range q.runs {
		q.files.release(r.region)
	}
}

// run is a sorted region. Its reader stands before the data of head.
type run struct {
	region
	reader blockReader
	head   entry
	size   int // of the head's data
	left   int // entries
	oldest int64
	buf    [headLen]byte
}

const headLen = 8 + 8 + 16 + 4 + 4 + 1

func appendHead(b []byte, e entry) []byte {
	for _, n := range [...]uint64{uint64(e.Ms), uint64(e.Offset), e.id.Hi, e.id.Lo} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.data)))
	b = binary.BigEndian.AppendUint32(b, uint32(e.stored))
	return append(b, byte(e.codec))
}

func (r *run) readHead() error {
	b := r.buf[:]
	if err := r.reader.read(b); err != nil {
		return err
	}
	number := binary.BigEndian.Uint64
	r.head = entry{Rank: header.Rank{Ms: int64(number(b)), Offset: int64(number(b[8:]))}, id: id{Hi: number(b[16:]), Lo: number(b[24:])}}
	r.size = int(binary.BigEndian.Uint32(b[32:]))
	r.head.stored, r.head.codec = int32(binary.BigEndian.Uint32(b[36:])), record.Compression(b[40])
	return nil
}

// runs is a heap by the rank of their heads.
type runs []*run

func (h *runs) Len() int           { return len(*h) }
func (h *runs) Less(i, j int) bool { return (*h)[i].head.Less((*h)[j].head.Rank) }
func (h *runs) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *runs) Push(r any)         { *h = append(*h, r.(*run)) }

func (h *runs) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return r
}
