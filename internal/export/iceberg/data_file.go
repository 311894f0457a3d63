package iceberg

import (
	"unicode/utf8"

	"ottla/internal/schemaregistry/column"
)

// DataFile is a Parquet file as a manifest lists it.
type DataFile struct {
	Content   int32             `avro:"content"`
	Location  string            `avro:"file_path"`
	Format    string            `avro:"file_format"`
	Partition Partition         `avro:"partition"`
	Rows      int64             `avro:"record_count"`
	Bytes     int64             `avro:"file_size_in_bytes"`
	Values    []byField[int64]  `avro:"value_counts"`
	Nulls     []byField[int64]  `avro:"null_value_counts"`
	Lower     []byField[[]byte] `avro:"lower_bounds"`
	Upper     []byField[[]byte] `avro:"upper_bounds"`
}

type byField[T any] struct {
	ID    int `avro:"key"`
	Value T   `avro:"value"`
}

// NewDataFile describes a file whose rows are all in one partition.
func NewDataFile(location string, partition Partition, rows, bytes int64, stats []column.Stats) DataFile {
	f := DataFile{Location: location, Format: "PARQUET", Partition: partition, Rows: rows, Bytes: bytes}
	for _, s := range stats {
		id := s.Field.ID
		f.Values = append(f.Values, byField[int64]{id, rows})
		f.Nulls = append(f.Nulls, byField[int64]{id, s.Nulls})
		if lower, upper := bounds(s); lower != nil && upper != nil {
			f.Lower = append(f.Lower, byField[[]byte]{id, lower})
			f.Upper = append(f.Upper, byField[[]byte]{id, upper})
		}
	}
	return f
}

// bounds returns nil where it has none. Floating-point numbers never have any: engines
// disagree on the order of NaN and -0, and a wrong bound hides rows.
func bounds(s column.Stats) (lower, upper []byte) {
	if !s.Min.Valid {
		return nil, nil
	}
	switch kind := s.Field.Kind; kind {
	case column.Boolean, column.Int, column.Long, column.Decimal, column.Date, column.Time, column.Timestamp, column.TimestampTZ:
		return appendValue(nil, kind, s.Min), appendValue(nil, kind, s.Max)
	case column.String:
		return []byte(string(prefix(s.Min.Bytes))), upperText(s.Max.Bytes)
	}
	return nil, nil
}

// boundRunes is Iceberg's default for the length of a string's bounds.
const boundRunes = 16

func prefix(text []byte) []rune {
	runes := []rune(string(text[:min(len(text), boundRunes*utf8.UTFMax)]))
	return runes[:min(len(runes), boundRunes)]
}

// upperText returns a short text that is not less than text, or nil.
func upperText(text []byte) []byte {
	runes := prefix(text)
	if short := string(runes); len(short) == len(text) {
		return []byte(short)
	}
	for i := len(runes) - 1; i >= 0; i-- {
		runes[i]++
		if utf8.ValidRune(runes[i]) {
			return []byte(string(runes[:i+1]))
		}
	}
	return nil
}
