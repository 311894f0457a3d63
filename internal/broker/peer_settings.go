package broker

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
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
	seen := map[string]bool{}
	for b := range img.Brokers() {
		for _, f := range b.Features {
			setting, keeps := strings.CutPrefix(f.Name, keepsFeature)
			if keeps && b.ID != n.static.NodeID && !seen[setting] {
				seen[setting] = true
				name, value, _ := strings.Cut(setting, "=")
				settings = append(settings, config.PeerSetting{Broker: b.ID, Name: name, Value: value})
			}
		}
	}
	return settings
}

// followPeers returns delta, with a change of the defaults if the settings of other brokers have changed.
func (n *Node) followPeers(img *metadata.Image, delta *metadata.Delta) *metadata.Delta {
	if len(delta.Brokers) == 0 {
		return delta
	}
	peers := n.peerSettings(img)
	before, next := n.changeConfig(func(c *config.Broker) *config.Broker { return c.Beside(peers) })
	if slices.Equal(before.Ignored(), next.Ignored()) {
		return delta
	}
	changed := *delta
	changed.Configs = append(slices.Clone(delta.Configs), metadata.ConfigResource{Type: metadata.ResourceBroker})
	return &changed
}
