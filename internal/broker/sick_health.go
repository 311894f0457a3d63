package broker

import (
	"cmp"
	"fmt"

	"ottla/internal/api"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

const staleRemedy = "check the disk of its metadata.log.dir and log.dirs, and its connection to the active controller"

var sicknesses = map[metadata.Cause]struct{ message, remedy string }{
	metadata.SlowDisk: {
		"the disk of broker %d is far slower than those of the other brokers, or does not respond",
		"check the volume, its credits and the kernel's log, or replace the disk",
	},
	metadata.Unreachable: {
		"records do not pass between broker %d and other brokers, although its heartbeats do",
		"check its network in both directions, with large packets too (MTU), and look for 'cannot fetch' and 'cannot copy' in the logs",
	},
	metadata.Flapping: {
		"broker %d stands still or loses its session again and again",
		"check its CPU limit, swapping, the load of its host and its connection to the active controller",
	},
	metadata.StalledDisk:   {"the disk of broker %d does not respond", "check the volume and the kernel's log; the broker continues when the disk does"},
	metadata.StaleMetadata: {"broker %d does not apply the metadata of the cluster", staleRemedy},
}

// sickWarnings names the sick brokers. Each node does, because a sick one may not answer.
func (n *Node) sickWarnings() (warnings []health.Finding) {
	if n.staleness() >= api.Stale {
		return nil
	}
	for b, s := range n.controller.Image().SickBrokers() {
		text := sicknesses[s.Cause]
		w := health.Finding{Message: fmt.Sprintf(cmp.Or(text.message, "broker %d is sick"), b.ID), Remedy: text.remedy, RefusesWrites: true}
		switch {
		case b.Fenced:
			w.Message += "; it is fenced"
		case s.Demoted:
			w.Message, w.Demoted = w.Message+"; it is demoted", &b.ID
			w.Remedy += "; it returns by itself after a hold, or at once with a restart"
		default:
			w.Message += "; it is not demoted, so it may slow down its partitions"
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// staleWarnings names this broker if it is behind a working quorum.
func (n *Node) staleWarnings() []health.Finding {
	if _, stale := n.standing.metadataLag(); !stale && n.staleness() < api.Stale {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("broker %d is behind the metadata of the cluster", n.static.NodeID), Remedy: staleRemedy, RefusesWrites: true,
	}}
}
