package replica

import (
	"errors"
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// This file decides whether a replica without a log may begin an empty one.

var (
	errLost    = errors.New("its folder is missing")
	errDirLost = errors.New("its log dir is lost")
	errDirGone = errors.New("its folder or its disk is gone")
)

const lostRemedy = "put it back and restart, or start a broker with another replica. If the partition still has no leader, " +
	"run 'ottla cluster elect --unclean --topic %s --execute', which elects a remaining replica or begins the partition empty"

// dirState says what has become of the log dir that the metadata names for a replica.
type dirState int8

const (
	// dirHere is also the state of an unknown dir while any dir is offline, because the log may be there.
	dirHere dirState = iota
	dirUnchosen
	// dirRenamed means that the dir is there with a new id.
	dirRenamed
	dirGone
	// dirReportedLost is metadata.DirLost while a dir is offline.
	dirReportedLost
)

// vacancy is what is known of a replica without a log.
type vacancy struct {
	// absent is true if the replica had records.
	absent bool
	dir    dirState
	// needed is true if an empty log could replace the partition's records: the controller may elect
	// the replica, or it is the only one and the topic forbids unclean elections.
	needed bool
	// mustWait is true if an absent replica must not begin empty. Unlike needed, it is false if the
	// controller compares the logs, or an operator has elected the replica.
	mustWait bool
}

// place tells whether the new log goes to any dir, instead of the one in the metadata. An error says why
// the replica stays offline.
func (v vacancy) place() (anywhere bool, _ error) {
	switch {
	case v.absent && v.mustWait:
		return false, errLost
	case v.dir == dirReportedLost:
		return false, errDirLost
	case v.dir == dirGone && v.needed && !v.absent:
		return false, errDirGone
	}
	return v.dir != dirHere, nil
}

func (m *Manager) createLog(tp storage.TopicPartition, part *metadata.Partition, c *config.Topic) (*storage.Log, error) {
	store := m.options.Storage
	dir, _ := part.Directory(m.options.NodeID)
	electedEmpty := dir == metadata.DirUnassigned && part.Recovering && m.electable(part)
	v := vacancy{dir: m.stateOf(dir), needed: !c.UncleanLeader, mustWait: !c.UncleanLeader && !electedEmpty}
	if len(part.Replicas) > 1 {
		v.needed, v.mustWait = m.electable(part), !electedEmpty && m.stepsBack(part, c.UncleanLeader)
		if err := m.giveUpBroken(tp, v.mustWait); err != nil {
			return nil, err
		}
	}
	if electedEmpty && !store.AllOnline() {
		return nil, fmt.Errorf("%w, and may be in the log dir that is offline: repair that dir, or remove it from log.dirs, and restart", errLost)
	}
	v.absent = store.Verdict(tp).Condition == logfile.Absent
	anywhere, err := v.place()
	switch {
	case errors.Is(err, errDirLost):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: "+lostRemedy, err, tp.Topic)
	case v.absent:
		m.options.Log.Warn("the folder of a partition is missing; the replica begins empty", "topic", tp.Topic, "partition", tp.Partition)
	}
	if anywhere {
		dir = metadata.UUID{}
	}
	if anywhere && m.options.ChooseDir != nil {
		dir = m.options.ChooseDir(m.image.Load(), tp)
	}
	return store.Create(tp, *c, dir)
}

// giveUpBroken sets the folder of a replica aside if it could not be opened, unless the replica must wait.
func (m *Manager) giveUpBroken(tp storage.TopicPartition, mustWait bool) error {
	switch broken := m.options.Storage.BrokenBy(tp.Topic, tp.Partition); {
	case broken == nil:
		return nil
	case mustWait:
		return fmt.Errorf("%w or damaged: %w", errLost, broken)
	}
	return m.options.Storage.SetAsideBroken(tp)
}

func (m *Manager) stateOf(dir metadata.UUID) dirState {
	store := m.options.Storage
	switch {
	case dir == metadata.DirMigrating, dir == metadata.DirUnassigned:
		return dirUnchosen
	case !store.AllOnline() && dir == metadata.DirLost:
		return dirReportedLost
	case !store.AllOnline() || slices.ContainsFunc(store.Dirs(), func(d storage.Dir) bool { return d.ID == dir }):
		return dirHere
	case slices.Contains(m.options.FormerDirs, dir):
		return dirRenamed
	}
	return dirGone
}

// electable tells whether the controller may elect this node's replica, because it believes that the
// replica has the committed records.
func (m *Manager) electable(part *metadata.Partition) bool {
	id := m.options.NodeID
	return part.Electable(id) || part.Leader == metadata.NoLeader && slices.Contains(part.LastKnownELR, id)
}

// Lost tells whether a replica must not be elected: it has no log and must not begin an empty one, or it
// steps back (doubt.go). The controller cannot tell that from the node's log dirs.
func (m *Manager) Lost(topic string, partition int32) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	k := key{topic, partition}
	return errors.Is(m.failed[k], errLost) || m.doubts[k] != nil && m.doubts[k].lost
}
