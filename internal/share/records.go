package share

import (
	"bytes"

	"ottla/internal/coordinator"
	"ottla/internal/recordschema"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

func tombstone(k state.Key) coordinator.Record {
	return coordinator.Record{Key: (&SnapshotKey{k.Group, k.TopicID, k.Partition}).Append(nil)}
}

func snapshotRecord(k state.Key, s stored, now int64) coordinator.Record {
	r := tombstone(k)
	r.Value = recordschema.AppendVersioned(nil, &SnapshotValue{
		SnapshotEpoch: s.snapshotEpoch, StateEpoch: s.StateEpoch, LeaderEpoch: s.LeaderEpoch, StartOffset: s.StartOffset,
		DeliveryCompleteCount: s.Complete, CreateTimestamp: s.created, WriteTimestamp: now, StateBatches: toRecord(s.Batches),
	}, 0)
	return r
}

func updateRecord(k state.Key, snapshotEpoch int32, s state.State) coordinator.Record {
	const usual = 64 // bytes of a key, or of a value with one batch
	return coordinator.Record{
		Key: (&UpdateKey{k.Group, k.TopicID, k.Partition}).Append(make([]byte, 0, usual)),
		Value: recordschema.AppendVersioned(make([]byte, 0, usual), &UpdateValue{
			SnapshotEpoch: snapshotEpoch, LeaderEpoch: s.LeaderEpoch, StartOffset: s.StartOffset,
			DeliveryCompleteCount: s.Complete, StateBatches: toRecord(s.Batches),
		}, 0),
	}
}

func toRecord(batches []inflight.Batch) (list []StateBatch) {
	for _, b := range batches {
		list = append(list, StateBatch{FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Deliveries})
	}
	return list
}

// fromRecord drops invalid ranges, which Kafka stores without a check.
func fromRecord(list []StateBatch) (batches []inflight.Batch) {
	for _, s := range list {
		b := inflight.Batch{First: s.FirstOffset, Last: s.LastOffset, State: inflight.State(s.DeliveryState), Deliveries: s.DeliveryCount}
		if !invalidBatch(b) {
			batches = append(batches, b)
		}
	}
	return batches
}

// Apply folds a snapshot, an update or a tombstone.
func (m *machine) Apply(r coordinator.Record, o coordinator.Origin) error {
	m.end = o.Offset + 1
	if bytes.HasPrefix(r.Key, []byte{0, 1}) {
		return m.applyUpdate(r)
	}
	var k SnapshotKey
	if err := k.Parse(r.Key); err != nil {
		return err
	}
	key := state.NewKey(k.GroupID, k.TopicID, k.Partition)
	if r.Value == nil {
		m.bytes.Add(-m.states[key].bytes(key))
		delete(m.states, key)
		return nil
	}
	v := NewSnapshotValue()
	if err := recordschema.ParseVersioned(r.Value, v); err != nil {
		return err
	}
	s := &stored{snapshotEpoch: v.SnapshotEpoch, offset: o.Offset, created: v.CreateTimestamp, written: v.WriteTimestamp, State: state.State{
		StateEpoch: v.StateEpoch, LeaderEpoch: v.LeaderEpoch, StartOffset: v.StartOffset, Complete: v.DeliveryCompleteCount,
		Batches: inflight.Merge(nil, fromRecord(v.StateBatches), v.StartOffset),
	}}
	m.bytes.Add(s.bytes(key) - m.states[key].bytes(key))
	m.states[key] = s
	return nil
}

// applyUpdate ignores an update whose snapshot was pruned. A newer snapshot or a
// tombstone follows it.
func (m *machine) applyUpdate(r coordinator.Record) error {
	var k UpdateKey
	if err := k.Parse(r.Key); err != nil {
		return err
	}
	v := NewUpdateValue()
	if err := recordschema.ParseVersioned(r.Value, v); err != nil {
		return err
	}
	key := state.NewKey(k.GroupID, k.TopicID, k.Partition)
	if s := m.states[key]; s != nil {
		before := s.bytes(key)
		s.State = merged(s.State, state.State{LeaderEpoch: v.LeaderEpoch, StartOffset: v.StartOffset, Complete: v.DeliveryCompleteCount, Batches: fromRecord(v.StateBatches)})
		s.updates++
		m.bytes.Add(s.bytes(key) - before)
	}
	return nil
}

// The memory of a stored state, in bytes.
const (
	storedBytes = 192
	batchBytes  = 24
)

// bytes returns about how much memory s takes, 0 for nil.
func (s *stored) bytes(key state.Key) int64 {
	if s == nil {
		return 0
	}
	return int64(storedBytes + len(key.Group) + cap(s.Batches)*batchBytes)
}
