package table

import (
	"io"
	"os"

	"ottla/internal/export/files"
	"ottla/internal/export/iceberg"
	"ottla/internal/schemaregistry/column"
)

// openFile is a Parquet file before its upload.
type openFile struct {
	key       string // of the partition
	partition iceberg.Partition
	rows      int64
	temp      *os.File
	unlinked  bool
	parquet   *files.ParquetWriter
}

func newOpenFile(key string, partition iceberg.Partition, columns *column.Field) (*openFile, error) {
	temp, err := os.CreateTemp("", "ottla-table-")
	if err != nil {
		return nil, stopf("no temporary file: name a folder with room for 256 MiB in TMPDIR (%w)", err)
	}
	// A file without a name does not outlive a killed process. Windows does not allow that.
	unlinked := os.Remove(temp.Name()) == nil
	return &openFile{key: key, partition: partition, temp: temp, unlinked: unlinked, parquet: files.NewParquetWriter(temp, columns)}, nil
}

func (f *openFile) complete(location string) (iceberg.DataFile, error) {
	if err := f.parquet.Close(); err != nil {
		return iceberg.DataFile{}, err
	}
	size, err := f.temp.Seek(0, io.SeekCurrent)
	return iceberg.NewDataFile(location, f.partition, f.rows, size, f.parquet.Stats()), err
}

func (f *openFile) remove() {
	_ = f.temp.Close()
	if !f.unlinked {
		_ = os.Remove(f.temp.Name())
	}
}
