package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"ottla/internal/objstore"
)

const maxManifestBytes = 64 << 20

// Storage reaches the files of tables by their locations. It deletes nothing.
type Storage struct {
	// Open returns the store for a value of ottla.bucket.url. It is called once for each.
	Open   func(url string) (objstore.Store, error)
	stores map[string]objstore.Store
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

func (s *Storage) locate(location string) (_ objstore.Store, key string, _ error) {
	url, key, err := splitLocation(location)
	if store := s.stores[url]; store != nil || err != nil {
		return store, key, err
	}
	store, err := s.Open(url)
	if err != nil {
		return nil, "", fmt.Errorf("%w: its files are in %s: %w", ErrUnsupported, url, err)
	}
	if s.stores == nil {
		s.stores = map[string]objstore.Store{}
	}
	s.stores[url] = store
	return store, key, nil
}

// Put stores a file.
func (s *Storage) Put(ctx context.Context, location string, body io.ReaderAt, size int64) error {
	store, key, err := s.locate(location)
	if err != nil {
		return err
	}
	return store.Put(ctx, key, body, size)
}

func (s *Storage) getRange(ctx context.Context, location string, pos, length int64) (io.ReadCloser, error) {
	store, key, err := s.locate(location)
	if err != nil {
		return nil, err
	}
	return store.Get(ctx, key, pos, length)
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
