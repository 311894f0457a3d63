package schemaregistry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"iter"
	"math"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/tidwall/btree"
)

// version is one version of a subject. It is immutable but for its caches.
type version struct {
	schemaValue
	fingerprints atomic.Pointer[fingerprints]
	parses       atomic.Bool // false if that is not known
}

// versionKey names a version.
type versionKey struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// latest stands for the highest version of a subject.
const latest = -1

func (v *version) name() versionKey { return versionKey{v.Subject, v.Version} }

func (k versionKey) compare(other versionKey) int {
	return cmp.Or(cmp.Compare(k.Subject, other.Subject), cmp.Compare(k.Version, other.Version))
}

// index finds versions by a key. Those with one key are sorted by their names.
type index[K comparable] struct{ tree *btree.BTreeG[indexed[K]] }

type indexed[K comparable] struct {
	key K
	*version
}

func newIndex[K comparable](compare func(a, b K) int) index[K] {
	return index[K]{btree.NewBTreeGOptions(func(a, b indexed[K]) bool {
		if order := compare(a.key, b.key); order != 0 {
			return order < 0
		}
		// An item without a version is the start of a search.
		return b.version != nil && (a.version == nil || a.name().compare(b.name()) < 0)
	}, btree.Options{NoLocks: true})}
}

func (x index[K]) clone() index[K] { return index[K]{x.tree.Copy()} }

func (x index[K]) update(key K, v *version, present bool) {
	if present {
		x.tree.Set(indexed[K]{key, v})
	} else {
		x.tree.Delete(indexed[K]{key, v})
	}
}

func (x index[K]) find(key K) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		x.tree.Ascend(indexed[K]{key: key}, func(i indexed[K]) bool { return i.key == key && yield(i.version) })
	}
}

// state is the fold of the log up to an offset. A published state is immutable. A
// clone shares its trees, so a change costs only its own size.
type state struct {
	log incarnation
	end int64 // the offset after the last applied record
	// written is end without the markers there.
	written int64
	size    int // an estimate of the memory in bytes

	byName      index[versionKey]
	byID        index[int32]      // of all contexts
	byDigest    index[uuid.UUID]  // and by GUID, where that differs
	byReference index[versionKey] // the versions that refer to the key

	configs  *btree.Map[string, document] // by scope
	modes    *btree.Map[string, mode]     // by scope
	maxIDs   *btree.Map[string, int32]    // by context
	contexts *btree.Set[string]           // all but the default one

	// spellings has the keys with a value that are not written as ours, each after our
	// key and a zero byte. Early versions of Karapace had another order of members.
	spellings *btree.Map[string, string]

	merged *atomic.Pointer[mergedSettings] // a cache that all clones share
}

// itemBytes is what a version or setting takes beyond its texts.
const itemBytes = 400

func newState(log incarnation, start int64) *state {
	return &state{
		log: log, end: start, merged: new(atomic.Pointer[mergedSettings]),
		byName: newIndex(versionKey.compare), byID: newIndex(cmp.Compare[int32]), byReference: newIndex(versionKey.compare),
		byDigest: newIndex(func(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) }),
		configs:  new(btree.Map[string, document]), modes: new(btree.Map[string, mode]),
		maxIDs: new(btree.Map[string, int32]), contexts: new(btree.Set[string]), spellings: new(btree.Map[string, string]),
	}
}

// clone may run beside readers of s, but not beside another clone.
func (s *state) clone() *state {
	return &state{
		s.log, s.end, s.written, s.size, s.byName.clone(), s.byID.clone(), s.byDigest.clone(), s.byReference.clone(),
		s.configs.Copy(), s.modes.Copy(), s.maxIDs.Copy(), s.contexts.Copy(), s.spellings.Copy(), s.merged,
	}
}

// apply folds one record. After an error the state is unchanged. Unknown types of
// keys are ignored.
func (s *state) apply(e entry) error {
	var key struct {
		Type string `json:"keytype"`
		versionKey
		Context string `json:"context"`
	}
	if err := json.Unmarshal(e.key, &key); err != nil {
		return err
	}
	if len(e.value) == 0 { // Karapace's tombstone
		e.value = nil
	}
	switch key.Type {
	case keySchema:
		s.noteSpelling(schemaValue{Subject: key.Subject, Version: key.Version}.key(), e)
		return s.applySchema(key.versionKey, e.value)
	case keyConfig:
		s.noteSpelling(subjectKey(keyConfig, key.Subject), e)
		return s.applyConfig(key.Subject, e.value)
	case keyContext:
		if e.value == nil {
			s.contexts.Delete(key.Context)
		} else if key.Context != defaultContext {
			s.contexts.Insert(key.Context)
		}
	case keyMode, keyDeleteSubject, keyClearSubject, keyNoop:
		return s.applySubject(key.Type, key.Subject, e.value)
	}
	return nil
}

func (s *state) noteSpelling(ours []byte, e entry) {
	if bytes.Equal(ours, e.key) {
		return
	}
	spelling := ""
	if e.value != nil {
		spelling = string(e.key)
	}
	s.size += setOrDelete(s.spellings, string(ours)+"\x00"+string(e.key), spelling)
}

// withSpellings repeats each tombstone for the other spellings of its key. Compaction
// compares bytes, so it would keep their values, and they would come back.
func (s *state) withSpellings(entries []entry) (all []entry) {
	for _, e := range entries {
		prefix := string(e.key) + "\x00"
		s.spellings.Ascend(prefix, func(key, spelling string) bool {
			same := e.value == nil && key == prefix+spelling
			if same {
				all = append(all, entry{key: []byte(spelling)})
			}
			return same
		})
		all = append(all, e)
	}
	return all
}

func (s *state) applySchema(key versionKey, value []byte) error {
	if value == nil {
		s.remove(key)
		return nil
	}
	var v schemaValue
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	if key.Version < 1 || v.ID < 0 || key.Subject == "" {
		return errors.New("a schema needs a subject, a version and an id")
	}
	v.Subject, v.Version, v.content = key.Subject, key.Version, v.withType(v.Type)
	s.put(v)
	return nil
}

func (s *state) applyConfig(scope string, value []byte) error {
	var members map[string]any
	if value != nil {
		var err error
		if members, err = decodeObject(value); err != nil {
			return err
		}
		delete(members, "subject")
	}
	config := newDocument(members)
	if err := config.into(new(settings)); err != nil {
		return err
	}
	s.size += setOrDelete(s.configs, scope, config)
	return nil
}

// setOrDelete deletes for an empty value. It returns the growth in bytes.
func setOrDelete[V ~string](m *btree.Map[string, V], key string, value V) (growth int) {
	if old, ok := m.Delete(key); ok {
		growth -= settingBytes(key, old)
	}
	if value != "" {
		m.Set(key, value)
		growth += settingBytes(key, value)
	}
	return growth
}

func settingBytes[V ~string](key string, value V) int { return itemBytes + len(key) + len(value) }

func (s *state) applySubject(keyType, subject string, text []byte) error {
	var value subjectValue
	if err := document(text).into(&value); err != nil {
		return err
	}
	switch keyType {
	case keyMode:
		s.size += setOrDelete(s.modes, subject, value.Mode)
	case keyNoop:
		s.noteID(contextOf(subject), value.MaxID)
	case keyDeleteSubject:
		for _, v := range s.versions(subject, liveOnly) {
			if v.Version <= value.Version {
				s.put(v.softDeleted())
			}
		}
	case keyClearSubject: // other registries write it before an import
		for _, v := range slices.Collect(s.inScope(subject)) {
			if v.Deleted && text != nil {
				s.remove(v.name())
			}
		}
	}
	return nil
}

func (v schemaValue) softDeleted() schemaValue {
	v.Deleted = true
	return v
}

func (s *state) put(value schemaValue) {
	v := &version{schemaValue: value}
	digest := v.digest()
	v.GUID = cmp.Or(v.GUID, digest)
	s.remove(v.name())
	s.index(v, digest, true)
	s.size += v.bytes()
	context := contextOf(v.Subject)
	s.noteID(context, v.ID)
	if context != defaultContext {
		s.contexts.Insert(context)
	}
}

func (s *state) remove(key versionKey) {
	if v := s.get(key); v != nil {
		s.index(v, v.digest(), false)
		s.size -= v.bytes()
	}
}

func (s *state) index(v *version, digest uuid.UUID, present bool) {
	s.byName.update(v.name(), v, present)
	s.byID.update(v.ID, v, present)
	s.byDigest.update(digest, v, present)
	if v.GUID != digest {
		s.byDigest.update(v.GUID, v, present)
	}
	for _, ref := range v.References {
		s.byReference.update(versionKey{qualify(contextOf(v.Subject), ref.Subject), ref.Version}, v, present)
	}
}

func (v *version) bytes() int {
	n := itemBytes + len(v.Subject) + len(v.Schema) + len(v.Metadata) + len(v.RuleSet)
	for _, ref := range v.References {
		n += itemBytes/4 + len(ref.Name) + len(ref.Subject)
	}
	return n
}

func (s *state) noteID(context string, id int32) {
	if id > s.maxID(context) {
		s.maxIDs.Set(context, id)
	}
}

// maxID is the highest id that the context has ever had.
func (s *state) maxID(context string) int32 {
	id, _ := s.maxIDs.Get(context)
	return id
}

// visibility selects versions by whether they are soft-deleted.
type visibility int

const (
	liveOnly visibility = iota
	withDeleted
	deletedOnly
)

func (show visibility) has(v *version) bool {
	return v != nil && (show == withDeleted || v.Deleted == (show == deletedOnly))
}

// get returns a version, also a soft-deleted one, or nil.
func (s *state) get(key versionKey) *version {
	for v := range s.byName.find(key) {
		return v
	}
	return nil
}

// all yields the versions of all subjects in order.
func (s *state) all(yield func(*version) bool) {
	s.byName.tree.Scan(func(i indexed[versionKey]) bool { return yield(i.version) })
}

// inScope yields the versions of a subject, of a context, or of globalScope.
func (s *state) inScope(scope string) iter.Seq[*version] {
	if nameOf(scope) != "" {
		return s.newestFirst(scope, withDeleted)
	}
	return func(yield func(*version) bool) {
		s.all(func(v *version) bool { return scope != globalScope && !hasPrefix(v.Subject, scope) || yield(v) })
	}
}

func (s *state) newestFirst(subject string, show visibility) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		s.byName.tree.Descend(indexed[versionKey]{key: versionKey{subject + "\x00", math.MinInt32}}, func(i indexed[versionKey]) bool {
			return i.Subject == subject && (!show.has(i.version) || yield(i.version))
		})
	}
}

// versions lists the versions of a subject, the oldest first.
func (s *state) versions(subject string, show visibility) []*version {
	all := slices.Collect(s.newestFirst(subject, show))
	slices.Reverse(all)
	return all
}

// newest returns the highest version of a subject, or nil.
func (s *state) newest(subject string, show visibility) *version {
	for v := range s.newestFirst(subject, show) {
		return v
	}
	return nil
}

// find returns a version, which may be latest, or the API's error.
func (s *state) find(key versionKey, show visibility) (*version, error) {
	v := s.newest(key.Subject, show)
	if v == nil {
		return nil, errSubjectNotFound(key.Subject)
	}
	if key.Version != latest {
		if v = s.get(key); !show.has(v) {
			return nil, versionNotFound.errorf("Version %d not found.", key.Version)
		}
	}
	return v, nil
}
