package broker

import (
	"context"
	"path/filepath"
	"time"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// majorityFile exists while a crash can cost this broker records that the flushes of other replicas have committed.
// The broker then says so when it registers, because a controller that does not follow that rule would trust its logs.
//
// Rejected: asking the stored metadata whether the rule holds. The record that ends the rule can reach the disk before
// the last records that the rule has committed.
const majorityFile = ".ottla_majority"

const (
	majorityCheckInterval = time.Second
	// majorityOutlasts is how long the file outlasts the rule. A broker that takes longer to learn of the change, or to
	// flush, has been demoted by then.
	majorityOutlasts = 30 * time.Second
)

func (n *Node) commitsByMajority(img *metadata.Image) bool {
	return controller.CommitsByMajority(img, n.voterIDs())
}

func (n *Node) majorityPath() string { return filepath.Join(n.static.MetadataLogDir, majorityFile) }

// hasMajorityFile is true in doubt.
func (n *Node) hasMajorityFile() bool {
	_, err := n.env.FS.Stat(n.majorityPath())
	return err == nil || vfs.IgnoreNotExist(err) != nil
}

// keepMajorityFile follows the registration. After a failure the next turn tries again.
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
		if wanted := now < until; wanted != exists && n.setMajorityFile(wanted) == nil {
			exists = wanted
		}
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
