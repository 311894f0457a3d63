package objstore

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"iter"
	"sync"
	"time"

	"ottla/internal/xsync"
)

// Faulty is a view of a Mem that counts its calls, and delays or fails chosen ones.
type Faulty struct {
	mem *Mem

	mu     sync.Mutex
	hook   Hook
	counts map[Op]int
}

// Hook decides the fault of a call before the call takes effect. It may block.
type Hook func(context.Context, Call) Fault

// Call is a call of a Store. Key is the prefix of a listing, Length the size of a Put.
type Call struct {
	Op          Op
	Key         string
	Pos, Length int64
}

// Fault is what happens to a call. The zero value lets it succeed at once.
type Fault struct {
	// Delay comes first. The end of the call's context ends it, and fails the call.
	Delay time.Duration
	// Err fails the call, which then has no effect.
	Err error
	// Effect is handed the effect of a Put or Delete before Delay, and applies it when it
	// likes, whatever the caller is told.
	Effect func(apply func())
	// Body replaces a copy of what a Get returns. The new body ends with the error, if any.
	Body func([]byte) ([]byte, error)
	// Listed is the store that a listing shows, such as an earlier Clone.
	Listed *Mem
}

// NewFaulty returns a view of mem. hook may be nil.
func NewFaulty(mem *Mem, hook Hook) *Faulty {
	return &Faulty{mem: mem, hook: hook, counts: map[Op]int{}}
}

// SetHook replaces the hook for later calls.
func (f *Faulty) SetHook(hook Hook) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hook = hook
}

// Count returns the number of calls of a kind so far, including failed ones.
func (f *Faulty) Count(op Op) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts[op]
}

func (f *Faulty) decide(ctx context.Context, c Call) Fault {
	f.mu.Lock()
	f.counts[c.Op]++
	hook := f.hook
	f.mu.Unlock()
	if hook == nil || ctx.Err() != nil {
		return Fault{}
	}
	return hook(ctx, c)
}

// wait returns the error of the call after its delay.
func (f Fault) wait(ctx context.Context) error {
	if f.Delay > 0 {
		xsync.Sleep(ctx, f.Delay)
	}
	return cmp.Or(ctx.Err(), f.Err)
}

func (f Fault) change(ctx context.Context, apply func()) error {
	if f.Effect != nil {
		f.Effect(apply)
		return f.wait(ctx)
	}
	err := f.wait(ctx)
	if err == nil {
		apply()
	}
	return err
}

// Put implements Store.
func (f *Faulty) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	content, err := readBody(ctx, key, body, size)
	if err != nil {
		return err
	}
	return f.decide(ctx, Call{Op: OpPut, Key: key, Length: size}).change(ctx, func() { f.mem.Set(key, content) })
}

// Delete implements Store.
func (f *Faulty) Delete(ctx context.Context, key string) error {
	return f.decide(ctx, Call{Op: OpDelete, Key: key}).change(ctx, func() { f.mem.Remove(key) })
}

// Get implements Store.
func (f *Faulty) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	fault := f.decide(ctx, Call{OpGet, key, pos, length})
	if err := fault.wait(ctx); err != nil {
		return nil, err
	}
	content, err := f.mem.read(ctx, key, pos, length)
	if err != nil {
		return nil, err
	}
	if fault.Body != nil {
		content, err = fault.Body(bytes.Clone(content))
	}
	return io.NopCloser(io.MultiReader(bytes.NewReader(content), failingReader{cmp.Or(err, io.EOF)})), nil
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// List implements Store.
func (f *Faulty) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		objects, err := f.list(ctx, prefix)
		yieldAll(objects, err, yield)
	}
}

// Folders implements Store.
func (f *Faulty) Folders(ctx context.Context, prefix string) ([]string, error) {
	objects, err := f.list(ctx, prefix)
	return foldersOf(objects, prefix), err
}

func (f *Faulty) list(ctx context.Context, prefix string) ([]Object, error) {
	fault := f.decide(ctx, Call{Op: OpList, Key: prefix})
	if err := fault.wait(ctx); err != nil {
		return nil, err
	}
	return cmp.Or(fault.Listed, f.mem).Objects(prefix), nil
}
