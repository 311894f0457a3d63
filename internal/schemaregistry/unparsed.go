package schemaregistry

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ottla/internal/health"
	"ottla/internal/xsync"
)

// Another registry may have stored schemas that this one cannot parse. This file finds them before a client does.

const (
	watchInterval = 2 * time.Second
	// maxUnparsedNames limits the versions that the finding and the log name.
	maxUnparsedNames = 100
)

// Watch parses the stored versions in the background until Close, and passes what it finds to
// warn. led returns the end of Topic if this node leads it, so that only one node does the work.
func (r *Registry) Watch(led func() (end int64, leads bool), warn func([]health.Finding)) {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	if ctx := r.store.ctx; ctx.Err() == nil {
		r.store.rounds.Go(func() { r.watch(ctx, led, warn) })
	}
}

func (r *Registry) watch(ctx context.Context, led func() (int64, bool), warn func([]health.Finding)) {
	const nothing = -1
	logged := map[versionKey]bool{}
	for checked := int64(nothing); xsync.Sleep(ctx, watchInterval); {
		switch end, leads := led(); {
		case !leads && checked != nothing:
			checked = nothing
			warn(nil)
		case leads && end != checked:
			if found, err := r.findUnparsed(ctx, logged); err == nil {
				checked = end
				warn(unparsedWarnings(found))
			}
		}
	}
}

// findUnparsed leaves out the deleted versions. It logs the reason for a version that is not in logged, and adds it.
func (r *Registry) findUnparsed(ctx context.Context, logged map[versionKey]bool) (found []versionKey, _ error) {
	waiting, cancel := context.WithTimeout(ctx, requestTimeout)
	s, err := r.store.sync(waiting)
	cancel()
	if err != nil {
		return nil, err
	}
	var busy time.Duration
	for v := range s.all {
		if v.Deleted || v.parses.Load() {
			continue
		}
		began := r.options.Now()
		_, err := r.parser.parse(ctx, s, v.Subject, v.content) // it must not push the schemas in use out of the cache
		v.parses.Store(err == nil)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			found = append(found, v.name())
		}
		if err != nil && !logged[v.name()] && len(logged) < maxUnparsedNames {
			logged[v.name()] = true
			r.options.Log.Warn("the schema registry cannot parse a stored schema", "subject", v.Subject, "version", v.Version, "error", err)
		}
		if busy += min(r.options.Now().Sub(began).Abs(), time.Second); busy > 10*time.Millisecond { // at most a quarter of a processor
			xsync.Sleep(ctx, 3*busy)
			busy = 0
		}
	}
	return found, nil
}

func unparsedWarnings(found []versionKey) []health.Finding {
	if len(found) == 0 {
		return nil
	}
	var names []string
	for _, v := range found[:min(len(found), maxUnparsedNames)] {
		names = append(names, fmt.Sprintf("%.300q version %d", v.Subject, v.Version))
	}
	return []health.Finding{{
		Code:    health.SchemasUnparsed,
		Message: fmt.Sprintf("the registry cannot parse %d of its schemas. It serves their text, but cannot compare them or decode their records", len(found)),
		Detail:  strings.Join(names, ", "),
		Remedy:  "the log of the leader of " + Topic + " has the reasons. When no producer uses such a version any more, delete it with 'ottla schema delete', which keeps its id readable",
	}}
}
