package controller

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// This file collects the log ends that longest_log.go compares. A broker sends those of its partitions
// without a leader with each heartbeat, so a new controller gets them again. They are valid for the
// broker epoch and the partition's leader epoch.

// FeatureLogEnds is registered by the brokers that send log ends, and by the controllers that compare
// them in every election. It is never finalized.
const FeatureLogEnds = "ottla.log.ends"

// LogEndsVersion is the level of a broker that sends the ends of all partitions without a leader. One
// of release 0.8.0 has level 0, and sends them only while the ISR and the ELR are empty.
const LogEndsVersion = 1

// ComparesLogs tells whether an election without ISR and ELR waits for the log ends of these replicas.
// It does not beside Apache Kafka, which would never send them.
func ComparesLogs(img *metadata.Image, replicas []int32) bool {
	return len(replicas) > 1 && img.Feature(metadata.FeatureELRVersion) >= 1 && !slices.ContainsFunc(replicas, func(id int32) bool {
		b := img.Broker(id)
		return b != nil && !hasFeature(b, FeatureLogEnds)
	})
}

// AlwaysCompare tells whether these controllers also compare the logs in an unclean election. One of
// release 0.8.0 does not wait for the log ends then.
func AlwaysCompare(img *metadata.Image, voters []int32) bool {
	return !slices.ContainsFunc(voters, func(id int32) bool {
		c := img.Controller(id)
		return c != nil && !slices.ContainsFunc(c.Features, func(f metadata.ControllerFeature) bool { return f.Name == FeatureLogEnds })
	})
}

// sendsLogEnd tells whether a broker sends the end of a partition without a leader.
func sendsLogEnd(b *metadata.Broker, incomplete bool) bool {
	return slices.ContainsFunc(b.Features, func(f metadata.BrokerFeature) bool {
		return f.Name == FeatureLogEnds && (incomplete || f.MaxSupportedVersion >= LogEndsVersion)
	})
}

type partitionID struct {
	topic metadata.UUID
	index int32
}

// logEnds is what one incarnation of a broker has sent. It is immutable.
type logEnds map[partitionID]protocol.LogEnd

// sentLogEnds returns the log ends of all brokers that have sent any.
func (c *Controller) sentLogEnds() (all map[int32]logEnds) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, s := range c.sessions {
		if len(s.logEnds) == 0 {
			continue
		}
		if all == nil {
			all = map[int32]logEnds{}
		}
		all[id] = s.logEnds
	}
	return all
}

// noteLogEnds adds the log ends of a heartbeat to the session and to v, and returns them.
func (c *Controller) noteLogEnds(v *view, req *kmsg.BrokerHeartbeatRequest) []protocol.LogEnd {
	value, _ := protocol.Tag(&req.UnknownTags, protocol.LogEndsTag)
	doubts, _ := protocol.Tag(&req.UnknownTags, protocol.LogDoubtsTag)
	sent := protocol.ParseLogEnds(value, doubts)
	if len(sent) == 0 || v.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch) != nil {
		return nil
	}
	ends := logEnds{}
	maps.Copy(ends, v.logEnds[req.BrokerID])
	for _, e := range sent {
		ends[partitionID{e.TopicID, e.Partition}] = e
	}
	maps.DeleteFunc(ends, func(_ partitionID, e protocol.LogEnd) bool { return v.awaiting(e) == nil })
	c.mu.Lock()
	if s := c.sessions[req.BrokerID]; s != nil {
		s.logEnds = ends
	}
	c.mu.Unlock()
	v.logEnds = c.sentLogEnds()
	return sent
}

// awaiting returns the partition whose election needs a log end, or nil.
func (v *view) awaiting(e protocol.LogEnd) *metadata.Partition {
	if t := v.img.TopicByID(e.TopicID); t != nil {
		if p := t.Partition(e.Partition); p != nil && leaderless(p) && p.LeaderEpoch == e.LeaderEpoch {
			return p
		}
	}
	return nil
}

// electLongest decides the elections that log ends have made possible.
func electLongest(v *view, sent []protocol.LogEnd) (records []metadata.Message) {
	decided := map[*metadata.Partition]bool{}
	for _, e := range sent {
		p := v.awaiting(e)
		if p == nil || decided[p] {
			continue
		}
		decided[p] = true
		t := v.img.TopicByID(e.TopicID)
		change := v.change(t, p)
		if v.uncleanElections(t.Name) {
			change.election = electUnclean
		}
		if m := change.build(); m != nil {
			records = append(records, m)
		}
	}
	return records
}

// logEnds returns what the replicas have sent in the current leader epoch.
func (c *partitionChange) logEnds() protocol.LogEnds {
	ends := protocol.LogEnds{}
	for _, id := range c.replicas {
		if e, sent := c.view.logEnds[id][partitionID{c.topic, c.old.ID}]; sent && e.LeaderEpoch == c.old.LeaderEpoch {
			ends[id] = e
		}
	}
	return ends
}
