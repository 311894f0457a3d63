package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// The cursors before and after all records.
const (
	CursorStart = "start"
	CursorEnd   = "end"
)

// maxCursor keeps a URL below the 8 KiB that proxies allow.
const maxCursor = 6000

var errCursor = &InputError{errors.New("the position is incomplete, or belongs to other partitions or to a deleted topic. Begin again at the newest or oldest records")}

// formatCursor writes a checksum and the difference of each offset to the one before.
func formatCursor(topicID [16]byte, offsets []int64) string {
	var data []byte
	var last int64
	for _, offset := range offsets {
		data, last = binary.AppendVarint(data, offset-last), offset
	}
	return base64.RawURLEncoding.EncodeToString(append(cursorSum(topicID, data), data...))
}

func cursorSum(topicID [16]byte, data []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(append(topicID[:], data...)))
}

func parseCursor(topicID [16]byte, cursor string) (offsets []int64, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || len(cursor) > maxCursor || len(data) < crc32.Size || !bytes.HasPrefix(data, cursorSum(topicID, data[crc32.Size:])) {
		return nil, false
	}
	var last int64
	for data = data[crc32.Size:]; len(data) > 0; {
		difference, n := binary.Varint(data)
		if n <= 0 {
			return nil, false
		}
		last += difference
		offsets, data = append(offsets, last), data[n:]
	}
	return offsets, true
}

// seek moves scans to a cursor, if there is one. A partition that was added since is all newer.
func seek(scans []*scan, topicID [16]byte, cursor string) error {
	offsets, ok := parseCursor(topicID, cursor)
	for i, s := range scans {
		switch {
		case cursor == "":
		case cursor == CursorEnd:
			s.cursor = s.End
		case cursor == CursorStart, ok && i >= len(offsets):
			s.cursor = s.Start
		case !ok || len(offsets) > len(scans):
			return errCursor
		case s.offline: // it keeps its place for later pages
			s.cursor, s.Start, s.End = offsets[i], offsets[i], offsets[i]
		default:
			s.cursor = clamp(offsets[i], s.logStart, s.End)
			s.Start = min(s.Start, s.cursor) // a range such as -100:end moves between pages
		}
	}
	return nil
}

// PlanReadAfter is PlanRead for all that the pages after a cursor have.
func PlanReadAfter(ctx context.Context, cl *kgo.Client, topic string, partitions []int32, span Span, cursor string) (map[Partition]*fetch.Range, error) {
	log, scans, err := openTopicLog(ctx, cl, topic, partitions, span)
	if err == nil {
		err = cmp.Or(log.offline, seek(scans, log.ID, cursor))
	}
	if err != nil {
		return nil, err
	}
	plan := map[Partition]*fetch.Range{}
	for _, s := range scans {
		plan[Partition{Topic: topic, Number: s.Partition}] = &fetch.Range{TopicID: log.ID, Next: s.cursor, Until: s.End, Epoch: s.epoch}
	}
	if span.Until.Kind == Unset || span.Until == AtEnd {
		markMovable(ctx, cl, plan)
	}
	return plan, nil
}
