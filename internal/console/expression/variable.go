package expression

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// Variable returns a record as Program.Matches takes it, and as the console shows it without
// masks. codec gives the typed form, and may be nil. The error wraps serde.ErrRegistry.
func Variable(ctx context.Context, codec *serde.Codec, r *kgo.Record) (map[string]any, error) {
	headers := map[string]any{}
	for _, h := range r.Headers {
		headers[h.Key] = plainText(h.Value)
	}
	record := map[string]any{"partition": int64(r.Partition), "offset": r.Offset, "timestampMs": r.Timestamp.UnixMilli(), "headers": headers}
	set := func(name string, data []byte, decode func(context.Context, *kgo.Record) (serde.Decoded, error)) error {
		if data == nil {
			return nil
		}
		decoded, err := serde.Decoded{}, serde.ErrNoSchema
		if codec != nil {
			decoded, err = decode(ctx, r)
		}
		switch {
		case errors.Is(err, serde.ErrRegistry):
			return err
		case err == nil:
			record[name], record[name+"AsText"] = decodedValue(decoded), string(decoded.JSON)
		default:
			record[name], record[name+"AsText"] = plainValue(data), plainText(data)
		}
		return nil
	}
	if err := set("key", r.Key, codec.DecodeKey); err != nil {
		return nil, err
	}
	return record, set("value", r.Value, codec.DecodeValue)
}

func decodedValue(d serde.Decoded) any {
	if tree := d.Tree(); tree != nil {
		return tree
	}
	tree, _ := format.ParseTree(d.JSON) // it is valid
	return tree
}

// IsDocument reports whether data is a JSON object or array, perhaps with Python's NaN or Infinity.
func IsDocument(data []byte) bool {
	if bytes.IndexAny(bytes.TrimSpace(data), "{[") != 0 {
		return false
	}
	_, ok := format.StrictJSON(data)
	return ok
}

func plainValue(data []byte) any {
	if IsDocument(data) && utf8.Valid(data) {
		if tree, err := format.ParseTree(data); err == nil {
			return tree
		}
	}
	return plainText(data)
}

func plainText(data []byte) string {
	switch {
	case data == nil:
		return "null"
	case !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0:
		return hex.EncodeToString(data)
	}
	return string(data)
}
