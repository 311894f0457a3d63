package table

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
)

// The disk with the groups' offsets was not restored. The other record has the key and time of the row.
func TestRestoreIsNoticedBehindASoundCheckpoint(t *testing.T) {
	r := newRestartableRig(t)
	restore := r.copyDisk()
	fill := func(value string) {
		record := &kgo.Record{Key: []byte("a"), Value: []byte(value), Timestamp: noon}
		r.must(r.client.ProduceSync(t.Context(), record).FirstErr())
		r.produceKey("last", 0)
	}
	fill("1")
	r.write(r.options())
	restore()
	fill("2")
	r.compactAway("last", 1)
	r.must(r.writer(r.options()).commitCheckpoints(t.Context(), r.topic(), r.version().state.Positions))
	r.stops("no longer has the record that was read at offset 0")
}

func TestRemainingRecordWithoutARowStopsTheWriter(t *testing.T) {
	r := newRig(t)
	r.produceKey("a", 0)
	r.produceKey("last", 0)
	o := r.options()
	r.write(o)
	r.catalog.Change(func(t *iceberg.Table) { t.Current().ManifestList = t.Snapshots[0].ManifestList })
	r.compactAway("last", 1)
	r.stops("no row with a checksum for offset 0")
	o.AcceptUnverified = true
	r.write(o)
	r.has("_kafka_offset", "2 3")
}

func TestNewestRemainingRecord(t *testing.T) {
	r := newRig(t)
	const log = "...ab.c..............d.efg......"
	for _, key := range log {
		r.produceKey(string(key), 0)
	}
	r.compactAway(".", int64(len(log)-1))
	for end := range len(log) + 1 {
		newest, err := r.options().newestBefore(t.Context(), r.topic(), 0, int64(end))
		r.must(err)
		got := cmp.Or(newest, &kgo.Record{Offset: -1}).Offset
		if want := len(strings.TrimRight(log[:end], ".")) - 1; got != int64(want) {
			t.Errorf("before %d: got %d, want %d", end, got, want)
		}
	}
}

func TestSlowerWriterLowersNoCheckpoint(t *testing.T) {
	r := newRig(t)
	slower := r.resume(r.options())
	r.produceKey("a", 0)
	r.write(r.options())
	r.must(slower.commitCheckpoints(t.Context(), slower.first, slower.start))
	r.compactAway("a", 0)
	r.write(r.options())
	r.has("_kafka_offset", "0 1 2")
}

func TestMatchingRowNeedsNoCheckpoint(t *testing.T) {
	r := newRig(t)
	r.produceKey("a", 0)
	r.produceKey("last", 0)
	r.write(r.options())
	r.compactAway("last", 1)
	r.deleteGroups()
	r.write(r.options())
	r.has("_kafka_offset", "0 1 2 3")
}

// The batch has the row to compare, so that waits until the table has it.
func TestBatchIsComparedAfterItsCommit(t *testing.T) {
	for key, want := range map[string]error{"a": nil, "of an older log": errRewritten} {
		t.Run(key, func(t *testing.T) {
			r := newRig(t)
			r.produceKey("a", 0)
			r.produceKey("last", 0)
			s := r.idleSession(r.options())
			for offset, key := range []string{key, "last"} {
				read := &kgo.Record{Offset: int64(offset), Key: []byte(key), Value: []byte("1"), Timestamp: noon}
				r.must(s.add(t.Context(), read))
				r.must(s.advance(read))
			}
			r.compactAway("last", 1)
			s.connections.Add(1)
			r.must(s.commit(t.Context()))
			r.has("_kafka_offset", "0 1")
			if err := s.verifyPoll(t.Context(), nil); !errors.Is(err, want) {
				t.Fatal(err)
			}
		})
	}
}
