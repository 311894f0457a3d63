package mirror

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/record"
)

// Each entry of a log, in any format, begins with its offset and its length, and has its magic at this place.
const atMagic = 16

// cutEntry splits the first batch or message off a log. It returns nil if that is incomplete.
func cutEntry(log []byte) (entry, rest []byte, _ error) {
	if len(log) <= atMagic {
		return nil, log, nil
	}
	size := record.OverheadLen + int64(int32(binary.BigEndian.Uint32(log[8:])))
	switch {
	case size <= atMagic:
		return nil, log, fmt.Errorf("an entry has the impossible size %d", size)
	case size > int64(len(log)):
		return nil, log, nil
	}
	return log[:size], log[size:], nil
}

// wholeBatches returns the complete batches of a response. A message of the formats before Kafka 0.11
// becomes one batch with its offsets, which converted counts.
func wholeBatches(response []byte, codecs *record.Codecs) (batches []byte, converted int, _ error) {
	for rest := response; ; {
		entry, after, err := cutEntry(rest)
		if entry == nil {
			return batches, converted, err
		}
		if entry[atMagic] < byte(record.Magic) {
			converted++
			if converted == 1 {
				batches = slices.Clip(batches) // so that the response stays as it is
			}
			entry, err = convert(entry, codecs)
		} else {
			_, _, err = record.Next(entry)
		}
		if rest = after; err != nil {
			return nil, 0, err
		} else if converted > 0 {
			batches = append(batches, entry...)
		} else {
			batches = response[:len(response)-len(rest)]
		}
	}
}

// message is an entry with magic 0 or 1. If it is compressed, its value is a log of messages.
type message struct {
	offset, timestamp int64
	magic, attributes int8
	key, value        []byte
}

// The attributes of a message.
const (
	codecBits     = 7
	appendTimeBit = 8
)

func parseMessage(entry []byte) (m message, _ error) {
	r := kbin.Reader{Src: entry}
	m.offset, m.timestamp = r.Int64(), record.NoTimestamp
	r.Int32()
	if sum := r.Uint32(); sum != crc32.ChecksumIEEE(r.Src) {
		return m, fmt.Errorf("the message at offset %d has a wrong checksum", m.offset)
	}
	if m.magic, m.attributes = r.Int8(), r.Int8(); m.magic == 1 {
		m.timestamp = r.Int64()
	}
	if m.key, m.value = r.NullableBytes(), r.NullableBytes(); r.Complete() != nil || m.magic < 0 || m.magic > 1 {
		return m, fmt.Errorf("the message at offset %d is malformed", m.offset)
	}
	return m, nil
}

func convert(entry []byte, codecs *record.Codecs) (record.Batch, error) {
	outer, err := parseMessage(entry)
	if err != nil {
		return nil, err
	}
	o := record.BuilderOptions{Compression: record.Compression(outer.attributes & codecBits), Level: record.DefaultLevel, Codecs: codecs, MaxTimestamp: record.NoTimestamp}
	inner := []message{outer}
	if o.Compression != record.None {
		if inner, err = outer.unwrap(o.Compression, codecs); err != nil {
			return nil, fmt.Errorf("the compressed message at offset %d: %w", outer.offset, err)
		}
	}
	if outer.magic == 1 && outer.attributes&appendTimeBit != 0 {
		o.TimestampType, o.MaxTimestamp = record.LogAppendTime, outer.timestamp
	}
	o.BaseOffset = inner[0].offset
	b := record.NewBuilder(o)
	for _, m := range inner {
		if m.offset < o.BaseOffset || m.offset-o.BaseOffset > math.MaxInt32 {
			return nil, fmt.Errorf("the compressed message at offset %d has the offset %d", outer.offset, m.offset)
		}
		if o.TimestampType == record.LogAppendTime {
			m.timestamp = outer.timestamp
		}
		b.AppendAt(int32(m.offset-o.BaseOffset), m.timestamp, m.key, m.value)
	}
	return b.Build()
}

// unwrap returns the inner messages with their offsets in the partition.
func (m *message) unwrap(codec record.Compression, codecs *record.Codecs) (inner []message, _ error) {
	if codec == record.LZ4 && m.magic == 0 {
		m.value = withLZ4Checksum(m.value)
	}
	log, err := codecs.Decompress(nil, codec, m.value, record.MaxDecompressedBytes)
	for err == nil && len(log) > 0 {
		var entry []byte
		var one message
		if entry, log, err = cutEntry(log); entry == nil {
			return nil, errors.Join(err, errors.New("it ends inside a message"))
		}
		one, err = parseMessage(entry)
		inner = append(inner, one)
	}
	if err != nil || len(inner) == 0 {
		return nil, errors.Join(err, errors.New("it has no valid messages"))
	}
	if m.magic == 1 { // they are relative, and the wrapper has that of the last
		base := m.offset - inner[len(inner)-1].offset
		for i := range inner {
			inner[i].offset += base
		}
	}
	return inner, nil
}

// withLZ4Checksum corrects the checksum of a frame's header, which Kafka computed wrongly with
// magic 0 (KIP-57). The library does not export that hash, and it has only one byte.
func withLZ4Checksum(frame []byte) []byte {
	const flags, hasSize = 4, 8
	at := flags + 2
	if len(frame) > flags && frame[flags]&hasSize != 0 {
		at += 8
	}
	if len(frame) <= at {
		return frame
	}
	frame = slices.Clone(frame)
	for range 256 {
		if valid, _ := lz4.ValidFrameHeader(frame[:at+1]); valid {
			break
		}
		frame[at]++
	}
	return frame
}
