package xsync_test

import (
	"regexp"
	"runtime"
	"sync"
	"testing"

	"ottla/internal/xsync"
)

type (
	passedOn struct{}
	outer    struct{}
	inner    struct{}
)

func (passedOn) Place() (int, string) { return 0, "passedOn" }
func (outer) Place() (int, string)    { return 1, "outer" }
func (inner) Place() (int, string)    { return 2, "inner" }

//nolint:staticcheck // The critical sections are empty, because only their order matters.
func TestOrdered(t *testing.T) {
	var (
		p      xsync.Ordered[sync.Mutex, passedOn]
		a, a2  xsync.Ordered[xsync.QueuedMutex, outer]
		b      xsync.Ordered[sync.RWMutex, inner]
		local  any
		report string
	)
	xsync.WrongOrder = func(message string) { report += message }
	xsync.Local = func() *any { return &local }
	xsync.Callers = func(pcs []uintptr) { runtime.Callers(2, pcs) }
	otherGoroutine := func() { local = nil }
	for name, c := range map[string]struct {
		steps func()
		want  string
	}{
		"in order": {func() {
			a.Lock()
			b.Lock()
			a.Unlock()
			b.Unlock()
			a.Lock()
			a.Unlock()
		}, "^$"},
		"swapped":           {func() { b.Lock(); a.Lock(); a.Unlock(); b.Unlock() }, `outer is taken at \S+_test.go:\d+ .* holds inner since \S+_test.go:\d+$`},
		"after a read lock": {func() { b.RLock(); a.Lock(); a.Unlock(); b.RUnlock() }, "outer is taken .* holds inner"},
		"two read locks":    {func() { b.RLock(); b.RLock(); b.RUnlock(); b.RUnlock() }, "inner is taken .* holds inner"},
		"TryLock": {func() {
			b.Lock()
			a.TryLock()
			a.TryLock()
			b.Unlock()
			a.Unlock()
			a.Lock()
			a.Unlock()
		}, "^$"},
		"two of one kind": {func() {
			a.TryLock()
			a2.TryLock()
			a.Unlock()
			a.Lock()
			a.Unlock()
			a2.Unlock()
		}, "outer is taken .* holds outer"},
		"released by another": {func() { a.Lock(); otherGoroutine(); a.Unlock() }, "outer is released"},
		"rank 0":              {func() { p.Lock(); otherGoroutine(); p.Unlock() }, "^$"},
	} {
		report = ""
		c.steps()
		if !regexp.MustCompile(c.want).MatchString(report) {
			t.Errorf("%s: the report is %q, want %q", name, report, c.want)
		}
	}
}
