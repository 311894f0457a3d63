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
	freeInodes     = "delete files on that disk to free inodes, or enlarge it"
	continues      = ". The node then continues by itself"
	fullDiskRemedy = freeSpace + continues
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
		return !slices.Contains(refusing, dir) && !n.staysFull(dir)
	})
}

// staysFull is diskFull, and then true until there is a margin. Otherwise each file that comes
// and goes would change the answer.
func (n *Node) staysFull(dir string) bool {
	u, err := n.env.FS.Usage(dir)
	if err != nil {
		return false
	}
	if diskFull(u) {
		n.wasFull.Store(dir, true)
	} else if u.Free >= 2*lowBytes(u) && !u.FewInodes() {
		n.wasFull.Delete(dir)
	}
	_, full := n.wasFull.Load(dir)
	return full
}

func lowBytes(u vfs.Usage) uint64 { return min(u.Total/100, fullDiskBytes) }

func diskFull(u vfs.Usage) bool { return u.Free < lowBytes(u) || u.OutOfInodes() }

// lacksInodes tells why a dir is full. XFS also reports few inodes when it has no space for more.
func (n *Node) lacksInodes(dir string) bool {
	u, err := n.env.FS.Usage(dir)
	return err == nil && u.FewInodes() && u.Free >= lowBytes(u)
}

// toFree says what the disks of some full dirs need.
func (n *Node) toFree(dirs ...string) string {
	var steps []string
	if slices.ContainsFunc(dirs, func(dir string) bool { return !n.lacksInodes(dir) }) {
		steps = append(steps, freeSpace)
	}
	if slices.ContainsFunc(dirs, n.lacksInodes) {
		steps = append(steps, freeInodes)
	}
	return strings.Join(steps, "; ")
}

func (n *Node) fullRemedy(dirs []string) string { return n.toFree(dirs...) + continues }

func (n *Node) fullDiskWarnings() (warnings []health.Finding) {
	var noBytes, noInodes []string
	for _, dir := range n.fullDirs() {
		if n.lacksInodes(dir) {
			noInodes = append(noInodes, dir)
		} else {
			noBytes = append(noBytes, dir)
		}
	}
	warn := func(code health.Code, dirs []string, cause, remedy string) {
		if len(dirs) > 0 {
			warnings = append(warnings, health.Finding{
				Code:          code,
				Node:          new(n.static.NodeID),
				Message:       fmt.Sprintf("node %d cannot write to %s, because the disk %s", n.static.NodeID, strings.Join(dirs, ", "), cause),
				Remedy:        remedy + continues,
				RefusesWrites: true,
			})
		}
	}
	warn(health.DiskFull, noBytes, "is full", freeSpace)
	warn(health.DiskOutOfInodes, noInodes, "is out of inodes", freeInodes)
	return warnings
}

// reportOfflineIfFull keeps an operator from replacing a disk that was only full.
func (n *Node) reportOfflineIfFull(f storage.DirFailure) {
	if !vfs.IsNoSpace(f.Err) {
		return
	}
	w := health.Finding{
		Code:          health.LogDirWasFull,
		Node:          new(n.static.NodeID),
		Message:       fmt.Sprintf("log dir %s of node %d is offline, because its disk was full", f.Path, n.static.NodeID),
		Remedy:        n.toFree(f.Path) + ", then restart the node",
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
	return datadir.Problem{Err: err, Remedy: fmt.Sprintf("the disk of %s is full: %s, then start again", strings.Join(dirs, " or "), n.toFree(dirs...))}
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
