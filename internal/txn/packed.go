package txn

import (
	"encoding/binary"
	"slices"
	"sort"
	"unsafe"
)

// packedMap is a sorted map from names to values of up to 255 bytes, in little memory. Its entries
// lie in blocks without pointers, and a name omits all that it shares with the one before it:
//
//	block: number of entries uint8, [entry]
//	entry: shared uvarint, length uvarint, rest of the name, length uint8, value
//
// A change copies one block. Rejected: a hash table, which keeps each name whole. The ids of one
// application differ only in their last digits.
type packedMap struct {
	blocks [][]byte // none is empty
	bytes  int      // of the blocks
}

const blockEntries = 32

// size returns the memory in bytes.
func (p *packedMap) size() int { return p.bytes + cap(p.blocks)*int(unsafe.Sizeof([]byte{})) }

// get returns the value of a name, or nil.
func (p *packedMap) get(name string) []byte {
	if len(p.blocks) == 0 {
		return nil
	}
	at := seek(p.blocks[p.search(name)], name)
	if !at.found {
		return nil
	}
	_, _, value, _ := parseEntry(at.from)
	return value
}

// set copies the value. nil removes the name.
func (p *packedMap) set(name string, value []byte) {
	i, j, block := 0, 0, []byte{0}
	if len(p.blocks) > 0 {
		i = p.search(name)
		j, block = i+1, p.blocks[i]
		p.bytes -= cap(block)
	}
	var blocks [][]byte
	switch block = edit(block, name, value); {
	case block[0] > blockEntries:
		blocks = split(block)
	case block[0] > 0:
		blocks = [][]byte{block}
	}
	for _, b := range blocks {
		p.bytes += cap(b)
	}
	if p.blocks = slices.Replace(p.blocks, i, j, blocks...); len(p.blocks) == 0 {
		p.blocks = nil
	}
}

// all iterates in the order of the names. A name is valid until the next one.
func (p *packedMap) all(yield func(name, value []byte) bool) {
	var name []byte
	for _, block := range p.blocks {
		for left := block[1:]; len(left) > 0; {
			shared, rest, value, next := parseEntry(left)
			if name, left = append(name[:shared], rest...), next; !yield(name, value) {
				return
			}
		}
	}
}

// sample yields at most n names at even distances, each with the memory up to the next.
func (p *packedMap) sample(n int, yield func(name string, bytes int) bool) {
	step := len(p.blocks)/n + 1
	for i := 0; i < len(p.blocks); i += step {
		if _, first, _, _ := parseEntry(p.blocks[i][1:]); !yield(string(first), step*cap(p.blocks[i])) {
			return
		}
	}
}

// search returns the block to which a name belongs.
func (p *packedMap) search(name string) int {
	return max(0, sort.Search(len(p.blocks), func(i int) bool {
		_, first, _, _ := parseEntry(p.blocks[i][1:])
		return string(first) > name
	})-1)
}

// position is the place of a name in a block.
type position struct {
	// from begins with the first entry that is not below the name. found tells that it has the name.
	from  []byte
	found bool
	// before and after are what the name shares with the entry before that one, and with that one.
	before, after int
}

func seek(block []byte, name string) (at position) {
	for at.from = block[1:]; len(at.from) > 0; {
		shared, rest, _, next := parseEntry(at.from)
		if at.after = shared; shared < at.before {
			break
		}
		if shared == at.before { // with more, it is below the name like the entry before it
			for at.after < min(shared+len(rest), len(name)) && rest[at.after-shared] == name[at.after] {
				at.after++
			}
			if its, wanted := rest[at.after-shared:], name[at.after:]; string(its) >= wanted {
				at.found = len(its) == 0
				break
			}
			at.before = at.after
		}
		at.from = next
	}
	return at
}

// edit returns a new block in which a name has a value, or is missing.
func edit(block []byte, name string, value []byte) []byte {
	at := seek(block, name)
	out := append(make([]byte, 0, 1024), block[:len(block)-len(at.from)]...) // on the stack
	if at.found {
		out[0]--
		_, _, _, at.from = parseEntry(at.from)
		at.after = 0
	}
	if value != nil {
		out[0]++
		out = appendEntry(out, at.before, name[at.before:], nil, value)
		at.before = len(name)
	}
	if len(at.from) > 0 { // the next entry has a new predecessor
		was, rest, value, next := parseEntry(at.from)
		after := max(at.after, was)
		shared := min(at.before, after)
		out = append(appendEntry(out, shared, name[shared:after], rest[after-was:], value), next...)
	}
	return append([]byte(nil), out...)
}

// split returns the halves of a block.
func split(block []byte) [][]byte {
	var name []byte
	for n, left := byte(0), block[1:]; ; n++ {
		shared, rest, value, next := parseEntry(left)
		if name = append(name[:shared], rest...); n == block[0]/2 {
			first := slices.Concat([]byte{n}, block[1:len(block)-len(left)])
			return [][]byte{first, slices.Concat(appendEntry([]byte{block[0] - n}, 0, "", name, value), next)}
		}
		left = next
	}
}

// appendEntry takes the rest of the name in two parts.
func appendEntry(b []byte, shared int, rest string, more, value []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(shared)), uint64(len(rest)+len(more)))
	return append(append(append(append(b, rest...), more...), byte(len(value))), value...)
}

func parseEntry(b []byte) (shared int, rest, value, next []byte) {
	prefix, n := binary.Uvarint(b)
	length, m := binary.Uvarint(b[n:])
	rest, b = b[n+m:][:length], b[n+m:][length:]
	return int(prefix), rest, b[1:][:b[0]], b[1:][b[0]:]
}
