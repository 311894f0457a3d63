package iceberg

import (
	"bytes"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// putAvro stores an Avro file with the records that fill encodes.
func (s *Storage) putAvro(ctx context.Context, location, schema string, metadata map[string]any, fill func(*ocf.Writer) error) (size int64, _ error) {
	parsed, err := avro.Parse(schema)
	if err != nil {
		return 0, err
	}
	header := map[string][]byte{"format-version": []byte("2")}
	for name, value := range metadata {
		header[name] = fmt.Append(nil, value)
	}
	var file bytes.Buffer
	// PyIceberg refuses a file that names no codec. The schema's text has the field ids.
	w, err := ocf.NewWriter(&file, parsed, ocf.WithCodec(ocf.DeflateCodec(flate.DefaultCompression)), ocf.WithSchema(schema), ocf.WithMetadata(header))
	if err != nil {
		return 0, err
	}
	if err := errors.Join(fill(w), w.Close()); err != nil {
		return 0, err
	}
	size = int64(file.Len())
	return size, s.Put(ctx, location, bytes.NewReader(file.Bytes()), size)
}

func (s *Storage) openAvro(ctx context.Context, location string, opts ...ocf.ReaderOpt) (*ocf.Reader, error) {
	data, err := s.get(ctx, location)
	if err != nil {
		return nil, err
	}
	r, err := ocf.NewReader(bytes.NewReader(data), opts...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", location, err)
	}
	return r, nil
}

// withoutLogicalTypes leaves the values of a partition as toAvro has made them.
func withoutLogicalTypes() ocf.ReaderOpt {
	var types []avro.SchemaOpt
	for _, name := range []string{"date", "time-micros", "timestamp-micros", "decimal", "uuid"} {
		types = append(types, avro.CustomType{LogicalType: name, Decode: func(v any, _ *avro.SchemaNode) (any, error) { return v, nil }})
	}
	return ocf.WithSchemaOpts(types...)
}

// readAvro visits the records of an Avro file.
func readAvro[T any](ctx context.Context, s *Storage, location string, visit func(T) error, opts ...ocf.ReaderOpt) error {
	r, err := s.openAvro(ctx, location, opts...)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	for {
		var record T
		if err := r.Decode(&record); err == io.EOF { //nolint:errorlint // a wrapped EOF is a file that was cut
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", location, err)
		}
		if err := visit(record); err != nil {
			return err
		}
	}
}
