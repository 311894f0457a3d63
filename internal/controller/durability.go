package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// FeatureDurability is the feature by which a broker registers its ottla.durability: the
// levels 0 to 1 for fsync, only 0 for page-cache. It is never finalized. A broker without
// it is Apache Kafka, or a single node.
const FeatureDurability = "ottla.durability"

// registeredMode returns whether a broker counts only flushed records, if it has told.
func registeredMode(b *metadata.Broker) (fsync, told bool) {
	for _, f := range b.Features {
		if f.Name == FeatureDurability {
			return f.MaxSupportedVersion > 0, true
		}
	}
	return false, false
}

// durable tells whether all that a broker has acknowledged is on its disk, by default. Apache Kafka
// does not promise that, and may have run on this very node before.
func durable(v *view, b *metadata.Broker) bool {
	if fsync, told := registeredMode(b); told {
		return fsync
	}
	return v.alone() && v.cfg.Ottla.Durability == config.Fsync
}

// alone tells whether no broker is registered but this node.
func (v *view) alone() bool {
	for other := range v.img.Brokers() {
		if other.ID != v.nodeID {
			return false
		}
	}
	return true
}

// checkDurability refuses a broker whose mode differs from that of a running one.
// A durable leader would count records that a follower has not flushed. Apache Kafka is
// such a follower too, but no cluster could be replaced without that mix.
func checkDurability(v *view, req *kmsg.BrokerRegistrationRequest, connected func(broker int32) bool) error {
	for _, f := range req.Features {
		if f.Name != FeatureDurability {
			continue
		}
		for b := range v.img.Brokers() {
			fsync, told := registeredMode(b)
			if !told && b.ID == v.nodeID {
				fsync, told = v.cfg.Ottla.Durability == config.Fsync, true
			}
			if told && b.ID != req.BrokerID && fsync != (f.MaxSupportedVersion > 0) && (!b.Fenced || connected(b.ID)) {
				return protocol.Errorf(protocol.InvalidRegistration, "Broker %d runs with another ottla.durability.", b.ID)
			}
		}
	}
	return nil
}
