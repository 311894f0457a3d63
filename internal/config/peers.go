package config

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/health"
)

// This file notices that a broker keeps less than another one. Once it leads, its followers would
// delete what it has deleted. One of the two values is a mistake:
//
//   - A value to which no peer has ever agreed may be a typo, or the default on a new machine.
//     Its deletion pauses for all topics.
//   - Otherwise the other broker has come or changed later. That concerns only the topics of
//     which it has a replica, and so none if it is empty.

// PeerSetting is a part of the ForPeers of other brokers.
type PeerSetting struct {
	// Broker is one of them.
	Broker      int32
	Name, Value string
	// Holders are those that have replicas. HasOffsets tells that one has a replica of OffsetsTopic.
	Holders    []int32
	HasOffsets bool
}

func (p PeerSetting) equal(other PeerSetting) bool {
	return p.Broker == other.Broker && p.Name == other.Name && p.Value == other.Value &&
		slices.Equal(p.Holders, other.Holders) && p.HasOffsets == other.HasOffsets
}

// sourcePeer marks the results of lessThanPeers.
const sourcePeer Source = -101

// ForPeers returns the settings of this start that other brokers compare with their own.
func (b *Broker) ForPeers() map[string]string {
	settings := b.Limits()
	delete(settings, retentionBytes) // it may differ, as disks do
	maps.Copy(settings, b.Keeping())
	return settings
}

// Agreed returns the Limits of the last start at which no peer kept more.
func (b *Broker) Agreed() map[string]string { return b.agreed }

// WithAgreed returns the snapshot of a start that follows one with the given Agreed.
func (b *Broker) WithAgreed(limits map[string]string) *Broker {
	next := *b
	next.agreed = limits
	return &next
}

// Beside returns the snapshot of a broker whose peers have the given settings. static is the
// snapshot of its start: a dynamic config only hides a difference.
func (b *Broker) Beside(peers []PeerSetting, static *Broker) *Broker {
	if b.compared && slices.EqualFunc(peers, b.peers, PeerSetting.equal) {
		return b
	}
	next := *b
	next.peers, next.compared = peers, true
	if !slices.ContainsFunc(peers, func(p PeerSetting) bool { return static.keepsLessThanPeer(p) && deletionOf(p.Name).isLimit() }) {
		next.agreed = static.Limits()
	}
	if len(peers)+len(b.peers) == 0 {
		return &next
	}
	return next.altered(b.stored)
}

func (b *Broker) keepsLessThanPeer(p PeerSetting) bool {
	d := deletionOf(p.Name)
	if d == nil || d.brokerKey == BackupEnable || !b.keepsLessThan(p.Name, p.Value) { // one broker turns the backup on for all
		return false
	}
	return d.isLimit() || b.hasDefault(d)
}

func (b *Broker) hasDefault(d *deletion) bool {
	return !d.keepsMore(b, defaults()) && !d.keepsMore(defaults(), b)
}

// isAgreed tells whether the broker keeps as much as at a time when no peer kept more.
func (b *Broker) isAgreed(d *deletion) bool {
	for name, value := range b.agreed {
		if deletionOf(name) == d {
			return !b.keepsLessThan(name, value)
		}
	}
	return false
}

// lessThanPeers finds the settings of peers that pause a deletion for all topics, and for some.
func (b *Broker) lessThanPeers() (all []Ignored, some []PeerSetting) {
	for _, p := range b.peers {
		switch d := deletionOf(p.Name); {
		case !b.keepsLessThanPeer(p):
		case !b.isAgreed(d) || d.brokerKey == OffsetsRetention && p.HasOffsets:
			all = append(all, b.outdoneBy(p))
		case d.topicKey != "" && len(p.Holders) > 0:
			p.Broker = p.Holders[0]
			some = append(some, p)
		}
	}
	return all, some
}

func (b *Broker) outdoneBy(p PeerSetting) Ignored {
	d, own := deletionOf(p.Name), "the default"
	if !b.hasDefault(d) {
		own = b.limit(d)
	}
	return Ignored{p.Name, sourcePeer, fmt.Sprintf("broker %d has %s=%s, and this one %s", p.Broker, p.Name, p.Value, own), p.Name}
}

// Disputes lists the settings of peers that pause a deletion only for the topics of their Holders.
func (b *Broker) Disputes() []PeerSetting { return b.disputes }

// PausesLike tells whether two snapshots have the same settings that are not in force.
func (b *Broker) PausesLike(other *Broker) bool {
	return slices.Equal(b.ignored, other.ignored) && slices.EqualFunc(b.disputes, other.disputes, PeerSetting.equal)
}

// Pause applies a dispute to a topic of its Holders. It tells whether the topic then deletes less.
func (p PeerSetting) Pause(t *Topic, overrides map[string]string) bool {
	d := deletionOf(p.Name)
	_, own := overrides[d.topicKey]
	return !own && t.hold(d.pause)
}

// DisputeFinding names a dispute and the topics that it pauses.
func (b *Broker) DisputeFinding(p PeerSetting, topics []string) health.Finding {
	f := b.finding(b.outdoneBy(p))
	f.Topics = topics
	return f
}

func peerRemedy(name string) string {
	remedy := "start each broker with the value of " + name + " that you want"
	if key := deletionOf(name).brokerKey; !isReadOnly(key) {
		remedy += ", or run 'ottla config broker --set " + key + "=VALUE', first with --dry-run"
	}
	return remedy + ". If that broker is gone for good, drain it and run 'ottla broker remove'"
}
