package config

import (
	"reflect"
	"slices"
	"sync"
)

// maxSharedTopics is the number of different configs that SharedTopics remembers.
const maxSharedTopics = 16

// SharedTopics lets partitions with equal configs use one copy. The zero value is ready, and
// several goroutines may use it.
type SharedTopics struct {
	mu     sync.Mutex
	recent []*Topic // the last used first
	wanted Topic    // a field, so that the comparison does not allocate
}

// Share returns a config that equals t. It must not be changed.
func (s *SharedTopics) Share(t Topic) *Topic {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = t
	i := slices.IndexFunc(s.recent, func(known *Topic) bool { return reflect.DeepEqual(known, &s.wanted) })
	if i < 0 {
		i = min(len(s.recent), maxSharedTopics-1)
		s.recent = append(s.recent[:i], new(t))
	}
	shared := s.recent[i]
	copy(s.recent[1:], s.recent[:i])
	s.recent[0] = shared
	return shared
}
