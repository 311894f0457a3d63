package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/datadir"
	"ottla/internal/storage/logfile"
)

// checkAccess names the first file in each log dir that this user may not use. A start would get
// as far as that file.
func (n *Node) checkAccess() error {
	if n.env.Access == nil {
		return nil
	}
	var errs []error
	for _, dir := range datadir.Paths(n.static) {
		if err := n.checkDirAccess(dir); err != nil {
			errs = append(errs, fmt.Errorf("log dir %s: %w: run as the user that owns it, or give this user all of it (chown -R)", dir, err))
		}
	}
	return errors.Join(errs...)
}

func (n *Node) checkDirAccess(dir string) error {
	nearest := dir // in which the rest would be created
	for errors.Is(n.env.Access(nearest, true), fs.ErrNotExist) && nearest != filepath.Dir(nearest) {
		nearest = filepath.Dir(nearest)
	}
	if nearest != dir {
		return n.mayUse(nearest, true)
	}
	return n.checkFolderAccess(dir, func(e fs.DirEntry, path string) error {
		switch name := e.Name(); {
		case e.IsDir() && logfile.IsPartitionDir(name):
			return n.checkFolderAccess(path, func(e fs.DirEntry, path string) error { return n.mayUse(path, isSegmentFile(e.Name())) })
		case name == logfile.LockFile, strings.HasPrefix(name, ".ottla_"), strings.HasPrefix(name, "ottla_"):
			return n.mayUse(path, true)
		case strings.HasSuffix(name, "-checkpoint"): // it is replaced, not written
			return n.mayUse(path, false)
		}
		return nil // such as lost+found
	})
}

func (n *Node) checkFolderAccess(folder string, check func(e fs.DirEntry, path string) error) error {
	if err := n.mayUse(folder, true); err != nil {
		return err
	}
	entries, _ := n.env.FS.ReadDir(folder) // other checks report that
	for _, e := range entries {
		if err := check(e, filepath.Join(folder, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// mayUse accepts a file that a running node has just deleted.
func (n *Node) mayUse(path string, write bool) error {
	if err := n.env.Access(path, write); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func isSegmentFile(name string) bool {
	return slices.Contains([]string{logfile.LogSuffix, logfile.OffsetIndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix}, filepath.Ext(name))
}
