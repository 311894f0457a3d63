package replica

import (
	"errors"
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/storage"
)

// This file decides whether a replica without a log may begin an empty one.

var errLost = errors.New("its folder is missing")

const lostRemedy = "put it back and restart, or start a broker with another replica. If the partition still has no leader, " +
	"run 'ottla cluster elect --unclean --topic %s --execute', which elects a remaining replica or begins the partition empty"

func (m *Manager) createLog(tp storage.TopicPartition, part *metadata.Partition, c *config.Topic) (*storage.Log, error) {
	dir, _ := part.Directory(m.options.NodeID)
	electedEmpty := dir == metadata.DirUnassigned && part.Recovering && m.electable(part)
	replicated := len(part.Replicas) > 1
	stepsBack := replicated && !electedEmpty && m.stepsBack(part, c.UncleanLeader)
	if broken := m.options.Storage.BrokenBy(tp.Topic, tp.Partition); broken != nil && stepsBack {
		return nil, fmt.Errorf("%w or damaged: %w", errLost, broken)
	} else if broken != nil && replicated {
		if err := m.options.Storage.SetAsideBroken(tp); err != nil {
			return nil, err
		}
	}
	absence := m.options.Storage.Missing(tp.Topic, tp.Partition)
	// In doubt, the folder counts as missing if there is another replica. A false alarm then costs
	// little, while an empty leader would lose all records.
	missing := absence == storage.SurelyMissing || absence == storage.MaybeMissing && replicated
	switch {
	case electedEmpty && !m.options.Storage.AllOnline():
		return nil, fmt.Errorf("%w, and may be in the log dir that is offline: repair that dir, or remove it from log.dirs, and restart", errLost)
	case missing && (stepsBack || !replicated && !electedEmpty && m.needed(part, c)):
		return nil, fmt.Errorf("%w: "+lostRemedy, errLost, tp.Topic)
	case dir == metadata.DirMigrating, dir == metadata.DirUnassigned, m.replaced(dir, part, c), missing && m.gone(dir):
		dir = metadata.UUID{}
	case m.gone(dir):
		return nil, fmt.Errorf("its folder or its disk is gone: "+lostRemedy, tp.Topic)
	case dir == metadata.DirLost:
		return nil, errors.New("its log dir is lost")
	}
	if absence != storage.NotMissing {
		m.options.Log.Warn("a checkpoint lists a partition whose folder is missing; the replica begins empty", "topic", tp.Topic, "partition", tp.Partition)
	}
	if !missing && absence == storage.MaybeMissing && m.needed(part, c) {
		m.mu.Lock()
		m.emptied = append(m.emptied, tp.Topic)
		m.mu.Unlock()
	}
	if dir == (metadata.UUID{}) && m.options.ChooseDir != nil {
		dir = m.options.ChooseDir(m.image.Load(), tp)
	}
	return m.options.Storage.Create(tp, *c, dir)
}

// electable tells whether the controller may elect this node's replica, because it believes that the
// replica has the committed records.
func (m *Manager) electable(part *metadata.Partition) bool {
	id := m.options.NodeID
	return slices.Contains(part.ISR, id) || slices.Contains(part.ELR, id) || part.Leader == metadata.NoLeader && slices.Contains(part.LastKnownELR, id)
}

// needed tells whether a replica that has lost its log must stay offline. If the controller elected it,
// the others would truncate their logs to its empty one. If it is the partition's only replica, it
// stays offline unless the topic allows unclean elections.
func (m *Manager) needed(part *metadata.Partition, c *config.Topic) bool {
	if len(part.Replicas) == 1 {
		return !c.UncleanLeader
	}
	return m.electable(part)
}

// replaced tells whether a replica must begin again in another log dir. That is so if its disk was
// replaced, or if it is the only replica and its dir just has a new id. It is never so while a dir is
// offline, because the log may still be there.
func (m *Manager) replaced(dir metadata.UUID, part *metadata.Partition, c *config.Topic) bool {
	renamed := len(part.Replicas) == 1 && slices.Contains(m.options.FormerDirs, dir)
	return (renamed || !m.needed(part, c)) && m.gone(dir)
}

// gone tells whether this node surely has no log dir with an id. It returns false while any dir is
// offline.
func (m *Manager) gone(dir metadata.UUID) bool {
	store := m.options.Storage
	return store.AllOnline() && !slices.ContainsFunc(store.Dirs(), func(d storage.Dir) bool { return d.ID == dir })
}

// Lost tells whether a replica must not be elected: it has no log and must not begin an empty one, or it
// steps back (doubt.go). The controller cannot tell that from the node's log dirs.
func (m *Manager) Lost(topic string, partition int32) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	k := key{topic, partition}
	return errors.Is(m.failed[k], errLost) || m.doubts[k] != nil && m.doubts[k].lost
}

// Emptied returns the topics with a replica that began empty at this start, and may have had
// records that no other has.
func (m *Manager) Emptied() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Compact(slices.Sorted(slices.Values(m.emptied)))
}
