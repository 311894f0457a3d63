package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/datadir"
	"ottla/internal/health"
	"ottla/internal/storage"
	"ottla/internal/vfs"
)

const (
	freeSpace      = "free space on that disk or enlarge it"
	fullDiskRemedy = freeSpace + "; the node then continues by itself"
)

// A disk is full with less than a hundredth of it free, and less than fullDiskBytes. File
// systems refuse writes before their free space is zero.
const fullDiskBytes = 1 << 20

// fullDirs returns the dirs that refuse writes or are about to. It asks the file system, because
// another program can fill the disk of a node that writes nothing.
func (n *Node) fullDirs() []string {
	var refusing []string
	if node := n.monitored.Load(); node != nil {
		refusing = node.Storage.Full()
	}
	return slices.DeleteFunc(slices.Clone(datadir.Paths(n.static)), func(dir string) bool {
		return !slices.Contains(refusing, dir) && !diskFull(n.env.FS, dir)
	})
}

func diskFull(fsys vfs.FS, dir string) bool {
	u, err := fsys.Usage(dir)
	return err == nil && u.Free < min(u.Total/100, fullDiskBytes)
}

func (n *Node) fullDiskWarnings() []health.Finding {
	full := n.fullDirs()
	if len(full) == 0 {
		return nil
	}
	return []health.Finding{{
		Message:       fmt.Sprintf("node %d cannot write to %s, because the disk is full", n.static.NodeID, strings.Join(full, ", ")),
		Remedy:        fullDiskRemedy,
		RefusesWrites: true,
	}}
}

// reportOfflineIfFull keeps an operator from replacing a disk that was only full.
func (n *Node) reportOfflineIfFull(f storage.DirFailure) {
	if !vfs.IsNoSpace(f.Err) {
		return
	}
	w := health.Finding{
		Message:       fmt.Sprintf("log dir %s of node %d is offline, because its disk was full", f.Path, n.static.NodeID),
		Remedy:        freeSpace + ", then restart the node",
		RefusesWrites: true,
	}
	n.env.Log.Error(w.Message, "remedy", w.Remedy)
	n.SetWarnings("log dir "+f.Path, []health.Finding{w})
}

// explainFullDisk adds dir and remedy to the error of a start that lacked space. A start that
// waits for space ends with the error of its context, so the disks are asked too.
func (n *Node) explainFullDisk(err error) error {
	dirs := n.fullDirs()
	if vfs.IsNoSpace(err) {
		dirs = dirsOf(err, datadir.Paths(n.static))
	}
	if len(dirs) == 0 {
		return err
	}
	return datadir.Problem{Err: err, Remedy: fmt.Sprintf("the disk of %s is full: %s, then start again", strings.Join(dirs, " or "), freeSpace)}
}

// dirsOf returns those of dirs that hold the file of an error, or all if that is not known.
func dirsOf(err error, dirs []string) []string {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		for _, dir := range dirs {
			if rel, err := filepath.Rel(dir, failed.Path); err == nil && filepath.IsLocal(rel) {
				return []string{dir}
			}
		}
	}
	return dirs
}
