package broker

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// joiningFile holds the 16 bytes of the directory id of a node that has no metadata
// log yet. It is in the metadata log dir.
const joiningFile = ".ottla_joining"

// adopt takes over the metadata log of a controller of Apache Kafka, with the other voters.
func (n *Node) adopt(ctx context.Context) (err error) {
	if !n.adopts {
		return nil
	}
	fsys, dir := n.env.FS, n.static.MetadataLogDir
	lock, err := storage.LockDir(fsys, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	meta, err := logfile.ReadMetaProperties(fsys, dir)
	if err != nil {
		return err
	}
	n.server.Serve(n.static.ControllerListenerNames...)
	return n.transport.Adopt(ctx, raft.Options{
		FS: fsys, Dir: dir, NodeID: n.static.NodeID, DirectoryID: meta.DirectoryID, Now: n.env.Now, Log: n.env.Log, Codecs: n.codecs,
	}, meta.ClusterID)
}

// moveBootstrap prepares a folder that Kafka 4.4 has formatted for bootstrap.
func (n *Node) moveBootstrap(context.Context) error {
	fsys, dir := n.env.FS, n.static.MetadataLogDir
	if !raft.HasOnlyBootstrap(fsys, dir, n.codecs) {
		return nil
	}
	lock, err := storage.LockDir(fsys, dir)
	if err != nil {
		return err
	}
	return errors.Join(raft.MoveBootstrap(fsys, dir, n.codecs), lock.Close())
}

// bootstrap gives a new node of a cluster its identity:
//
//  1. It draws a directory id and writes it to joiningFile. The founder may make
//     this id a voter at any time, so it must survive a crash.
//  2. It contacts the controllers and writes meta.properties.
//  3. openQuorum creates the log, and removes joiningFile before the node votes.
//
// A controller's existing directory id is replaced. If only the log was
// lost, that id may have voted (M2). A broker keeps its id, and so its replicas stay
// eligible to lead.
func (n *Node) bootstrap(ctx context.Context) (err error) {
	if n.static.Standalone() {
		return n.awaitEmptyPeers(ctx)
	}
	if n.static.ControllerRole {
		n.server.Serve(n.static.ControllerListenerNames...)
	}
	fsys, dir := n.env.FS, n.static.MetadataLogDir
	dirs := datadir.Survey(fsys, datadir.Paths(n.static))
	known, err := datadir.ClusterID(n.static, dirs)
	if err != nil {
		return err
	}
	if formatted, err := raft.Formatted(fsys, dir); formatted || err != nil {
		return err
	}
	lock, err := storage.LockDir(fsys, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	meta, err := logfile.ReadMetaProperties(fsys, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	id := meta.DirectoryID
	if n.static.ControllerRole || id == (metadata.UUID{}) {
		if id, err = n.joiningID(); err != nil {
			return err
		}
	}
	empty := !slices.ContainsFunc(dirs, func(d datadir.Dir) bool { return len(d.Partitions) > 0 })
	if n.bootstrapped, err = n.transport.Bootstrap(ctx, known, id, empty); err != nil {
		return err
	}
	if err := n.checkKafkaFeatures(); err != nil {
		return err
	}
	meta.ClusterID, meta.NodeID = cmp.Or(n.bootstrapped.ClusterID, newClusterID(n.env)), n.static.NodeID
	return logfile.WriteMetaProperties(fsys, dir, withDirectoryID(meta, id))
}

// joiningID returns the directory id of joiningFile, or a new one. It is durable. The file needs no
// checksum: any id that has never voted will do, and a voter that was founded with another is replaced.
func (n *Node) joiningID() (metadata.UUID, error) {
	file := filepath.Join(n.static.MetadataLogDir, joiningFile)
	id := datadir.NewUUID(n.env.random("directory id"))
	switch content, err := vfs.ReadFile(n.env.FS, file); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return id, err
	case len(content) == len(id):
		copy(id[:], content)
	default:
		n.repairs.Note(file, "it does not hold a directory id; the node takes a new one")
	}
	return id, vfs.WriteFileAtomic(n.env.FS, file, id[:], 0o644)
}

// joined removes joiningFile durably.
func (n *Node) joined() error {
	n.bootstrapped = raft.BootstrapResult{}
	if n.static.Standalone() {
		return nil
	}
	if err := n.env.FS.Remove(filepath.Join(n.static.MetadataLogDir, joiningFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return n.env.FS.SyncDir(n.static.MetadataLogDir)
}
