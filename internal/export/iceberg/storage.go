package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"ottla/internal/objstore"
)

const maxManifestBytes = 64 << 20

// Storage reaches the files of tables by their locations. It is not safe for concurrent use.
type Storage struct {
	// Open returns the store for a value of ottla.bucket.url. The credentials are empty for a folder, and without a Vendor.
	Open func(url string, vended Credentials) (objstore.Store, error)
	// Vendor is nil if Open has credentials of its own.
	Vendor *Vendor
	stores map[access]objstore.Store
}

// access is the arguments of Open.
type access struct {
	url    string
	vended Credentials
}

// Close closes the connections. The next call opens new ones.
func (s *Storage) Close() {
	for _, store := range s.stores {
		if bucket, ok := store.(*objstore.Bucket); ok {
			bucket.Close()
		}
	}
	clear(s.stores)
}

// splitLocation returns the URL of a store, and a key in it.
func splitLocation(location string) (url, key string, _ error) {
	scheme, rest, _ := strings.Cut(location, "://")
	host, key, _ := strings.Cut(rest, "/")
	switch scheme {
	case "s3", "s3a", "s3n", "gs":
		return "s3://" + host, key, nil
	case "abfs", "abfss", "wasb", "wasbs":
		container, server, _ := strings.Cut(host, "@")
		account, _, _ := strings.Cut(server, ".")
		return "azure://" + account + "/" + container, key, nil
	}
	names := strings.Split(strings.TrimPrefix(strings.TrimPrefix(location, "file:"), "//"), "/")
	if names[0] != "" || len(names) < 4 {
		return "", "", fmt.Errorf("%w: %s is not in S3, Azure or a folder", ErrUnsupported, location)
	}
	// The store is the table's folder. It refuses to write if that is empty, as it is when the catalog has another disk.
	folder := strings.Join(names[:len(names)-2], "/")
	return "file://" + strings.ReplaceAll(folder, "%", "%25"), strings.Join(names[len(names)-2:], "/"), nil
}

func (s *Storage) locate(ctx context.Context, location string) (a access, key string, err error) {
	if a.url, key, err = splitLocation(location); err != nil || s.Vendor == nil || strings.HasPrefix(a.url, "file:") {
		return a, key, err
	}
	if s.Vendor.due() {
		s.Close()
		if err := s.Vendor.renew(ctx); err != nil {
			return a, key, err
		}
	}
	if a.vended, err = s.Vendor.credentials(ctx, location); err != nil {
		return a, key, a.unusable(err)
	}
	return a, key, nil
}

func (a access) unusable(reason error) error {
	return fmt.Errorf("%w: its files are in %s: %w", ErrUnsupported, a.url, reason)
}

// use makes requests to a store. After a failure, the next ones have new credentials: the old ones may be revoked.
func (s *Storage) use(a access, requests func(objstore.Store) error) (err error) {
	store := s.stores[a]
	if store == nil {
		if store, err = s.Open(a.url, a.vended); err != nil {
			return a.unusable(err)
		}
		if s.stores == nil {
			s.stores = map[access]objstore.Store{}
		}
		s.stores[a] = store
	}
	if err = requests(store); err == nil || a.vended == (Credentials{}) || errors.Is(err, objstore.ErrNotFound) {
		return err
	}
	s.Vendor.renewAt = time.Time{}
	return fmt.Errorf("with the credentials that the catalog has vended: %w", err)
}

// Put stores a file.
func (s *Storage) Put(ctx context.Context, location string, body io.ReaderAt, size int64) error {
	a, key, err := s.locate(ctx, location)
	if err != nil {
		return err
	}
	return s.use(a, func(store objstore.Store) error { return store.Put(ctx, key, body, size) })
}

func (s *Storage) deleteAll(ctx context.Context, locations []string) error {
	byStore := map[access][]string{}
	for _, location := range locations {
		a, key, err := s.locate(ctx, location)
		if err != nil {
			return err
		}
		byStore[a] = append(byStore[a], key)
	}
	for a, keys := range byStore {
		each := func(yield func(string, error) bool) {
			for _, key := range keys {
				if !yield(key, nil) {
					return
				}
			}
		}
		if err := s.use(a, func(store objstore.Store) error { return objstore.DeleteAll(ctx, store, each) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *Storage) getRange(ctx context.Context, location string, pos, length int64) (body io.ReadCloser, _ error) {
	a, key, err := s.locate(ctx, location)
	if err != nil {
		return nil, err
	}
	err = s.use(a, func(store objstore.Store) (err error) {
		body, err = store.Get(ctx, key, pos, length)
		return err
	})
	return body, err
}

func (s *Storage) get(ctx context.Context, location string) ([]byte, error) {
	body, err := s.getRange(ctx, location, 0, -1)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxManifestBytes))
	if len(data) == maxManifestBytes {
		err = fmt.Errorf("%w: %s has more than %d bytes: rewrite its manifests", ErrUnsupported, location, maxManifestBytes)
	}
	return data, errors.Join(err, body.Close())
}
