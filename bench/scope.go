package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// scope is the lifetime of a case: its temporary folders and processes.
type scope struct {
	name     string
	cleanups []func()
}

func (s *scope) Helper()                           {}
func (s *scope) Name() string                      { return s.name }
func (s *scope) Failed() bool                      { return false }
func (s *scope) Logf(format string, args ...any)   { fmt.Fprintf(os.Stderr, format+"\n", args...) }
func (s *scope) Fatal(args ...any)                 { panic(scopeError(fmt.Sprint(args...))) }
func (s *scope) Fatalf(format string, args ...any) { panic(scopeError(fmt.Sprintf(format, args...))) }
func (s *scope) Skipf(format string, args ...any)  { s.Fatalf(format, args...) }
func (s *scope) Cleanup(f func())                  { s.cleanups = append(s.cleanups, f) }

// scopeError is the reason why a scope was aborted.
type scopeError string

// TempDir creates a folder that is removed with the scope. BENCH_DIR selects
// the file system: use it if /tmp is in memory, because the data must be on a
// disk.
func (s *scope) TempDir() string { return s.tempDirIn(os.Getenv("BENCH_DIR")) }

func (s *scope) tempDirIn(parent string) string {
	dir, err := os.MkdirTemp(parent, "ottla-bench-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// run calls do and then close.
func (s *scope) run(do func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			why, ok := v.(scopeError)
			if !ok {
				panic(v)
			}
			err = errors.New(string(why))
		}
	}()
	defer s.close()
	return do()
}

// close calls the cleanups in reverse order.
func (s *scope) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
	s.cleanups = nil
}
