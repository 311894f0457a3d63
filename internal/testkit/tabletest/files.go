package tabletest

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/twmb/avro/ocf"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
)

// Storage has all its files in one store.
func Storage(store objstore.Store) *iceberg.Storage {
	return &iceberg.Storage{Open: func(string, iceberg.Credentials) (objstore.Store, error) { return store, nil }}
}

// File returns the object at s3://BUCKET/KEY.
func File(t testing.TB, bucket *objstore.Mem, location string) []byte {
	t.Helper()
	_, key, _ := strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	data, ok := bucket.Bytes(key)
	if !ok {
		t.Fatalf("%s is missing", location)
	}
	return data
}

// Records returns the records of an Avro file.
func Records(t testing.TB, bucket *objstore.Mem, location string) (all []map[string]any) {
	t.Helper()
	r, err := ocf.NewReader(bytes.NewReader(File(t, bucket, location)))
	for err == nil {
		var record map[string]any
		if err = r.Decode(&record); err == nil {
			all = append(all, record)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return all
}

// Entries returns the entries of all manifests of a snapshot.
func Entries(t testing.TB, bucket *objstore.Mem, s *iceberg.Snapshot) (all []map[string]any) {
	t.Helper()
	for _, m := range Records(t, bucket, s.ManifestList) {
		all = append(all, Records(t, bucket, m["manifest_path"].(string))...)
	}
	return all
}
