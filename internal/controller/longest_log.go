package controller

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// When the ISR and the ELR are empty, no replica is known to have all committed records. The
// longest log then leads, as in the unclean recovery of KIP-966:
//
//  1. Each broker sends the ends of such logs with its heartbeats. They are valid for its broker
//     epoch and the partition's leader epoch. A new controller gets them again.
//  2. The election waits for the last leader, and for every other replica on a registered broker,
//     unless its log dir is offline.
//  3. The highest leader epoch of the last record wins, then the highest offset.
//
// Rejected: the last leader, as in Kafka. After a crash of all brokers that is the one which
// returns last, whatever it has lost. Also rejected: waiting only for the former members of the
// ELR. The first broker to return leaves an ISR that is still large enough, so it never is one.

// FeatureLogEnds is registered by the brokers that do step 1. It is never finalized.
const FeatureLogEnds = "ottla.log.ends"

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
	sent := protocol.ParseLogEnds(value)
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
		if p := t.Partition(e.Partition); p != nil && p.Incomplete() && p.LeaderEpoch == e.LeaderEpoch {
			return p
		}
	}
	return nil
}

// electLongest decides the elections that log ends have made possible.
func electLongest(v *view, sent []protocol.LogEnd) (records []metadata.Message) {
	decided := map[*metadata.Partition]bool{}
	for _, e := range sent {
		if p := v.awaiting(e); p != nil && !decided[p] {
			decided[p] = true
			if m := v.change(v.img.TopicByID(e.TopicID), p).build(); m != nil {
				records = append(records, m)
			}
		}
	}
	return records
}

// logEnd returns what a replica has sent in the current leader epoch.
func (c *partitionChange) logEnd(replica int32) (protocol.LogEnd, bool) {
	e, sent := c.view.logEnds[replica][partitionID{c.topic, c.old.ID}]
	return e, sent && e.LeaderEpoch == c.old.LeaderEpoch
}

// ComparesLogs tells whether an election without ISR and ELR waits for the log ends of these replicas.
// It does not beside Apache Kafka, which would never send them.
func ComparesLogs(img *metadata.Image, replicas []int32) bool {
	return len(replicas) > 1 && img.Feature(metadata.FeatureELRVersion) >= 1 && !slices.ContainsFunc(replicas, func(id int32) bool {
		b := img.Broker(id)
		return b != nil && !hasFeature(b, FeatureLogEnds)
	})
}

// awaitsLogEnds tells whether step 2 goes on. It also does if all replicas have lost their logs: an
// operator must put the folders back, or ask for an empty partition.
func (c *partitionChange) awaitsLogEnds() bool {
	if !ComparesLogs(c.view.img, c.replicas) {
		return false
	}
	for _, id := range c.replicas {
		_, sent := c.logEnd(id)
		if b := c.view.img.Broker(id); b != nil && (!b.Active() || c.acceptable(id) && !sent) {
			return true
		}
	}
	best, _ := c.logEnd(c.longest(c.old.LastKnownELR[0]))
	return best.Offset == protocol.LogIsGone
}

// longest returns the acceptable replica with the longest log. It is preferred unless
// another one is known to have a longer log.
func (c *partitionChange) longest(preferred int32) int32 {
	best, sent := c.logEnd(preferred)
	if !sent {
		return preferred
	}
	for _, id := range c.replicas {
		if e, sent := c.logEnd(id); sent && c.acceptable(id) && longer(e, best) {
			preferred, best = id, e
		}
	}
	return preferred
}

// longer compares only the offsets if a log has no record: retention may have emptied it.
func longer(a, b protocol.LogEnd) bool {
	if a.LastEpoch != b.LastEpoch && min(a.LastEpoch, b.LastEpoch) >= 0 {
		return a.LastEpoch > b.LastEpoch
	}
	return a.Offset > b.Offset
}
