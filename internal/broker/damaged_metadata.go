package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

const damagedMetadataRemedy = "start the other voters. If a majority of them has lost its metadata too, stop all nodes and run 'ottla quorum recover' on a node whose metadata is intact"

// replaceDamagedMetadata sets a damaged metadata folder aside, so that bootstrap fetches the log and a
// controller joins as a new voter. The folder may have lost votes or committed records, so it is never opened.
//
// The node first waits until the quorum works without it. Otherwise the folder may be the best copy that is
// left, and an operator must decide.
func (n *Node) replaceDamagedMetadata(ctx context.Context) (err error) {
	damage := n.metadataDamage.Load()
	if damage == nil {
		return nil
	}
	dir := n.static.MetadataLogDir
	if formatted, err := raft.Formatted(n.env.FS, dir); !formatted {
		n.metadataDamage.Store(nil)
		n.repairs.Note(damage.File, damage.Reason+"; the node fetches the metadata again")
		return err
	}
	lock, err := storage.LockDir(n.env.FS, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	meta, err := logfile.ReadMetaProperties(n.env.FS, dir)
	if err != nil {
		return err
	}
	if n.static.ControllerRole { // the handshakes of other nodes would wait for their timeout
		n.server.Serve(n.static.ControllerListenerNames...)
	}
	if err := n.awaitOtherLeader(ctx, meta.ClusterID); err != nil {
		return fmt.Errorf("%w: %w", n.metadataInDoubt(), err)
	}
	kept := datadir.DamagedMetadataFolder(dir)
	if err := n.env.FS.RemoveAll(kept); err != nil {
		return err
	}
	if err := n.moveMetadata(kept); err != nil {
		return err
	}
	n.metadataDamage.Store(nil)
	n.repairs.Note(damage.File, fmt.Sprintf("%s; the node fetches the metadata again, and keeps the damaged folder as %s", damage.Reason, filepath.Base(kept)))
	return nil
}

// awaitOtherLeader says why the node waits, at once and then periodically.
func (n *Node) awaitOtherLeader(ctx context.Context, clusterID string) error {
	n.env.Log.Warn("the metadata of this node is damaged. It does not vote, and fetches the metadata again when the other voters have a leader", "damage", n.metadataDamage.Load())
	settled := 2 * n.static.Metadata.ElectionTimeout
	for {
		round, cancel := context.WithTimeout(ctx, waitingReport+2*settled)
		err := n.transport.AwaitLeader(round, clusterID, settled)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		n.env.Log.Error("the metadata of this node is damaged, and the other voters have no leader", "damage", n.metadataDamage.Load(), "remedy", n.unlessBlocked(damagedMetadataRemedy))
	}
}

// metadataInDoubt returns why the start waits in replaceDamagedMetadata, or nil.
func (n *Node) metadataInDoubt() error {
	if damage := n.metadataDamage.Load(); damage != nil {
		return datadir.Problem{Err: fmt.Errorf("%w; the node waits until the other voters have a leader", damage), Remedy: n.unlessBlocked(damagedMetadataRemedy)}
	}
	return nil
}

// moveMetadata renames the folder of the metadata log durably.
func (n *Node) moveMetadata(to string) error {
	dir := n.static.MetadataLogDir
	if err := n.env.FS.Rename(filepath.Join(dir, raft.TopicPartition), to); err != nil {
		return err
	}
	return n.env.FS.SyncDir(dir)
}

// readBootstrap does without a damaged file of the cluster's first records once they are in the log.
// The expiry file proves that, because a node writes it after it has caught up with the metadata.
func (n *Node) readBootstrap() ([]metadata.Message, error) {
	records, err := raft.ReadBootstrap(n.env.FS, n.static.MetadataLogDir, n.codecs)
	damage, damaged := errors.AsType[*raft.CorruptError](err)
	if _, statErr := n.env.FS.Stat(n.expiryPath()); !damaged || statErr != nil {
		return records, err
	}
	n.repairs.Note(damage.File, damage.Reason+"; only the first start of a cluster needs the file, so it gets the suffix .damaged")
	return nil, n.env.FS.Rename(damage.File, damage.File+".damaged")
}

// loadProgress gives the transport what this node has noted of the other voters.
func (n *Node) loadProgress() {
	if err := n.transport.LoadProgress(n.env.FS, n.static.MetadataLogDir); errors.As(err, new(*raft.CorruptError)) {
		n.repairs.Note(filepath.Join(n.static.MetadataLogDir, raft.ProgressFile), "it does not match its checksum; the progress of the voters is noted again")
	} else if err != nil {
		n.env.Log.Warn("the progress of the voters cannot be read; it is noted again", "error", err)
	}
}
