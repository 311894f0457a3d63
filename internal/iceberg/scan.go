package iceberg

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
)

// ListedFile is a data file in the manifest of any engine.
type ListedFile map[string]any

// EachParquetFile visits those of a snapshot. It applies no delete files.
func (s *Storage) EachParquetFile(ctx context.Context, snapshot *Snapshot, visit func(ListedFile) error) error {
	list, err := s.readList(ctx, snapshot)
	for i := 0; i < len(list) && err == nil; i++ {
		if list[i].number("content") != 0 {
			continue
		}
		err = readAvro(ctx, s, list[i].location(), func(e map[string]any) error {
			file, _ := e["data_file"].(map[string]any)
			if e["status"] == int32(statusDeleted) || file["file_format"] != "PARQUET" {
				return nil
			}
			return visit(file)
		})
	}
	return err
}

// MayHave reports whether the bounds of an int, long or timestamp column admit a value.
func (f ListedFile) MayHave(id int, value int64) bool {
	return f.bound("lower_bounds", id, value) <= value && value <= f.bound("upper_bounds", id, value)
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
