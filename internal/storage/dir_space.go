package storage

import (
	"cmp"
	"io/fs"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// measureDirs sets dir.share, if there are several dirs and the sizes of all their disks are known.
func (m *Manager) measureDirs() {
	if len(m.dirs) < 2 {
		return
	}
	sizes := make([]uint64, len(m.dirs))
	for i, d := range m.dirs {
		u, err := m.env.fs.Usage(d.path)
		sizes[i] = u.Total
		if err != nil || u.Total == 0 {
			return
		}
	}
	for i, d := range m.dirs {
		d.share = float64(sizes[i]) / float64(slices.Max(sizes))
	}
}

// placementCost returns the cost of placing a new partition in the dir. A full disk outweighs
// the number of partitions. The caller holds the Manager's lock.
func (d *dir) placementCost() float64 {
	cost := float64(d.logs+1) / cmp.Or(d.share, 1)
	if d.reserve.gone.Load() {
		return cost + 1<<40
	}
	return cost
}

// maxMeasured limits the folders that Reclaimable reads.
const maxMeasured = 1000

// Reclaimable returns the bytes of a dir's deleted partitions that wait for file.delete.delay.ms.
func (m *Manager) Reclaimable(of Dir) (bytes int64) {
	for _, d := range m.dirs {
		if d.id != of.ID {
			continue
		}
		for _, folder := range d.trash.folders(maxMeasured) {
			_ = vfs.Walk(m.env.fs, folder, func(name string, info fs.FileInfo) error { // what is gone meanwhile is free
				if strings.HasSuffix(name, logfile.LogSuffix) {
					bytes += info.Size()
				}
				return nil
			})
		}
	}
	return bytes
}

func (t *trash) folders(limit int) (paths []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, item := range t.items {
		if len(paths) < limit && strings.HasSuffix(item.path, logfile.DeleteDirSuffix) {
			paths = append(paths, item.path)
		}
	}
	return paths
}
