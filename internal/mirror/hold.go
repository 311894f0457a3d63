package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

// ownSettings are those that a topic had in this cluster when a reversal took it.
type ownSettings struct {
	Configs  map[string]string `json:"configs,omitempty"`
	Replicas int16             `json:"replicas"`
	// Source has the source's configs at that time.
	Source map[string]string `json:"source,omitempty"`
	// Inherited are the configs that the mirror has set to this cluster's defaults.
	Inherited []string `json:"inherited,omitempty"`
}

// hold adds the change that closes the topics of a reversal. They may have the names of the source's.
func (s *Service) hold(ctx context.Context, v view, src *source, sv *survey, command *link.Command, c *controller.MirrorChange) error {
	for _, name := range command.Topics {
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
		set := v.img.Configs(metadata.ResourceTopic, name)
		effective := s.effective(v.img, set)
		promotion, known := command.Promotions[name]
		configs := heldConfigs(effective, n.Configs, v.Link, promotion, known)
		n.CompleteMs, n.Own = promotion.Ms, &ownSettings{Replicas: int16(len(here.Partition(0).Replicas)), Source: n.Configs}
		n.Own.pin(set, effective, configs)
		c.Topics = append(c.Topics, controller.MirrorTopic{Name: name, ID: here.ID, Phase: config.Held, Configs: configs, Notes: n.as(name)})
	}
	return s.adoptACLs(ctx, v, src, c)
}

// effective returns the followed configs of a topic that has set some, with the broker's defaults.
func (s *Service) effective(img *metadata.Image, set map[string]string) map[string]string {
	dynamic := config.DynamicValues{
		PerNode: img.Configs(metadata.ResourceBroker, strconv.Itoa(int(s.host.NodeID))), ClusterWide: img.Configs(metadata.ResourceBroker, ""),
	}
	configs := map[string]string{}
	for _, e := range s.host.Config().DescribeTopic(set, dynamic, followed...) {
		if e.Value != nil {
			configs[e.Name] = *e.Value
		}
	}
	return configs
}

// heldConfigs follows what was changed on the other side since its promotion.
func heldConfigs(here, there map[string]string, l link.Link, promotion link.Promotion, known bool) map[string]*string {
	staying := map[string]string{}
	maps.Copy(staying, l.Configs)
	switch {
	case known && promotion.Ms == 0:
		return map[string]*string{}
	case known:
		return followConfigs(here, promotion.Configs, there, staying)
	}
	// Each difference may be such a change, unless the former mirror has set it.
	for name, value := range l.Former.Configs {
		if valueOf(there, name) == value {
			staying[name] = value
		}
	}
	return followConfigs(here, here, there, staying)
}

// pin adds the deleting configs that a topic inherits to its changes, and keeps the result.
func (o *ownSettings) pin(set, effective map[string]string, changes map[string]*string) {
	for _, name := range config.Deleting {
		if _, isSet := set[name]; !isSet && changes[name] == nil {
			changes[name], o.Inherited = new(effective[name]), append(o.Inherited, name)
		}
	}
	o.Configs = map[string]string{}
	maps.Copy(o.Configs, set)
	for name, value := range changes {
		o.Configs[name] = *value
	}
	maps.DeleteFunc(o.Configs, func(name, _ string) bool {
		return name == config.FormerTopics || strings.HasPrefix(name, "ottla.delay.") || strings.Contains(name, ".replication.throttled.")
	})
}

// giveTo sets them for a topic that is created again, with what the source has changed since.
// A delay topic needs the configs of its source.
func (o *ownSettings) giveTo(t *controller.MirrorTopic, source, overrides map[string]string) {
	if o == nil {
		return
	}
	delays := t.Configs[config.DelayTarget] != nil
	if !delays {
		t.Configs = followConfigs(o.Configs, o.Source, source, overrides)
	}
	for name, value := range o.Configs {
		if t.Configs[name] == nil && (!delays || !slices.Contains(followed, name)) {
			t.Configs[name] = &value
		}
	}
	t.Replicas = o.Replicas
}

// unpinned returns the inherited configs that still have their default.
func (o *ownSettings) unpinned(set, defaults map[string]string) []string {
	if o == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(o.Inherited), func(name string) bool { return set[name] != defaults[name] })
}
