package iceberg

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// ListedFile is a data file in the manifest of any engine.
type ListedFile map[string]any

// listedEntry is an entry in the manifest of any engine.
type listedEntry map[string]any

func (e listedEntry) deleted() bool { return e["status"] == int32(statusDeleted) }

func (e listedEntry) file() ListedFile {
	file, _ := e["data_file"].(map[string]any)
	return file
}

// readEntries fails for a manifest that was cut between two blocks.
func (s *Storage) readEntries(ctx context.Context, m manifest, visit func(listedEntry) error) error {
	missing := m.liveFiles()
	err := readAvro(ctx, s, m.location(), func(e map[string]any) error {
		if !listedEntry(e).deleted() {
			missing--
		}
		return visit(e)
	})
	if err == nil && missing > 0 {
		return fmt.Errorf("%s does not have the %d files that its list says", m.location(), m.liveFiles())
	}
	return err
}

// BuildsOn reports whether the files of a snapshot prove where it comes from: its list names
// a parent, or its manifests have a file that was added with a sequence number.
func (s *Storage) BuildsOn(ctx context.Context, snapshot *Snapshot, parent, sequence int64) (proven bool, _ error) {
	named, err := s.ListHeader(ctx, snapshot, "parent-snapshot-id")
	if err != nil || named == strconv.FormatInt(parent, 10) {
		return err == nil, err
	}
	list, err := s.readList(ctx, snapshot)
	for i := 0; i < len(list) && err == nil && !proven; i++ {
		switch added := list[i].number("sequence_number"); {
		case added == sequence:
			proven = true
		case added > sequence:
			err = s.readEntries(ctx, list[i], func(e listedEntry) error {
				proven = proven || e["sequence_number"] == sequence
				return nil
			})
		}
	}
	return proven, err
}

// EachParquetFile visits those of a snapshot. It applies no delete files.
func (s *Storage) EachParquetFile(ctx context.Context, snapshot *Snapshot, visit func(ListedFile) error) error {
	list, err := s.readList(ctx, snapshot)
	for i := 0; i < len(list) && err == nil; i++ {
		if list[i].number("content") != 0 {
			continue
		}
		err = s.readEntries(ctx, list[i], func(e listedEntry) error {
			if e.deleted() || e.file()["file_format"] != "PARQUET" {
				return nil
			}
			return visit(e.file())
		})
	}
	return err
}

// MayHave reports whether the bounds of an int, long or timestamp column admit a value.
func (f ListedFile) MayHave(id int, value int64) bool {
	return f.bound("lower_bounds", id, value) <= value && f.MayReach(id, value)
}

// MayReach reports whether they admit that value or a higher one.
func (f ListedFile) MayReach(id int, value int64) bool {
	return value <= f.bound("upper_bounds", id, value)
}

func (f ListedFile) bound(side string, id int, unknown int64) int64 {
	bounds, _ := f[side].([]any)
	for _, b := range bounds {
		pair, _ := b.(map[string]any)
		switch value, _ := pair["value"].([]byte); {
		case pair["key"] != int32(id):
		case len(value) == 4:
			return int64(int32(binary.LittleEndian.Uint32(value)))
		case len(value) == 8:
			return int64(binary.LittleEndian.Uint64(value))
		}
	}
	return unknown
}

// Location is where the file is stored.
func (f ListedFile) Location() string {
	location, _ := f["file_path"].(string)
	return location
}

type readerAt func(p []byte, pos int64) (int, error)

func (r readerAt) ReadAt(p []byte, pos int64) (int, error) { return r(p, pos) }

// Reader makes a request for each read.
func (s *Storage) Reader(ctx context.Context, f ListedFile) *io.SectionReader {
	size, _ := f["file_size_in_bytes"].(int64)
	read := func(p []byte, pos int64) (int, error) {
		body, err := s.getRange(ctx, f.Location(), pos, int64(len(p)))
		if err != nil {
			return 0, err
		}
		n, err := io.ReadFull(body, p)
		return n, errors.Join(err, body.Close())
	}
	return io.NewSectionReader(readerAt(read), 0, size)
}
