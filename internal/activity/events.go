package activity

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/facts"
	"ottla/internal/logging"
	"ottla/internal/xsync"
)

// Resource is what events belong to. The zero value is none: its events are only logged.
type Resource struct {
	// kind is also the key of the name in the log.
	kind, name string
}

// Group returns the resource of a group id.
func Group(id string) Resource { return Resource{"group", id} }

// Topic returns the resource of a topic.
func Topic(name string) Resource { return Resource{"topic", name} }

// Transaction returns the resource of a transactional id.
func Transaction(id string) Resource { return Resource{"transactional_id", id} }

// User returns the resource that has the denials of a principal.
func User(principal string) Resource { return Resource{userKind, principal} }

const userKind = "principal"

const (
	// maxEvents limits the events of one resource. The newest half always stays, because diagnoses need
	// what has just happened without gaps. The clients share the older half.
	maxEvents = 64
	// episodeGap is the pause after which expired locks and dropped records begin a new event.
	episodeGap = 5 * time.Minute
	// Memory in bytes, without text.
	historyBytes = 384
	eventBytes   = 448
)

// events has the history of each resource.
type events struct {
	limit int64
	used  atomic.Int64

	mu    xsync.Mutex
	of    map[Resource]*history
	added int64
}

// history has the events of a resource, the oldest first.
type history struct {
	list  []*facts.Event
	bytes int64
	// owner has caused the first event. last is events.added at the last one.
	owner owner
	last  int64
}

// Record keeps an event and logs it. It sets the times and the count. The strings may alias a request.
func (s *Store) Record(of Resource, e facts.Event) {
	if s == nil {
		return
	}
	e.Time, e.Count = s.now(), 1
	e.First, e.Client = e.Time, cleanClient(e.Client)
	for _, text := range texts(&e) {
		*text = logging.Clean(*text, maxDetail)
	}
	logged := e // add counts the earlier repetitions in, which the log has already
	if of != (Resource{}) {
		s.events.add(of, &e)
		logged.Client = e.Client
	}
	s.write(of, &logged)
}

// texts lists the fields of an event that a client can influence.
func texts(e *facts.Event) [5]*string {
	return [...]*string{&e.Detail, &e.Reason, &e.Member, &e.Offsets.Topic, &e.Right.Resource}
}

// add completes e from the earlier events. Nobody may change e afterwards.
func (s *events) add(of Resource, e *facts.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.of[of]
	if h == nil {
		h = &history{owner: ownerOf(e.Client)}
		s.of[Resource{of.kind, strings.Clone(of.name)}] = h
	}
	s.added++
	h.last = s.added
	h.add(e)
	before := h.bytes
	h.bytes = int64(historyBytes + len(of.name) + h.size())
	if s.used.Add(h.bytes-before) > s.limit {
		s.shrink()
	}
}

// shrink frees a quarter of the memory, so that many events share its cost.
func (s *events) shrink() {
	all := make([]candidate[Resource], 0, len(s.of))
	for of, h := range s.of {
		all = append(all, candidate[Resource]{entry: of, owner: h.owner, bytes: h.bytes, worth: h.last})
	}
	for _, of := range evict(all, s.limit/4*3) {
		s.used.Add(-s.of[of].bytes)
		delete(s.of, of)
	}
}

func (h *history) size() (n int) {
	for _, e := range h.list {
		n += eventBytes + clientBytes(e.Client)
		for _, text := range texts(e) {
			n += len(*text)
		}
	}
	return n
}

func (h *history) add(e *facts.Event) {
	for i, old := range slices.Backward(h.list) {
		if e.Client.User == "" && e.Member != "" && e.Member == old.Member {
			e.Client = old.Client // a coordinator stores neither the user nor the software of a member
		}
		if repeats(e, old) {
			e.First, e.Count, e.Records = old.First, old.Count+1, old.Records+e.Records
			h.list = slices.Delete(h.list, i, i+1)
			break
		}
	}
	if len(h.list) == maxEvents {
		i := slices.Index(h.list, oldestOfNoisiest(h.list[:maxEvents/2+1]))
		h.list = slices.Delete(h.list, i, i+1)
	}
	h.list = append(h.list, e)
}

func repeats(e, old *facts.Event) bool {
	if e.Kind == facts.LocksExpired || e.Kind == facts.RecordsDropped {
		return e.Kind == old.Kind && e.Offsets.Topic == old.Offsets.Topic && e.Time.Sub(old.Time) < episodeGap
	}
	return (e.Kind == facts.Refused || e.Kind == facts.Denied) && e.Kind == old.Kind &&
		e.Client == old.Client && e.Request == old.Request && e.Error == old.Error && e.Right == old.Right && e.NotAMember == old.NotAMember
}

// oldestOfNoisiest narrows the events down to those of the most frequent user, then address, kind and client id.
func oldestOfNoisiest(list []*facts.Event) *facts.Event {
	list = slices.Clone(list)
	for _, key := range []func(*facts.Event) string{
		func(e *facts.Event) string { return e.Client.User },
		func(e *facts.Event) string { return e.Client.Address },
		func(e *facts.Event) string { return string(e.Kind) },
		func(e *facts.Event) string { return e.Client.ID },
	} {
		counts := map[string]int{}
		for _, e := range list {
			counts[key(e)]++
		}
		most := key(slices.MaxFunc(list, func(a, b *facts.Event) int { return counts[key(a)] - counts[key(b)] }))
		list = slices.DeleteFunc(list, func(e *facts.Event) bool { return key(e) != most })
	}
	return list[0]
}

// Events returns the events of a resource, the oldest first.
func (s *Store) Events(of Resource) []facts.Event {
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	if h := s.events.of[of]; h != nil {
		return copies(h.list)
	}
	return nil
}

// Denials returns the latest denials of all users, the oldest first.
func (s *Store) Denials() []facts.Event {
	var all []*facts.Event
	s.events.mu.Lock()
	for of, h := range s.events.of {
		if of.kind == userKind {
			all = append(all, h.list...)
		}
	}
	s.events.mu.Unlock()
	slices.SortStableFunc(all, func(a, b *facts.Event) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Client.User, b.Client.User))
	})
	return copies(all[max(0, len(all)-maxListed):])
}

func copies(list []*facts.Event) []facts.Event {
	all := make([]facts.Event, len(list))
	for i, e := range list {
		all[i] = *e
	}
	return all
}
