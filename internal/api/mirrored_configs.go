package api

// This file protects a retention that a mirror may have copied from the source's brokers, where hideNotes cannot: a release
// before 0.7.0 did not store which configs it had copied.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

func (h *Handler) checkDeletedConfigs(r *Request, resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	return h.checkRemoval(resource.ResourceType, resource.ResourceName, r.isFromCommand(), func(name string) bool {
		return slices.ContainsFunc(resource.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return c.Name == name && c.Op == opDelete
		})
	})
}

func (h *Handler) checkOmittedConfigs(resource *kmsg.AlterConfigsRequestResource) error {
	return h.checkRemoval(resource.ResourceType, resource.ResourceName, false, func(name string) bool {
		return !slices.ContainsFunc(resource.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) bool { return c.Name == name })
	})
}

// checkRemoval refuses to replace configs without an origin by defaults that delete more, because the sender may be a tool that
// removes all that its file lacks. The command ottla may delete one at a time, and warns first. A broker checks this, because a
// controller's file may have other defaults.
func (h *Handler) checkRemoval(kind kmsg.ConfigResourceType, topic string, byCommand bool, removes func(name string) bool) error {
	img := h.Controller.Image()
	if kind != kmsg.ConfigResourceTypeTopic || !img.HasUnmarkedDefaults(topic) {
		return nil
	}
	set, origins := img.Configs(metadata.ResourceTopic, topic), img.Configs(metadata.ResourceConfigOrigins, topic)
	removed := slices.DeleteFunc(slices.Clone(config.Deleting), func(name string) bool {
		_, has := set[name]
		return !has || !removes(name)
	})
	if len(removed) == 0 || len(removed) == 1 && byCommand {
		return nil
	}
	var longer []string
	for _, fallback := range h.Config().DescribeTopic(nil, h.dynamic(img), removed...) {
		if name := fallback.Name; origins[name] == "" && config.KeepsMore(name, set[name], deref(fallback.Value)) {
			longer = append(longer, name+"="+set[name])
		}
	}
	if longer == nil {
		return nil
	}
	return protocol.Errorf(protocol.InvalidConfig,
		"The request would remove %s from topic %s, and this cluster's defaults would then delete records. "+
			"A mirror may have copied that from the brokers of its source. To keep the records, add it to the file that lists the topic's configs. "+
			"To use the defaults, first delete one config at a time with 'ottla topic config %[2]s --delete NAME'.",
		strings.Join(longer, " and "), topic)
}
