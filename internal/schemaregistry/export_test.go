package schemaregistry

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Fold describes the whole state that records give.
func Fold(records []*kgo.Record) string {
	s := newState(incarnation{}, 0)
	for _, r := range records {
		s.apply(entry{r.Key, r.Value})
	}
	var b strings.Builder
	for v := range s.all {
		fmt.Fprintf(&b, "%s\n", encode(v.schemaValue))
	}
	fmt.Fprintln(&b, s.size, s.byID.tree.Len(), s.byDigest.tree.Len(), s.byReference.tree.Len(), s.contexts.Keys())
	fmt.Fprintln(&b, s.configs.Keys(), s.configs.Values(), s.modes.Keys(), s.modes.Values(), s.maxIDs.Keys(), s.maxIDs.Values())
	return b.String()
}

// BePatient keeps a slow machine from looking like an outage.
func (r *Registry) BePatient() *Registry {
	r.store.patience = requestTimeout
	return r
}

// Endpoints lists the routes as patterns of http.ServeMux.
func Endpoints() (patterns []string) {
	for _, r := range routes() {
		patterns = append(patterns, r.method+" "+r.path)
	}
	return patterns
}

// CacheAtMost limits the memory of parsed schemas.
func (r *Registry) CacheAtMost(bytes int64) *Registry {
	r.parser.limit = bytes
	return r
}

// Limit sets the capacity and a storage quota. Each user owns the subjects that it may register in.
func (r *Registry) Limit(capacity int, storage float64) *Registry {
	r.capacity = capacity
	r.options.Quota = func(request *http.Request) Quota {
		return Quota{Storage: storage, Owns: func(subject string) bool { return r.options.Authorize(request, Register, subject) }}
	}
	return r
}
