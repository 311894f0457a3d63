package storage

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/health"
)

// Warnings returns the findings about the log dirs of a node. Its only I/O asks for their free space,
// and whether strays are still there.
func (m *Manager) Warnings(node int32, configured []string) []health.Finding {
	online := m.Dirs()
	warnings := offlineDirWarnings(node, configured, online)
	for _, dir := range online {
		_, err := m.Usage(dir)
		warnings = append(warnings, usageWarnings(node, dir.Path, err)...)
	}
	broken := failureWarnings(health.PartitionsDamaged, node, "does not serve partitions whose folders are damaged", m.Broken())
	uncleanable := failureWarnings(health.CompactionFailed, node, "cannot compact partitions, so they grow and keep deleted values", m.Uncleanable())
	return slices.Concat(warnings, journalWarnings(node, m.KeptJournals()), broken, m.damageWarnings(node),
		uncleanable, m.noCleanerWarnings(node), strayWarnings(node, m.Strays()))
}

// strayWarnings names the folders that were set aside. Nothing else would free their space.
func strayWarnings(node int32, paths []string) []health.Finding {
	if len(paths) == 0 {
		return nil
	}
	return []health.Finding{{
		Code:    health.StrayFolders,
		Node:    &node,
		Message: fmt.Sprintf("broker %d keeps folders whose names end in -stray, %d in all", node, len(paths)),
		Detail:  "the first is " + paths[0],
		Remedy:  "these folders may contain the only copy of some records. Check their files with 'ottla storage dump' before you remove them. The node may run meanwhile",
	}}
}

// usageWarnings keeps a disk that cannot be asked from passing as one with space.
func usageWarnings(node int32, dir string, err error) []health.Finding {
	if err == nil || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return []health.Finding{{
		Code:    health.DiskSpaceUnknown,
		Node:    &node,
		Message: fmt.Sprintf("node %d cannot read the free space of %s", node, dir),
		Detail:  err.Error(),
		Remedy:  "check the volume and the kernel's log",
	}}
}

// offlineDirWarnings also names a log dir that has no replicas yet, which no partition shows.
func offlineDirWarnings(node int32, configured []string, online []Dir) (warnings []health.Finding) {
	for _, path := range configured {
		if !slices.ContainsFunc(online, func(d Dir) bool { return filepath.Clean(d.Path) == filepath.Clean(path) }) {
			warnings = append(warnings, health.Finding{
				Code:    health.LogDirOffline,
				Node:    &node,
				Message: fmt.Sprintf("a log dir of node %d is offline", node),
				Detail:  path,
				Remedy:  "read the cause in the node's log. Repair or replace the disk, or let the node's user write to the folder. Then restart the node",
			})
		}
	}
	return warnings
}

// journalWarnings names the journals that a start has kept.
func journalWarnings(node int32, kept []string) []health.Finding {
	if len(kept) == 0 {
		return nil
	}
	return []health.Finding{{
		Code:    health.JournalKept,
		Node:    &node,
		Message: fmt.Sprintf("broker %d has kept a journal with records that its partitions may lack", node),
		Detail:  strings.Join(kept, ", "),
		Remedy: "print them with `ottla storage dump --print-data-log FILE`, produce again what is missing, " +
			"then move the file out of the log dir",
	}}
}

// failureWarnings names the partitions that need a repair by hand. The metadata may still show a leader.
func failureWarnings(code health.Code, node int32, result string, failed map[TopicPartition]error) []health.Finding {
	w := health.Finding{
		Code:    code,
		Node:    &node,
		Message: fmt.Sprintf("broker %d %s", node, result),
		Remedy:  "stop the node, repair what 'ottla storage verify' and the log name, and start it again",
	}
	for tp, err := range failed {
		w.Topics, w.Detail = append(w.Topics, tp.Topic), max(w.Detail, fmt.Sprintf("%s-%d: %v", tp.Topic, tp.Partition, err))
	}
	return w.IfAnyTopic()
}

// damageWarnings names the topics in which consumers cannot get past some offsets.
func (m *Manager) damageWarnings(node int32) []health.Finding {
	w := health.Finding{
		Code:    health.RecordsDamaged,
		Node:    &node,
		Message: fmt.Sprintf("records are damaged or missing on broker %d, and consumers stop at them", node),
		Remedy: "start the other replicas, which repair the damage. If no replica stores the records, " +
			"start the node once with ottla.repair.accept.loss=true, which gives them up",
	}
	for _, l := range m.WithDamage() {
		if offset, ok := l.FirstDamage(); ok {
			tp := l.TP()
			w.Topics, w.Detail = append(w.Topics, tp.Topic), max(w.Detail, fmt.Sprintf("%s-%d from offset %d", tp.Topic, tp.Partition, offset))
		}
	}
	return w.IfAnyTopic()
}

// noCleanerWarnings names the topics whose max.compaction.lag.ms no thread will keep.
func (m *Manager) noCleanerWarnings(node int32) []health.Finding {
	if m.cleaner.threadCount() > 0 || m.options.manual {
		return nil
	}
	w := health.Finding{
		Code:    health.CompactionFailed,
		Node:    &node,
		Message: fmt.Sprintf("compaction is off on broker %d, so it keeps deleted values despite max.compaction.lag.ms", node),
		Remedy:  "start it with log.cleaner.enable=true and log.cleaner.threads above 0",
	}
	for _, l := range m.list(nil) {
		if c := l.config.Load(); c.Compact && c.MaxCompactionLagMs != math.MaxInt64 {
			w.Topics = append(w.Topics, l.TP().Topic)
		}
	}
	return w.IfAnyTopic()
}
