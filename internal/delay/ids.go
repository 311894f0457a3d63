package delay

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"sort"

	"github.com/zeebo/xxh3"

	"ottla/internal/delay/header"
)

// id is the hash of a record's key and id.
type id xxh3.Uint128

func idOf(key, name []byte) id {
	var buf [128]byte
	return id(xxh3.Hash128(append(append(binary.AppendUvarint(buf[:0], uint64(len(key))), key...), name...)))
}

// idOfOffset is a second id of each record, by which an operator skips it.
func idOfOffset(offset int64) id {
	var buf [8]byte
	return idOf(nil, binary.BigEndian.AppendUint64(buf[:0], uint64(offset)))
}

func (a id) compare(b id) int {
	if a.Hi != b.Hi {
		return cmp.Compare(a.Hi, b.Hi)
	}
	return cmp.Compare(a.Lo, b.Lo)
}

// use is the last record with an id.
type use struct {
	header.Rank
	order int
}

// useBytes is about the memory of a use in the map.
const useBytes = 80

// ids knows the offset of the last record with each id, also for more than fit in memory.
// Those go to sorted tables. Each table has at least twice the size of the next, so they are few.
type ids struct {
	files  spill
	memory map[id]use
	tables []*table // the oldest first
	block  []byte
}

// table is a region of rows, sorted by id, in blocks with a checksum.
type table struct {
	region
	firsts []id // of each block
	newest int64
	// filter is a Bloom filter with a byte for each row. So a search reads about one block, however many tables there are.
	filter []uint64
}

// bitsOf returns the word of the filter for an id, and its bits there.
func (t *table) bitsOf(id id) (word *uint64, bits uint64) {
	for shift := 0; shift < 24; shift += 6 {
		bits |= 1 << (id.Lo >> shift & 63)
	}
	return &t.filter[id.Hi>>32*uint64(len(t.filter))>>32], bits
}

// row is an id and the offset of its last use.
type row struct {
	id     id
	offset int64
}

const (
	rowLen    = 16 + 8
	blockRows = 64
	blockLen  = blockRows*rowLen + checksumLen
)

// replaced tells whether a later record has an id of e.
func (x *ids) replaced(e entry) (bool, error) {
	if used, err := x.usedAfter(idOfOffset(e.Offset), e.Offset); used || err != nil || e.id == (id{}) {
		return used, err
	}
	return x.usedAfter(e.id, e.Offset)
}

func (x *ids) usedAfter(id id, offset int64) (bool, error) {
	if last, known := x.memory[id]; known {
		return last.Offset > offset, nil
	}
	for _, t := range slices.Backward(x.tables) {
		if t.newest <= offset {
			break
		}
		if last, found, err := x.find(t, id); found || err != nil {
			return last > offset, err
		}
	}
	return false, nil
}

func (x *ids) find(t *table, wanted id) (offset int64, found bool, _ error) {
	if word, bits := t.bitsOf(wanted); *word&bits != bits {
		return 0, false, nil
	}
	i := sort.Search(len(t.firsts), func(i int) bool { return t.firsts[i].compare(wanted) > 0 }) - 1
	if i < 0 {
		return 0, false, nil
	}
	at := int64(i) * blockLen
	x.block = slices.Grow(x.block[:0], blockLen)[:min(blockLen, t.Size()-at)]
	rows, err := readChecked(io.NewSectionReader(t, at, blockLen), x.block)
	for ; len(rows) > 0; rows = rows[rowLen:] {
		if r := parseRow(rows); r.id == wanted {
			return r.offset, true, nil
		}
	}
	return 0, false, err
}

func parseRow(b []byte) row {
	number := binary.BigEndian.Uint64
	return row{id{Hi: number(b), Lo: number(b[8:])}, int64(number(b[16:]))}
}

// forget drops uses below the oldest pending record. They replace nothing.
func (x *ids) forget(oldest int64) {
	maps.DeleteFunc(x.memory, func(_ id, u use) bool { return u.Offset < oldest })
	for len(x.tables) > 0 && x.tables[0].newest < oldest {
		x.files.release(x.tables[0].region)
		x.tables = slices.Delete(x.tables, 0, 1)
	}
}

// spill merges the memory and the smaller tables to a new table.
func (x *ids) spill(oldest int64) error {
	if len(x.memory) == 0 {
		return nil
	}
	sources, size := []*rowReader{{rows: x.sortedRows()}}, int64(len(x.memory)*rowLen)
	kept := len(x.tables)
	for ; kept > 0 && x.tables[kept-1].Size() < 2*size; kept-- {
		t := x.tables[kept-1]
		sources = append(sources, &rowReader{left: t.Size(), from: bufio.NewReaderSize(io.NewSectionReader(t, 0, t.Size()), int(min(t.Size(), 16*blockLen)))})
		size += t.Size()
	}
	merged := &table{filter: make([]uint64, size/rowLen/8+1)}
	written, err := x.files.write(size, func(w *bufio.Writer) error { return merged.fill(w, sources, oldest) })
	if err != nil {
		return err
	}
	for _, t := range x.tables[kept:] {
		x.files.release(t.region)
	}
	merged.region = written
	x.tables = append(slices.Delete(x.tables, kept, len(x.tables)), merged)
	clear(x.memory)
	return nil
}

func (x *ids) sortedRows() []row {
	rows := make([]row, 0, len(x.memory))
	for id, u := range x.memory {
		rows = append(rows, row{id, u.Offset})
	}
	slices.SortFunc(rows, func(a, b row) int { return a.id.compare(b.id) })
	return rows
}

// fill writes the last use of each id in the sources, of which the newest comes first.
func (t *table) fill(w *bufio.Writer, sources []*rowReader, oldest int64) error {
	var block []byte
	var last id
	for {
		r, more, err := takeLowest(sources)
		if len(block) == blockRows*rowLen || !more && len(block) > 0 {
			writeChecked(w, block)
			t.firsts, block = append(t.firsts, parseRow(block).id), block[:0]
		}
		if !more {
			return err
		}
		if r.id != last && r.offset >= oldest {
			for _, n := range [...]uint64{r.id.Hi, r.id.Lo, uint64(r.offset)} {
				block = binary.BigEndian.AppendUint64(block, n)
			}
			word, bits := t.bitsOf(r.id)
			*word, t.newest = *word|bits, max(t.newest, r.offset)
		}
		last = r.id
	}
}

// takeLowest takes the row with the lowest id. Of equal ones it takes that of the first source.
func takeLowest(sources []*rowReader) (r row, found bool, _ error) {
	var lowest *rowReader
	for _, s := range sources {
		if err := s.refill(); err != nil {
			return r, false, err
		}
		if len(s.rows) > 0 && (lowest == nil || s.rows[0].id.compare(lowest.rows[0].id) < 0) {
			lowest = s
		}
	}
	if lowest == nil {
		return r, false, nil
	}
	r, lowest.rows = lowest.rows[0], lowest.rows[1:]
	return r, true, nil
}

// rowReader has the next rows of a table, of which left bytes are not read yet.
type rowReader struct {
	rows  []row
	from  io.Reader
	left  int64
	block [blockLen]byte
	space [blockRows]row
}

func (r *rowReader) refill() error {
	if len(r.rows) > 0 || r.left == 0 {
		return nil
	}
	size := min(blockLen, r.left)
	rows, err := readChecked(r.from, r.block[:size])
	for r.rows, r.left = r.space[:0], r.left-size; len(rows) > 0; rows = rows[rowLen:] {
		r.rows = append(r.rows, parseRow(rows))
	}
	return err
}

func (x *ids) close() {
	for _, t := range x.tables {
		x.files.release(t.region)
	}
}
