package objstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/btree"
)

// Mem is a Store in memory, for tests and the simulator.
type Mem struct {
	mu      sync.Mutex
	objects *btree.Map[string, []byte]
}

// NewMem returns an empty store.
func NewMem() *Mem { return &Mem{objects: new(btree.Map[string, []byte])} }

// Clone returns an independent store with the same objects, in constant time.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Mem{objects: m.objects.Copy()}
}

// Bytes returns the content of an object, which must not be changed.
func (m *Mem) Bytes(key string) (content []byte, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.objects.Get(key)
}

// Set stores content without copying it.
func (m *Mem) Set(key string, content []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects.Set(key, content)
}

// Remove removes an object.
func (m *Mem) Remove(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects.Delete(key)
}

// Objects returns what List yields.
func (m *Mem) Objects(prefix string) (objects []Object) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects.Ascend(prefix, func(key string, content []byte) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		objects = append(objects, Object{key, int64(len(content))})
		return true
	})
	return objects
}

// Put implements Store.
func (m *Mem) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	content, err := readBody(ctx, key, body, size)
	if err == nil {
		m.Set(key, content)
	}
	return err
}

func readBody(ctx context.Context, key string, body io.ReaderAt, size int64) ([]byte, error) {
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), content); err != nil {
		return nil, fmt.Errorf("put %s: %w", key, err)
	}
	return content, ctx.Err()
}

// Get implements Store.
func (m *Mem) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	content, err := m.read(ctx, key, pos, length)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (m *Mem) read(ctx context.Context, key string, pos, length int64) ([]byte, error) {
	content, ok := m.Bytes(key)
	if !ok {
		return nil, fmt.Errorf("get %s: %w", key, ErrNotFound)
	}
	content = content[min(pos, int64(len(content))):]
	if length >= 0 {
		content = content[:min(length, int64(len(content)))]
	}
	return content, ctx.Err()
}

// List implements Store.
func (m *Mem) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) { yieldAll(m.Objects(prefix), ctx.Err(), yield) }
}

func yieldAll(objects []Object, err error, yield func(Object, error) bool) {
	if err != nil {
		yield(Object{}, err)
		return
	}
	for _, o := range objects {
		if !yield(o, nil) {
			return
		}
	}
}

// Folders implements Store.
func (m *Mem) Folders(ctx context.Context, prefix string) ([]string, error) {
	return foldersOf(m.Objects(prefix), prefix), ctx.Err()
}

func foldersOf(objects []Object, prefix string) (names []string) {
	for _, o := range objects {
		if name, _, ok := strings.Cut(o.Key[len(prefix):], "/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Delete implements Store.
func (m *Mem) Delete(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	m.Remove(key)
	return nil
}
