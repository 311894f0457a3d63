package broker

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/storage/logfile"
)

var errStartAgain = errors.New("the next start joins the cluster again")

// repairStale prepares the next start of a node that must end because its metadata
// folder is stale. It returns the error to end with.
func (n *Node) repairStale(cause error) error {
	var repair func() error
	switch {
	case errors.Is(cause, raft.ErrOutdated):
		n.env.Log.Warn("this node runs on an older copy of its data. Its log dirs get new ids, so that it neither votes nor leads before it has caught up", "reason", cause)
		n.repairs.Note(filepath.Join(n.static.MetadataLogDir, raft.TopicPartition), cause.Error()+"; the node joins as a new voter")
		repair = n.renewDirectoryIDs
	case !errors.Is(cause, raft.ErrSuperseded):
		return cause
	case n.static.ControllerRole:
		return fmt.Errorf("%w, and old voters may not return. Move %s out of the log dir. The node then keeps its partitions and joins as a new voter",
			cause, filepath.Join(n.static.MetadataLogDir, raft.TopicPartition))
	default:
		repair = n.setMetadataAside
	}
	_ = n.quorum.Close() // it returns the cause again
	if err := repair(); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w; %w", cause, errStartAgain)
}

// renewDirectoryIDs makes the node another voter, and a broker whose replicas may lack
// records. The metadata log dir is last: after that nobody notices the older copy.
func (n *Node) renewDirectoryIDs() error {
	random, metadataDir := n.env.random("renewed directory ids"), filepath.Clean(n.static.MetadataLogDir)
	var paths []string
	for _, d := range n.storage.Dirs() {
		if filepath.Clean(d.Path) != metadataDir {
			paths = append(paths, d.Path)
		}
	}
	for _, path := range append(paths, metadataDir) {
		meta, err := logfile.ReadMetaProperties(n.env.FS, path)
		if err != nil {
			return err
		}
		if err := logfile.WriteMetaProperties(n.env.FS, path, withDirectoryID(meta, datadir.NewUUID(random))); err != nil {
			return err
		}
	}
	return nil
}

// withDirectoryID gives a log dir an id. It remembers the former one, which the metadata
// still has for partitions without a folder.
func withDirectoryID(meta logfile.MetaProperties, id metadata.UUID) logfile.MetaProperties {
	if meta.DirectoryID != id {
		meta.DirectoryID, meta.FormerDirectoryID = id, meta.DirectoryID
	}
	return meta
}

func formerDirs(dirs []datadir.Dir) (ids []metadata.UUID) {
	for _, d := range dirs {
		if d.Meta != nil && d.Meta.FormerDirectoryID != (metadata.UUID{}) {
			ids = append(ids, d.Meta.FormerDirectoryID)
		}
	}
	return ids
}

// compareLastRun notes whether the disks are not as the broker's last run has left them. The
// newest registration before that of this process counts.
func (n *Node) compareLastRun(img *metadata.Image, _ *metadata.Delta) {
	if last := img.Broker(n.static.NodeID); last != nil && last.IncarnationID != n.incarnation {
		n.setBack.Store(n.previousEpoch >= 0 && n.previousEpoch != last.Epoch || slices.ContainsFunc(n.formerDirs, last.HasLogDir))
	}
}

// setMetadataAside makes a broker fetch the metadata again. Rejected: installing the new
// quorum's snapshot. A topic that it lacks would pass for deleted, with its records.
func (n *Node) setMetadataAside() error {
	kept := datadir.StrayMetadataFolder(n.static.MetadataLogDir, n.env.random("stray metadata"))
	n.env.Log.Warn("'ottla quorum recover' has replaced the quorum; this broker fetches the metadata again", "old_metadata", kept)
	return n.moveMetadata(kept)
}
