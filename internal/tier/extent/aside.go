package extent

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strings"

	"ottla/internal/objstore"
)

// Asides is the folder of the histories that were set aside. Each object is a Head and its CRC-32C.
const Asides = "aside/"

// maxHead limits the memory for reading a head.
const maxHead = 16 << 20

// AsideName names the history of a head that has extents: TOPIC-ID/PARTITION/LAST-EXTENT.
func AsideName(h *Head) string {
	last, _ := h.Last()
	return strings.TrimPrefix(Objects{Key: h.Key}.Path(last.Name), Data)
}

// WriteAside stores a head under its AsideName.
func WriteAside(ctx context.Context, root objstore.Store, h *Head) error {
	data := h.Append(nil)
	data = binary.BigEndian.AppendUint32(data, crc32.Checksum(data, castagnoli))
	return root.Put(ctx, Asides+AsideName(h), bytes.NewReader(data), int64(len(data)))
}

// ReadAside returns what WriteAside has stored.
func ReadAside(ctx context.Context, root objstore.Store, name string) (h Head, err error) {
	for range attempts {
		if h, err = readAside(ctx, root, Asides+name); !IsDamage(err) {
			break
		}
	}
	return h, err
}

func readAside(ctx context.Context, root objstore.Store, key string) (h Head, _ error) {
	body, err := root.Get(ctx, key, 0, -1)
	if errors.Is(err, objstore.ErrNotFound) {
		return h, &DamageError{Object: key, Err: err}
	} else if err != nil {
		return h, err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxHead))
	if err := errors.Join(err, body.Close()); err != nil {
		return h, err
	}
	end := len(data) - crc32.Size
	if end < 0 || crc32.Checksum(data[:end], castagnoli) != binary.BigEndian.Uint32(data[end:]) {
		return h, &DamageError{Object: key, Err: errors.New("the checksum does not match")}
	}
	if h, err = ParseHead(data[:end]); err != nil {
		return h, &DamageError{Object: key, Err: err}
	}
	return h, nil
}
