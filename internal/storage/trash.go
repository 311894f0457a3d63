package storage

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/overdue"
	"ottla/internal/storage/logfile"
)

// trash is the list of files to remove later.
type trash struct {
	mu    sync.Mutex
	items []trashItem
}

// trashItem is a file of a segment, or the folder of a partition.
type trashItem struct {
	path string
	due  time.Time
	// failure is the error of the last attempt to remove it, or nil.
	failure error
}

// trashRetry is the pause after a removal has failed.
const trashRetry = time.Minute

func (t *trash) add(items ...trashItem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.items = append(t.items, items...)
}

// take returns the items that are due at now.
func (t *trash) take(now time.Time) []trashItem {
	t.mu.Lock()
	defer t.mu.Unlock()
	var due []trashItem
	t.items = slices.DeleteFunc(t.items, func(item trashItem) bool {
		ready := !item.due.After(now)
		if ready {
			due = append(due, item)
		}
		return ready
	})
	return due
}

// emptyTrash removes the items that are due, and all items if space is short. If a removal
// fails, it is retried after the next start.
func (d *dir) emptyTrash(now time.Time) {
	if d.reserve.gone.Load() || d.scarce.Load() {
		now = farFuture
	}
	due := d.trash.take(now)
	if slices.ContainsFunc(due, func(item trashItem) bool { return strings.HasSuffix(item.path, logfile.DeleteDirSuffix) }) {
		_ = d.record() // until then, only that folder shows that its log was deleted; a full disk needs the space more
	}
	for _, item := range due {
		if err := d.disk.Do(iosched.Request{Kind: iosched.Deletion}, func() error { return d.env.fs.RemoveAll(item.path) }); err != nil {
			if item.failure == nil {
				d.env.log.Warn("cannot remove the files of a deleted partition or segment, trying again", "path", item.path, "err", err)
			}
			d.trash.add(trashItem{item.path, d.env.now().Add(trashRetry), err})
		}
	}
}

// failedRemovals returns a task for each file or folder that could not be removed.
func (d *dir) failedRemovals() (tasks []overdue.Task) {
	d.trash.mu.Lock()
	defer d.trash.mu.Unlock()
	for _, item := range d.trash.items {
		if item.failure == nil {
			continue
		}
		folder := filepath.Base(filepath.Dir(item.path))
		if name := filepath.Base(item.path); !strings.HasSuffix(name, logfile.DeletedSuffix) { // a whole folder, such as t-0.ID-delete
			folder = strings.TrimSuffix(name, filepath.Ext(name))
		}
		topic, partition, _ := logfile.ParsePartitionDir(folder) // the reason has the path too
		key := overdue.Key{Work: overdue.Retention, Topic: topic, Partition: partition}
		tasks = append(tasks, overdue.Task{Key: key, At: overdue.NoOffset, Reason: item.failure.Error()})
	}
	return tasks
}
