package broker

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// keepsFeature and name=value make a feature that is never finalized. With it a broker registers
// a setting that keeps data, so that another one notices if it keeps less.
const keepsFeature = "ottla.keeps."

func (n *Node) keepsFeatures() (features []kmsg.BrokerRegistrationRequestFeature) {
	settings := n.static.ForPeers()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		features = append(features, kmsg.BrokerRegistrationRequestFeature{Name: keepsFeature + name + "=" + settings[name]})
	}
	return features
}

// peerSettings returns each such setting of the other brokers once.
func (n *Node) peerSettings(img *metadata.Image) (settings []config.PeerSetting) {
	index := map[string]int{}
	for b := range img.Brokers() {
		for _, f := range b.Features {
			setting, keeps := strings.CutPrefix(f.Name, keepsFeature)
			if !keeps || b.ID == n.static.NodeID {
				continue
			}
			if _, seen := index[setting]; !seen {
				name, value, _ := strings.Cut(setting, "=")
				index[setting], settings = len(settings), append(settings, config.PeerSetting{Broker: b.ID, Name: name, Value: value})
			}
			if s := &settings[index[setting]]; img.ReplicasOn(b.ID).All > 0 {
				s.Holders = append(s.Holders, b.ID)
			}
		}
	}
	for i, s := range settings {
		settings[i].HasOffsets = s.Name == config.OffsetsRetention && hasReplicaOn(img.TopicByName(config.OffsetsTopic), s.Holders)
	}
	return settings
}

// hasReplicaOn tells whether one of the brokers has a replica of a topic, which may be nil.
func hasReplicaOn(t *metadata.Topic, brokers []int32) bool {
	if t == nil {
		return false
	}
	for p := range t.Partitions() {
		if slices.ContainsFunc(p.Replicas, func(id int32) bool { return slices.Contains(brokers, id) }) {
			return true
		}
	}
	return false
}

// followPeers returns delta, with a change of the configs that the settings of other brokers affect.
func (n *Node) followPeers(img *metadata.Image, delta *metadata.Delta) *metadata.Delta {
	if len(delta.Brokers) == 0 && len(delta.Topics) == 0 {
		return delta
	}
	peers := n.peerSettings(img)
	before, next := n.changeConfig(func(c *config.Broker) *config.Broker { return c.Beside(peers, n.static) })
	var affected []metadata.ConfigResource
	if !before.PausesLike(next) {
		affected = append(affected, metadata.ConfigResource{Type: metadata.ResourceBroker})
	}
	for _, t := range delta.Topics {
		if t.New != nil && len(next.Disputes()) > 0 { // its replicas may have moved
			affected = append(affected, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.New.Name})
		}
	}
	if len(affected) == 0 {
		return delta
	}
	changed := *delta
	changed.Configs = slices.Concat(delta.Configs, affected)
	return &changed
}

// pauseDisputed is replica.Options.Pause.
func (n *Node) pauseDisputed(t *metadata.Topic, overrides map[string]string, c *config.Topic) {
	for _, p := range n.config.Load().Disputes() {
		if hasReplicaOn(t, p.Holders) {
			p.Pause(c, overrides)
		}
	}
}

// disputeWarnings names the topics of this broker that pauseDisputed pauses.
func (n *Node) disputeWarnings(img *metadata.Image, cfg *config.Broker) (warnings []health.Finding) {
	for _, p := range cfg.Disputes() {
		var topics []string
		for t := range img.Topics() {
			if !hasReplicaOn(t, p.Holders) || !hasReplicaOn(t, []int32{n.static.NodeID}) {
				continue
			}
			overrides := img.Configs(metadata.ResourceTopic, t.Name)
			if c, _ := cfg.Topic(overrides); p.Pause(&c, overrides) { // an invalid config has its own warning
				topics = append(topics, t.Name)
			}
		}
		if len(topics) > 0 {
			warnings = append(warnings, cfg.DisputeFinding(p, topics))
		}
	}
	return warnings
}
