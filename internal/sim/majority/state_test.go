package majority

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const maxNodes, maxRecords = 5, 3

// log has the leader epoch of each record, and then zeros. An epoch and an offset identify a record.
type log [maxRecords]int8

func (l log) end() int8 { return l.common(l) }

// common returns the length of the beginning that both logs have.
func (l log) common(other log) (n int8) {
	for n < maxRecords && l[n] != 0 && l[n] == other[n] {
		n++
	}
	return n
}

func (l log) upTo(end int8) (short log) {
	copy(short[:], l[:end])
	return short
}

func (l log) contains(other log) bool { return l.common(other) == other.end() }

// rank orders logs as an election does: by their last epoch, and then by their end.
func (l log) rank() int8 { return slices.Max(l[:])*(maxRecords+1) + l.end() }

// role has the lists of the metadata that name a node.
type role uint8

const (
	assigned role = 1 << iota
	adding
	removing
	leader
	inISR
	inELR
	inLastISR
)

var roleNames = []string{"", "adding", "removing", "leader", "ISR", "ELR", "last-ISR"}

type node struct {
	log     log
	flushed int8
	role    role
}

func (n node) is(r role) bool { return n.role&r != 0 }

type state struct {
	nodes [maxNodes]node
	// committed has all records that were ever acknowledged.
	committed         log
	epoch, epochStart int8
	// quorum is metadata.Partition.Quorum.
	quorum, minISR int8
	// These count the steps of which a search allows only a few.
	writes, lostDisks, moves int8
}

func (s *state) count(r role) (n int) {
	for _, x := range s.nodes {
		if x.is(r) {
			n++
		}
	}
	return n
}

// leader returns nil if there is none.
func (s *state) leader() *node {
	for i := range s.nodes {
		if s.nodes[i].is(leader) {
			return &s.nodes[i]
		}
	}
	return nil
}

func (s *state) clear(r role) {
	for i := range s.nodes {
		s.nodes[i].role &^= r
	}
}

// sort makes states equal that differ only in the names of their nodes.
func (s *state) sort() {
	slices.SortFunc(s.nodes[:], func(a, b node) int {
		return cmp.Or(cmp.Compare(b.role, a.role), slices.Compare(a.log[:], b.log[:]), cmp.Compare(a.flushed, b.flushed))
	})
}

func (s *state) String() string {
	text := fmt.Sprintf("epoch %d, quorum %d, committed %v", s.epoch, s.quorum, s.committed[:s.committed.end()])
	for _, n := range s.nodes {
		if !n.is(assigned) {
			continue
		}
		var roles []string
		for bit, name := range roleNames {
			if n.is(1 << bit) {
				roles = append(roles, name)
			}
		}
		text += fmt.Sprintf("; %v+%v%s", n.log[:n.flushed], n.log[n.flushed:n.log.end()], strings.Join(roles, " "))
	}
	return text
}
