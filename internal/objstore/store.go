// Package objstore keeps immutable objects under keys: in an S3 bucket, in Azure Blob Storage,
// in a folder, or in memory.
//
// Start reading at Store, then Open, s3.go and folder.go. Mem and Faulty are for tests.
package objstore

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
)

// ErrNotFound means that the store is there and has no object with the key. A missing
// bucket or folder is another error.
var ErrNotFound = errors.New("no such object")

// Store is a set of objects. A key is a path of names that are separated by "/". No name
// is empty or begins with a dot, and no key is a folder of another. All methods may be
// called concurrently. A Put or Delete that failed may still take effect, even later.
type Store interface {
	// Put stores the first size bytes of body, atomically and durably. It may read them
	// more than once, but not after it has returned.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64) error
	// Get reads length bytes from pos with one request; length -1 reads to the end. ctx
	// also applies to the body, which ends early, with io.EOF, if the object does. A broken
	// transfer is an error other than io.EOF and io.ErrUnexpectedEOF.
	Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error)
	// List yields the objects whose keys begin with prefix, in ascending order of keys. An
	// error ends it.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Folders returns the sorted names of the folders directly below prefix, which is empty
	// or ends in "/".
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Delete removes an object. A missing key is no error.
	Delete(ctx context.Context, key string) error
}

// Object is an entry of a listing.
type Object struct {
	Key  string
	Size int64
}

// Op is a kind of call. Folders counts as OpList.
type Op string

// The kinds of calls.
const (
	OpPut    Op = "put"
	OpGet    Op = "get"
	OpList   Op = "list"
	OpDelete Op = "delete"
)

// Prefixed returns the part of s below the folder prefix, with keys relative to it.
func Prefixed(s Store, prefix string) Store {
	if prefix == "" {
		return s
	}
	return prefixed{s, strings.TrimSuffix(prefix, "/") + "/"}
}

type prefixed struct {
	store  Store
	prefix string
}

func (p prefixed) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	return p.store.Put(ctx, p.prefix+key, body, size)
}

func (p prefixed) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	return p.store.Get(ctx, p.prefix+key, pos, length)
}

func (p prefixed) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for o, err := range p.store.List(ctx, p.prefix+prefix) {
			o.Key = strings.TrimPrefix(o.Key, p.prefix)
			if !yield(o, err) {
				return
			}
		}
	}
}

func (p prefixed) Folders(ctx context.Context, prefix string) ([]string, error) {
	return p.store.Folders(ctx, p.prefix+prefix)
}

func (p prefixed) Delete(ctx context.Context, key string) error {
	return p.store.Delete(ctx, p.prefix+key)
}
