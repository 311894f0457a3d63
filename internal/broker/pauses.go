package broker

import (
	"context"
	"slices"
	"time"

	"ottla/internal/health"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// pauseReportInterval is long, because the findings visit every topic.
const pauseReportInterval = time.Minute

// reportPauses logs each pause of a deletion until ctx is done. Without a quorum, few ask for health.
func (n *Node) reportPauses(ctx context.Context) {
	var logged []health.Finding
	for n.static.BrokerRole && xsync.Sleep(ctx, pauseReportInterval) {
		pauses := slices.DeleteFunc(n.findings(), func(f health.Finding) bool {
			return !storage.IsPause(f, n.static.NodeID) && f.Code != health.PauseFillsDisk
		})
		logged = n.logChanges(pauses, logged, "no deletion pauses any more")
	}
}

// logChanges logs the findings that are new, or that none is left. It returns them for the next call.
func (n *Node) logChanges(findings, logged []health.Finding, ended string) []health.Finding {
	for _, f := range findings {
		if !slices.ContainsFunc(logged, f.Same) {
			log := n.env.Log
			if len(f.Topics) > 0 {
				log = log.With("topics", f.Topics)
			}
			log.Warn(f.Message, "detail", f.Detail, "remedy", f.Remedy)
		}
	}
	if len(findings) == 0 && len(logged) > 0 {
		n.env.Log.Info(ended)
	}
	return findings
}
