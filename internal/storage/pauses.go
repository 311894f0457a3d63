package storage

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/health"
)

// pauses lists the findings that stop retention or compaction. The function of each tells which configs
// it affects. If a finding names topics, it affects only those.
var pauses = map[health.Code]func(*config.Topic) bool{
	health.ControllerUnreachable: deletesByAge,
	health.ClocksDisagree:        deletesByAge,
	health.ClockGap:              deletesByAge,
	health.ClockJumped:           deletesByAge,
	health.ClockSkewed:           deletesByAge,
	health.ClockNotCompared:      deletesByAge,
	health.ConfigPausesDeletion:  isPaused,
	health.TopicConfigMissing:    isPaused,
	health.ApplyPausesDeletion:   isPaused,
	health.RetentionPaused:       isPaused,
	health.TopicConfigInvalid:    isPaused,
	health.CompactionFailed:      func(c *config.Topic) bool { return c.Compact },
	health.UploadsFailing:        isTiered,
	health.UploadsBehind:         isTiered,
	health.DelayPaused:           isDelayed,
	health.DelayBlocked:          isDelayed,
	health.DelayInvalidRecords:   isDelayed,
}

func isPaused(c *config.Topic) bool  { return c.Paused }
func isTiered(c *config.Topic) bool  { return c.Remote.Enable }
func isDelayed(c *config.Topic) bool { return c.Delay.Target != "" }

func deletesByAge(c *config.Topic) bool {
	return c.Delete && c.RetentionMs >= 0 || c.Compact && c.MinCompactionLagMs > 0
}

// IsPause tells whether a finding stops a deletion on a node.
func IsPause(f health.Finding, node int32) bool {
	return pauses[f.Code] != nil && (f.Node == nil || *f.Node == node)
}

// PauseWarnings returns a finding for each dir that is about to fill up because deletion is paused.
// That is the case if less than a fifth of its disk is free, and the paused logs are larger than the
// free space. So a small paused topic is no problem on a disk that other topics have filled.
func (m *Manager) PauseWarnings(node int32, findings []health.Finding) (warnings []health.Finding) {
	findings = slices.DeleteFunc(slices.Clone(findings), func(f health.Finding) bool { return !IsPause(f, node) })
	for _, d := range m.dirs {
		if len(findings) == 0 || d.failed() != nil {
			continue
		}
		u, err := m.env.fs.Usage(d.path)
		if err != nil || u.Free >= u.Total/5 { // Warnings names the error
			continue
		}
		if bytes, causes := pausedBytes(m.list(d), findings); uint64(bytes) > u.Free {
			warnings = append(warnings, health.Finding{
				Code:          health.PauseFillsDisk,
				Node:          &node,
				Message:       fmt.Sprintf("deletion pauses on node %d, and only %d %% of the disk of %s is free", node, 100*u.Free/u.Total, d.path),
				Detail:        "the cause is " + strings.Join(causes, ", "),
				Remedy:        "follow the remedy of that finding, or enlarge the disk",
				RefusesWrites: true,
			})
		}
	}
	return warnings
}

// pausedBytes returns the size of the logs that findings cover, and the codes of those that cover any.
func pausedBytes(logs []*Log, findings []health.Finding) (bytes int64, causes []string) {
	paused := map[*Log]bool{}
	for _, f := range findings {
		topics := slices.Sorted(slices.Values(f.Topics))
		for _, l := range logs {
			_, named := slices.BinarySearch(topics, l.TP().Topic)
			if !named && len(topics) > 0 || !pauses[f.Code](l.config.Load()) {
				continue
			}
			if !slices.Contains(causes, f.Code.String()) {
				causes = append(causes, f.Code.String())
			}
			if !paused[l] {
				paused[l], bytes = true, bytes+l.Size()
			}
		}
	}
	return bytes, causes
}
