package share

import (
	"encoding/hex"
	"reflect"
	"testing"

	"ottla/internal/coordinator"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// TestKafkaRecords writes and applies the bytes that ShareCoordinatorRecordHelpers and
// ShareCoordinatorRecordSerde of Apache Kafka 4.3.1 wrote for the same values.
func TestKafkaRecords(t *testing.T) {
	const (
		snapshotKey = "00000001670100000000000000000000000000000000000007"
		updateKey   = "00010001670100000000000000000000000000000000000007"
		created     = 1_700_000_000_000
		written     = created + 1
	)
	key := state.NewKey("g", someTopic, 7)
	batches := []inflight.Batch{
		{First: 10, Last: 11, State: inflight.Available, Deliveries: 1},
		{First: 12, Last: 15, State: inflight.Acknowledged, Deliveries: 2},
		{First: 16, Last: 17, State: inflight.Archived, Deliveries: 5},
	}
	initial := state.State{StateEpoch: 2, LeaderEpoch: state.Unset, StartOffset: state.Unset, Complete: state.Unset}
	used := state.State{StateEpoch: 2, LeaderEpoch: 3, StartOffset: 10, Complete: 4, Batches: batches[:2]}
	drained := state.State{StateEpoch: 2, LeaderEpoch: 5, StartOffset: 1 << 32}
	s := newShard(t)
	for i, c := range []struct {
		record     coordinator.Record
		key, value string
		want       *stored
	}{
		{
			snapshotRecord(key, stored{State: initial, created: created}, written), snapshotKey,
			"00000000000000000002ffffffffffffffffffffffff0000018bcfe568000000018bcfe568010100",
			&stored{State: initial, created: created, written: written},
		},
		{
			snapshotRecord(key, stored{State: used, snapshotEpoch: 1, created: created}, written), snapshotKey,
			"0000000000010000000200000003000000000000000a0000018bcfe568000000018bcfe5680103" +
				"000000000000000a000000000000000b00000100000000000000000c000000000000000f0200020001000400000004",
			&stored{State: used, snapshotEpoch: 1, offset: 1, created: created, written: written},
		},
		{
			updateRecord(key, 1, state.State{LeaderEpoch: 5, StartOffset: 11, Complete: 6, Batches: batches[2:]}), updateKey,
			"00000000000100000005000000000000000b02000000000000001000000000000000110400050001000400000006",
			&stored{snapshotEpoch: 1, offset: 1, created: created, written: written, updates: 1, State: state.State{
				StateEpoch: 2, LeaderEpoch: 5, StartOffset: 11, Complete: 6, Batches: []inflight.Batch{{First: 11, Last: 11, Deliveries: 1}, batches[1], batches[2]},
			}},
		},
		{
			updateRecord(key, 1, drained), updateKey, "0000000000010000000500000001000000000101000400000000",
			&stored{State: drained, snapshotEpoch: 1, offset: 1, created: created, written: written, updates: 2},
		},
		{tombstone(key), snapshotKey, "", nil},
	} {
		if hex.EncodeToString(c.record.Key) != c.key || hex.EncodeToString(c.record.Value) != c.value {
			t.Fatalf("record %d: wrote %x %x, want %s %s", i, c.record.Key, c.record.Value, c.key, c.value)
		}
		s.write([]coordinator.Record{c.record})
		if got := s.m.states[key]; !reflect.DeepEqual(got, c.want) {
			t.Errorf("after record %d: %+v, want %+v", i, got, c.want)
		}
	}
}
