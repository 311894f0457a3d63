//go:build unix

package year

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"

	"ottla/internal/vfs"
)

// disk has real files, because those in memory would count as heap. It does not sync them: no
// test here loses power, and a year has a million syncs.
type disk struct {
	vfs.OS
	bytesRead atomic.Int64
}

type file struct {
	vfs.File
	disk *disk
}

func (d *disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.OS.OpenFile(name, flag&^vfs.Direct, perm)
	if err != nil {
		return nil, err
	}
	return file{f, d}, nil
}

// isInventory tells the files that grow by 256 KiB and are then written anew. That takes months here.
func isInventory(path string) bool { return strings.HasPrefix(filepath.Base(path), ".ottla_inventory") }

func (*disk) SyncDir(string) error { return nil }

func (*disk) OpenSyncer(string) (vfs.Syncer, error) { return nil, errors.ErrUnsupported }

func (file) Sync() error { return nil }

func (file) WriteBack(int64, int64) error { return nil }

func (f file) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if !isInventory(f.Name()) {
		f.disk.bytesRead.Add(int64(n))
	}
	return n, err
}
