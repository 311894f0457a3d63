package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// MarkFile is in each folder of a node until its restore is complete. It has the Plan.
const MarkFile = ".ottla_restoring"

// separateDir is the number of a metadata.log.dir that is not among log.dirs.
const separateDir = -1

// folder is a folder of a node, and its number for Plan.dirID.
type folder struct {
	path   string
	number int
}

// folders returns those of a node, the one with the metadata log first. There is always a log dir
// with the number 0.
func folders(cfg *config.Broker) []folder {
	others := slices.DeleteFunc(slices.Clone(cfg.LogDirs), func(dir string) bool { return filepath.Clean(dir) == filepath.Clean(cfg.MetadataLogDir) })
	all := []folder{{cfg.MetadataLogDir, 0}}
	if len(others) == len(cfg.LogDirs) {
		all[0].number = separateDir
	}
	for _, dir := range others {
		all = append(all, folder{dir, all[len(all)-1].number + 1})
	}
	return all
}

// Unfinished returns the plan of a restore that has begun in the folders of a node.
func Unfinished(fsys vfs.FS, cfg *config.Broker) (_ Plan, found bool, _ error) {
	file := filepath.Join(cfg.MetadataLogDir, MarkFile)
	text, err := vfs.ReadFile(fsys, file)
	if err != nil {
		return Plan{}, false, vfs.IgnoreNotExist(err)
	}
	plan, err := ParsePlan(string(text))
	if err != nil {
		return Plan{}, false, fmt.Errorf("%s is damaged or from another version of Ottla: empty the folders and begin again", file)
	}
	return plan, true, nil
}

// ErrComplete means that the folders were restored by the same plan, perhaps just before a crash.
var ErrComplete = errors.New("this restore is complete, so start the node")

// checkFolders accepts empty folders, and those that this restore has begun to fill.
func (r *restorer) checkFolders() error {
	begun, resumes, err := Unfinished(r.FS, r.Config)
	if err != nil {
		return err
	}
	if resumes && begun.String() != r.Plan.String() {
		return fmt.Errorf("%s has an unfinished restore of the point of %s. Continue it without --at, --broker-ids, --only, --allow-loss and --plan, or empty the folder",
			r.Config.MetadataLogDir, begun.Point.UTC().Format(timeFormat))
	}
	for _, f := range folders(r.Config) {
		if meta, _ := logfile.ReadMetaProperties(r.FS, f.path); meta.DirectoryID == r.Plan.dirID(r.Config.NodeID, f.number) {
			if !resumes && f.path == r.Config.MetadataLogDir {
				return fmt.Errorf("%s is not empty: %w", f.path, ErrComplete)
			}
			if resumes {
				continue
			}
		}
		entries, err := r.FS.ReadDir(f.path)
		if vfs.IgnoreNotExist(err) != nil {
			return err
		}
		if i := slices.IndexFunc(entries, isContent); i >= 0 {
			return fmt.Errorf("%s is not empty (it has %s), and a restore overwrites nothing: name an empty folder", f.path, entries[i].Name())
		}
	}
	return nil
}

// isContent is false for what a new file system has, and what a crash in markFolders leaves.
func isContent(e fs.DirEntry) bool {
	name := e.Name()
	return name != "lost+found" && name != logfile.LockFile && !strings.HasPrefix(name, MarkFile) && name != logfile.MetaPropertiesFile+".tmp"
}

func (r *restorer) markFolders() error {
	for _, f := range folders(r.Config) {
		lock, err := storage.LockDir(r.FS, f.path)
		if err != nil {
			return err
		}
		if err := errors.Join(r.mark(f), lock.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (r *restorer) mark(f folder) error {
	if err := r.checkFolders(); err != nil { // again, with the lock
		return err
	}
	if err := vfs.WriteFileAtomic(r.FS, filepath.Join(f.path, MarkFile), []byte(r.Plan.String()), 0o644); err != nil {
		return err
	}
	if _, err := logfile.ReadMetaProperties(r.FS, f.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	node := r.Config.NodeID
	return logfile.WriteMetaProperties(r.FS, f.path, logfile.MetaProperties{ClusterID: r.clusterID(), NodeID: node, DirectoryID: r.Plan.dirID(node, f.number)})
}

// unmarkFolders ends with the mark that Unfinished reads.
func (r *restorer) unmarkFolders() error {
	for _, f := range slices.Backward(folders(r.Config)) {
		if err := errors.Join(r.FS.Remove(filepath.Join(f.path, MarkFile)), r.FS.SyncDir(f.path)); err != nil {
			return err
		}
	}
	return nil
}
