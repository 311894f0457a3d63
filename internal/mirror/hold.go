package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

// hold adds the change that closes the topics of a reversal. They may have the names of the source's.
func (s *Service) hold(ctx context.Context, v view, src *source, sv *survey, topics []string, c *controller.MirrorChange) error {
	for _, name := range topics {
		here, there := v.img.TopicByName(name), sv.topics[name]
		if here == nil || there == nil || controller.MirrorOf(v.img, name) != "" {
			continue
		}
		n := note{SourceID: sourceID(there), SinceMs: s.host.Now().UnixMilli(), Former: sv.effective[name][config.FormerTopics]}
		var err error
		if n.Configs, _, err = toFollow(sv.effective[name]); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		delete(sv.problems, name)
		configs := heldConfigs(s.effective(v.img, name), n.Configs, v.Link)
		c.Topics = append(c.Topics, controller.MirrorTopic{Name: name, ID: here.ID, Phase: config.Held, Configs: configs, Notes: n.as(name)})
	}
	return adoptACLs(ctx, v, src, c)
}

// effective returns the followed configs of a topic here, with the broker's defaults.
func (s *Service) effective(img *metadata.Image, topic string) map[string]string {
	dynamic := config.DynamicValues{
		PerNode: img.Configs(metadata.ResourceBroker, strconv.Itoa(int(s.host.NodeID))), ClusterWide: img.Configs(metadata.ResourceBroker, ""),
	}
	configs := map[string]string{}
	for _, e := range s.host.Config().DescribeTopic(img.Configs(metadata.ResourceTopic, topic), dynamic, followed...) {
		if e.Value != nil {
			configs[e.Name] = *e.Value
		}
	}
	return configs
}

// heldConfigs follows what was changed on the other side, so that this one deletes no record which that keeps.
// What the former mirror had set there belongs to that side.
func heldConfigs(here, there map[string]string, l link.Link) map[string]*string {
	staying := map[string]string{}
	maps.Copy(staying, l.Configs)
	for name, value := range l.Former.Configs {
		if valueOf(there, name) == value {
			staying[name] = value
		}
	}
	changes := followConfigs(here, here, there, staying)
	for name, value := range here {
		if changes[name] == nil && slices.Contains(deleting, name) {
			changes[name] = &value
		}
	}
	return changes
}
