package broker

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// While the flushes of a majority commit a record (replica/majority.go), a broker that crashes can lose committed
// records. That rule ends when a node of Kafka or of the previous release registers, and the controller then trusts the
// logs of a crashed broker again. majorityFile exists until that trust is justified. A broker that finds it after a
// crash registers with controller.EpochAfterCrash.
//
// Rejected: asking the stored metadata whether the rule holds. The registration that ends the rule can reach the disk
// before the last committed records do.
const majorityFile = ".ottla_majority"

const (
	majorityCheckInterval = time.Second
	// majorityOutlasts is how long the file stays after the rule has ended. In that time the leaders learn of the end, and
	// this broker flushes. It is three times as long as a write may hang before its broker is fenced.
	majorityOutlasts = 30 * time.Second
)

func (n *Node) commitsByMajority(img *metadata.Image) bool {
	return controller.CommitsByMajority(img, n.voterIDs())
}

func (n *Node) majorityPath() string { return filepath.Join(n.static.MetadataLogDir, majorityFile) }

// hasMajorityFile is true in doubt.
func (n *Node) hasMajorityFile() bool {
	_, err := n.env.FS.Stat(n.majorityPath())
	return !errors.Is(err, fs.ErrNotExist)
}

// keepMajorityFile must start after the registration, which reads the file that the last run has left.
func (n *Node) keepMajorityFile(ctx context.Context) {
	if !n.static.BrokerRole || !n.hasPeers() {
		return
	}
	var until time.Duration
	for exists := n.hasMajorityFile(); xsync.Sleep(ctx, majorityCheckInterval); {
		now := n.clock.Elapsed()
		if n.commitsByMajority(n.controller.Image()) {
			until = now + majorityOutlasts
		}
		wanted := now < until
		if wanted == exists {
			continue
		}
		if err := n.setMajorityFile(wanted); err != nil {
			n.env.Log.Warn("cannot note whether a crash could lose committed records; trying again", "error", err, "remedy", "check the disk of the metadata log dir")
			continue
		}
		exists = wanted
	}
}

func (n *Node) setMajorityFile(exists bool) error {
	if exists {
		return vfs.WriteFileAtomic(n.env.FS, n.majorityPath(), nil, 0o644)
	}
	if err := vfs.IgnoreNotExist(n.env.FS.Remove(n.majorityPath())); err != nil {
		return err
	}
	return n.env.FS.SyncDir(n.static.MetadataLogDir)
}
