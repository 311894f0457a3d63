package controller

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// StaleRemedy is for a broker that is behind the metadata.
const StaleRemedy = "check the disk of its metadata.log.dir and log.dirs, and its connection to the active controller"

var sicknesses = map[metadata.Cause]struct {
	code            health.Code
	message, remedy string
}{
	metadata.SlowDisk: {
		health.BrokerDiskSlow,
		"the disk of broker %d is far slower than the other brokers' disks, or does not respond",
		"check the volume, its credits and the kernel's log, or replace the disk",
	},
	metadata.Unreachable: {
		health.BrokerUnreachable,
		"records do not pass between broker %d and other brokers, although its heartbeats do",
		"check its network in both directions, with large packets too (MTU), and look for 'cannot fetch' and 'cannot copy' in the logs",
	},
	metadata.Flapping: {
		health.BrokerFlapping,
		"broker %d stands still or loses its session again and again",
		"check its CPU limit, swapping, the load of its host and its connection to the active controller",
	},
	metadata.StalledDisk: {
		health.BrokerDiskStalled,
		"the disk of broker %d does not respond",
		"check the volume and the kernel's log. The broker continues as soon as the disk responds",
	},
	metadata.StaleMetadata: {health.BrokerMetadataStale, "broker %d does not apply the metadata of the cluster", StaleRemedy},
}

// SickWarnings names the sick brokers. Each node reports them, because a sick one may not answer.
func SickWarnings(img *metadata.Image) (warnings []health.Finding) {
	for b, s := range img.SickBrokers() {
		warnings = append(warnings, sickWarning(b.ID, s, b.Fenced))
	}
	return warnings
}

// RackWarnings names the racks whose brokers are all down, while another rack works. A rack of
// one broker is left out, because its restart says nothing of the rack.
func RackWarnings(img *metadata.Image) (warnings []health.Finding) {
	down, works := map[string][]int32{}, map[string]bool{}
	for b := range img.Brokers() {
		switch {
		case b.Rack == nil:
		case b.Fenced:
			down[*b.Rack] = append(down[*b.Rack], b.ID)
		default:
			works[*b.Rack] = true
		}
	}
	for _, rack := range slices.Sorted(maps.Keys(down)) {
		if len(down[rack]) > 1 && len(works) > 0 && !works[rack] {
			warnings = append(warnings, health.Finding{
				Code:    health.RackDown,
				Message: fmt.Sprintf("all brokers of the rack %.100q are down (%s)", rack, health.Nodes("broker", down[rack])),
				Remedy:  "check the power and the network of that rack before you drain its brokers",
			})
		}
	}
	return warnings
}

func sickWarning(broker int32, s metadata.Sickness, fenced bool) health.Finding {
	kind, known := sicknesses[s.Cause]
	if !known {
		kind.code, kind.message, kind.remedy = health.BrokerSick, "broker %d is sick", "read the log of the active controller"
	}
	w := health.Finding{Code: kind.code, Node: &broker, Message: fmt.Sprintf(kind.message, broker), Remedy: kind.remedy, RefusesWrites: true}
	switch {
	case fenced:
		w.Message += "; it is fenced"
	case s.Demoted:
		w.Message, w.Demoted = w.Message+"; it is demoted", &broker
		w.Remedy += ". The broker returns by itself after a waiting time, or at once if you restart it"
	default:
		w.Message += "; it is not demoted, so it may slow down its partitions"
	}
	return w
}

// MemoryWarnings tells when partitions take memory that the other shares count on.
func MemoryWarnings(node int32, partitions, replicas int, limit int64) []health.Finding {
	need, share := PartitionMemory(partitions, replicas), config.MemoryForPartitions(limit)
	if need <= share {
		return nil
	}
	return []health.Finding{{
		Code:    health.PartitionMemoryLow,
		Node:    &node,
		Message: fmt.Sprintf("the partitions of node %d need %d MiB, but have %d MiB of its ottla.memory.max, so under full load it can exceed that limit", node, need>>20, share>>20),
		Remedy:  "raise ottla.memory.max and restart the node, delete topics, or move replicas to other brokers",
	}}
}
