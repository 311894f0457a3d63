package metadata

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"
)

// mapDegree sets the node size of every map: at most 15 entries. With smaller
// nodes a change of one entry copies less; with larger ones lookups are
// slightly faster. With 10,000 entries a change copies about 2 KiB.
const mapDegree = 8

// Map is an immutable ordered map; readers need no lock. Its zero value is
// empty. An edit makes a changed Map, which shares all unchanged nodes with the
// original.
//
// It is a btree.Map whose Copy is called on a private copy of the header: Copy
// itself writes to the map it is called on, which would race with readers.
//
// The tree's values are any, not V. Go compiles all of btree.Map again for each type
// of value, in every package that can reach an Image. That took seconds for each package.
type Map[K cmp.Ordered, V any] struct {
	tree *btree.Map[K, any]
}

// Len is the number of entries.
func (m Map[K, V]) Len() int {
	if m.tree == nil {
		return 0
	}
	return m.tree.Len()
}

// Get returns the value of a key.
func (m Map[K, V]) Get(key K) (v V, ok bool) {
	if m.tree == nil {
		return v, false
	}
	return typed[V](m.tree.Get(key))
}

func typed[V any](value any, ok bool) (V, bool) {
	v, _ := value.(V)
	return v, ok
}

// All iterates over the entries, by ascending key.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if m.tree != nil {
			m.tree.Scan(func(key K, value any) bool { return yield(key, value.(V)) })
		}
	}
}

// From iterates over the entries whose key is at least from, ascending.
func (m Map[K, V]) From(from K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if m.tree != nil {
			m.tree.Ascend(from, func(key K, value any) bool { return yield(key, value.(V)) })
		}
	}
}

// differingKeys returns the keys that only one map has, or whose values are not equal,
// ascending. It walks both maps side by side, which is faster than a search for each key.
func (m Map[K, V]) differingKeys(other Map[K, V], equal func(a, b V) bool) (keys []K) {
	if m.tree == other.tree {
		return nil
	}
	a, b := m.iterator(), other.iterator()
	for inA, inB := a.First(), b.First(); inA || inB; {
		switch {
		case !inB || inA && a.Key() < b.Key():
			keys = append(keys, a.Key())
			inA = a.Next()
		case !inA || b.Key() < a.Key():
			keys = append(keys, b.Key())
			inB = b.Next()
		default:
			if !equal(a.Value().(V), b.Value().(V)) {
				keys = append(keys, a.Key())
			}
			inA, inB = a.Next(), b.Next()
		}
	}
	return keys
}

func (m Map[K, V]) iterator() (it btree.MapIter[K, any]) {
	if m.tree != nil {
		it = m.tree.Iter()
	}
	return it
}

// edit begins a changed copy. It copies nothing until the first set or remove.
func (m Map[K, V]) edit() mapEdit[K, V] { return mapEdit[K, V]{base: m} }

// mapEdit is a Map being changed by one goroutine.
type mapEdit[K cmp.Ordered, V any] struct {
	base Map[K, V]
	tree *btree.Map[K, any] // nil until something changes
}

func (e *mapEdit[K, V]) get(key K) (V, bool) { return e.current().Get(key) }

func (e *mapEdit[K, V]) set(key K, value V) (old V, replaced bool) {
	e.own()
	return typed[V](e.tree.Set(key, value))
}

func (e *mapEdit[K, V]) remove(key K) {
	if _, ok := e.get(key); ok {
		e.own()
		e.tree.Delete(key)
	}
}

func (e *mapEdit[K, V]) own() {
	switch {
	case e.tree != nil:
	case e.base.tree == nil:
		e.tree = btree.NewMap[K, any](mapDegree)
	default:
		header := *e.base.tree
		e.tree = header.Copy()
	}
}

// current returns the map in its current state, for iteration between changes.
func (e *mapEdit[K, V]) current() Map[K, V] {
	if e.tree == nil {
		return e.base
	}
	return Map[K, V]{tree: e.tree}
}

// freeze ends the edit. The edit must not be used afterwards.
func (e *mapEdit[K, V]) freeze() Map[K, V] {
	m := e.current()
	if m.Len() == 0 {
		return Map[K, V]{}
	}
	return m
}
