package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// metadataDir returns the dir that holds the metadata log.
func (n *Node) metadataDir() (storage.Dir, error) {
	path := n.static.MetadataLogDir
	if len(datadir.Paths(n.static)) > len(n.static.LogDirs) {
		id, err := n.openSeparateDir(path)
		return storage.Dir{Path: path, ID: id}, err
	}
	for _, dir := range n.storage.Dirs() {
		if filepath.Clean(dir.Path) == filepath.Clean(path) {
			return dir, nil
		}
	}
	return storage.Dir{}, fmt.Errorf("metadata.log.dir %s is not an online log dir", path)
}

// openSeparateDir locks a dir that holds no partitions, and returns its directory id.
// datadir.ClusterID has checked whose it is.
func (n *Node) openSeparateDir(path string) (id metadata.UUID, err error) {
	if n.dirLock, err = storage.LockDir(n.env.FS, path); err != nil {
		return id, err
	}
	meta, err := logfile.ReadMetaProperties(n.env.FS, path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && meta.DirectoryID == (metadata.UUID{}) {
		meta = logfile.MetaProperties{ClusterID: n.clusterID, NodeID: n.static.NodeID, DirectoryID: datadir.NewUUID(n.env.random("directory id"))}
		err = logfile.WriteMetaProperties(n.env.FS, path, meta)
	}
	return meta.DirectoryID, err
}

// renewMeta repairs meta.properties and its copy in each dir. The node can run without that, for example on a full disk.
func (n *Node) renewMeta(context.Context) error {
	for _, dir := range datadir.Paths(n.static) {
		if _, err := logfile.ReadMetaProperties(n.env.FS, dir); err != nil {
			continue // the dir is new or offline
		}
		lock, err := storage.LockDir(n.env.FS, dir)
		if err != nil {
			continue // openStorage reports it
		}
		if damage := logfile.MetaDamage(n.env.FS, dir); damage != nil {
			n.repairs.Note(damage.File, damage.Reason+"; it is written again from its intact copy")
		}
		if err := errors.Join(logfile.RenewMeta(n.env.FS, dir), lock.Close()); err != nil {
			n.env.Log.Warn("meta.properties and its copy cannot be written", "dir", dir, "error", err)
		}
	}
	return nil
}
