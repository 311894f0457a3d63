package broker

import (
	"fmt"
	"path/filepath"
	"slices"

	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// dirFailure stops serving the replicas in an offline log dir and informs the
// controller. It returns a fatal error if the metadata dir failed or no dir is left.
func (n *Node) dirFailure(f storage.DirFailure) error {
	n.env.Log.Error("log dir is offline", "dir", f.Path, "error", f.Err)
	n.reportOfflineIfFull(f)
	n.mu.Lock()
	n.offline = append(n.offline, f.ID)
	n.mu.Unlock()
	n.replicas.DirFailed(f)
	switch {
	case filepath.Clean(f.Path) == filepath.Clean(n.static.MetadataLogDir):
		return fmt.Errorf("the log dir of the metadata is offline: %w", f.Err)
	case len(n.storage.Dirs()) == 0:
		return fmt.Errorf("no log dir is online: %w", f.Err)
	}
	xsync.Signal(n.beatSoon)
	return nil
}

func (n *Node) offlineDirs() []metadata.UUID {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.offline)
}

// cordonedDirs returns the ids of cordoned.log.dirs for a heartbeat (KIP-1066). It returns
// nil if neither the config nor the metadata has any.
func (n *Node) cordonedDirs() []metadata.UUID {
	ids := []metadata.UUID{}
	for _, d := range n.storage.Dirs() {
		if slices.Contains(n.config.Load().Logs.CordonedDirs, d.Path) {
			ids = append(ids, d.ID)
		}
	}
	img := n.controller.Image()
	if b := img.Broker(n.static.NodeID); b == nil || len(ids)+len(b.CordonedLogDirs) == 0 || !img.HasCordons() {
		return nil
	}
	return ids
}

// stalledDiskWarnings names a disk on which a write or a flush hangs.
func (n *Node) stalledDiskWarnings() []health.Finding {
	if n.monitored.Load() == nil || n.replication.StalledLog() == "" {
		return nil
	}
	return []health.Finding{{
		Code:          health.DiskStalled,
		Node:          new(n.static.NodeID),
		Message:       fmt.Sprintf("the disk of node %d does not respond", n.static.NodeID),
		Detail:        n.replication.StalledLog(),
		Remedy:        "check the volume and the kernel's log. The node continues as soon as the disk responds",
		RefusesWrites: true,
	}}
}

// slowDiskWarnings names the disk of this broker, unless another finding does.
func (n *Node) slowDiskWarnings() []health.Finding {
	if len(n.stalledDiskWarnings()) > 0 {
		return nil
	}
	if cause := n.controller.Image().Broker(n.static.NodeID).Sickness().Cause; cause == metadata.SlowDisk || cause == metadata.StalledDisk {
		return nil
	}
	return n.slowDisk.Warnings(n.static.NodeID, n.clock.Elapsed())
}
