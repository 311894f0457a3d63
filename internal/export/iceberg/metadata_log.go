package iceberg

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"ottla/internal/objstore"
)

// MetadataFile is an earlier version of a table. A catalog usually keeps the last hundred.
type MetadataFile struct {
	Location string `json:"metadata-file"`
}

// Descends reports whether the current snapshot has an ancestor. It finds the
// parents of expired snapshots in the metadata log, and is false if that does not reach far enough.
func (t *Table) Descends(ctx context.Context, s *Storage, ancestor, sequence int64) (bool, error) {
	oldest := t.Current()
	for snapshot := range t.Ancestors {
		oldest = snapshot
	}
	for _, file := range slices.Backward(t.MetadataLog) {
		if oldest == nil || oldest.Sequence <= sequence {
			break
		}
		earlier, err := s.readMetadata(ctx, file.Location)
		if errors.Is(err, objstore.ErrNotFound) {
			continue
		} else if err != nil {
			return false, fmt.Errorf("reading %s: %w", file.Location, err)
		}
		earlier.SnapshotID = oldest.ID
		for snapshot := range earlier.Ancestors {
			if oldest = snapshot; oldest.Parent == ancestor {
				return true, nil
			}
		}
		if earlier.LastSequence <= sequence {
			break
		}
	}
	return false, nil
}

func (s *Storage) readMetadata(ctx context.Context, location string) (*Table, error) {
	data, err := s.get(ctx, location)
	if err != nil {
		return nil, err
	}
	var text io.Reader = bytes.NewReader(data)
	if unzipped, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		text = io.LimitReader(unzipped, maxManifestBytes)
	}
	t := new(Table)
	return t, json.NewDecoder(text).Decode(t)
}
