package share

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/facts"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// InFlight returns the unfinished records of a share partition that this node leads, and
// what waits for them if the group keeps keys in order. It changes nothing. If the
// partition is not open it reads the stored state, and knows no keys.
//
// Errors: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER,
// COORDINATOR_NOT_AVAILABLE.
func (m *Manager) InFlight(ctx context.Context, key state.Key) ([]protocol.InFlight, *facts.KeyOrder, error) {
	img := m.options.Image()
	if _, err := m.options.led(img, key.TopicPartition); err != nil || img.TopicByName(Topic) == nil {
		return nil, nil, err
	}
	if list, order, open := m.openInFlight(key, nil); open {
		return list, order, nil
	}
	ops := []state.Op{{Key: key, State: state.State{LeaderEpoch: state.Unset}}} // fences no leader
	m.Persister.Do(ctx, state.Read, ops)
	switch stored := ops[0]; protocol.CodeOf(stored.Err) {
	case protocol.None:
		if list, order, open := m.openInFlight(key, &stored.State); open {
			return list, order, nil
		}
		return inflight.New(inflight.Rules{}, stored.StartOffset, stored.Batches).InFlight(), nil, nil
	case protocol.InvalidRequest: // the group has not started on the partition
		return nil, nil, nil
	default:
		return nil, nil, stored.Err
	}
}

// openInFlight describes an open partition. One that has only kept its keys may have missed a reset of the
// group, so it counts only if it continues the stored state.
func (m *Manager) openInFlight(key state.Key, stored *state.State) (_ []protocol.InFlight, _ *facts.KeyOrder, open bool) {
	m.mu.Lock()
	p := m.partitions[key]
	m.mu.Unlock()
	if p == nil {
		return nil, nil, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil || p.keysKept != 0 && (stored == nil || !p.continues(*stored)) {
		return nil, nil, false
	}
	return p.window.InFlight(), p.window.KeyOrder(p.readableEnd(), m.options.Elapsed()), true
}

// KeyOrders says what waits in the partitions that members read on this node, for each group that keeps keys in order.
func (m *Manager) KeyOrders(groups []string) map[string][]facts.KeyOrder {
	m.mu.Lock()
	keys := slices.Collect(maps.Keys(m.partitions))
	m.mu.Unlock()
	all, img := map[string][]facts.KeyOrder{}, m.options.Image()
	for _, key := range keys {
		if t := img.TopicByID(key.TopicID); t != nil && slices.Contains(groups, key.Group) {
			if _, order, _ := m.openInFlight(key, nil); order != nil && len(order.Blockers) > 0 {
				order.Topic, order.Partition = t.Name, key.Partition
				all[key.Group] = append(all[key.Group], *order)
			}
		}
	}
	return all
}
