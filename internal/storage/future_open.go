package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Move is the request to move a log to another log dir.
type Move struct {
	Topic     string
	Partition int32
	// To is the id of the log dir.
	To [16]byte
}

// Interrupted lists the moves that were found at open. Their copies were discarded.
func (m *Manager) Interrupted() []Move { return m.interrupted }

// SaveMoves durably replaces the list of unfinished moves, which Interrupted returns
// after the next open. Each dir lists the logs that will move into it.
func (m *Manager) SaveMoves(moves []Move) error {
	return m.eachDir(func(d *dir) error {
		var lines []logfile.OffsetLine
		for _, move := range moves {
			if move.To == d.id {
				lines = append(lines, logfile.OffsetLine{PartitionKey: logfile.PartitionKey{Topic: move.Topic, Partition: move.Partition}})
			}
		}
		return d.write(logfile.MovesFile, &d.moves, noLine, lines...)
	})
}

// settleFutures handles the …-future folders after all logs are open; see Future.
func (m *Manager) settleFutures(all []*logfile.Evidence) error {
	for _, d := range m.dirs {
		for key := range d.moves {
			m.interrupted = append(m.interrupted, Move{key.Topic, key.Partition, d.id})
		}
		for _, name := range d.futures {
			if err := m.settleFuture(d, name, all); err != nil {
				_ = d.writeFailed(err)
			}
		}
	}
	return m.anyOnline()
}

func (m *Manager) settleFuture(d *dir, name string, all []*logfile.Evidence) error {
	path := filepath.Join(d.path, name)
	var key logfile.PartitionKey
	// The name of the folder may have only the beginning of a long topic name.
	key.Topic, key.Partition, _ = logfile.ParsePartitionDir(name[:strings.LastIndexByte(name, '.')])
	mark, err := vfs.ReadFile(m.env.fs, filepath.Join(path, logfile.CompleteFile))
	complete := err == nil && logfile.CheckText(mark) == nil
	if err == nil && !complete {
		m.env.repaired(filepath.Join(path, logfile.CompleteFile), "its checksum is wrong, so the copy of the partition is not used")
	} else if complete {
		_, err = fmt.Sscan(string(mark), &key.Topic, &key.Partition)
	}
	switch l := m.logs[key]; {
	case d.failed() != nil || m.broken[key] != nil:
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case l != nil:
		if l.dir != d && len(d.moves) == 0 { // Kafka keeps no list
			m.interrupted = append(m.interrupted, Move{key.Topic, key.Partition, d.id})
		}
		return d.discardFuture(path, l.tp)
	case !m.AllOnline():
		m.broken[key] = fmt.Errorf("it was being moved to %s, and a log dir is offline", d.path)
	case complete:
		if err := d.promote(path, key); err != nil {
			return err
		}
		return m.loadPromoted(d, key, all)
	default:
		m.env.log.Info("ignoring a folder that belongs to no current partition", "folder", path)
	}
	return nil //nolint:nilerr // a dir or a partition that has failed was reported already
}

func (m *Manager) loadPromoted(d *dir, key logfile.PartitionKey, all []*logfile.Evidence) error {
	m.loadLog(d, key, all)
	if l := m.logs[key]; l != nil {
		return l.Flush()
	}
	return nil
}
