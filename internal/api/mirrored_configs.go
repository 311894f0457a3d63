package api

// This file protects the retention of topics that a release before 0.7.0 has mirrored. Such a release did not store
// which configs it had copied from the source's brokers, so these configs cannot be hidden from tools.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// configsOfUnknownOrigin returns the configs of a topic if a mirror may have set them without storing their origins.
func configsOfUnknownOrigin(img *metadata.Image, kind kmsg.ConfigResourceType, topic string) map[string]string {
	set := img.Configs(metadata.ResourceTopic, topic)
	if kind != kmsg.ConfigResourceTypeTopic || img.KnowsOrigins(topic) || !config.MayBeFromMirror(set) {
		return nil
	}
	return set
}

// checkDeletedConfigs takes a request that deletes only one of config.Deleting at its word.
func (h *Handler) checkDeletedConfigs(r *kmsg.IncrementalAlterConfigsRequestResource) error {
	img := h.Controller.Image()
	set := configsOfUnknownOrigin(img, r.ResourceType, r.ResourceName)
	removed := deletingAmong(set, func(name string) bool {
		return slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return c.Name == name && c.Op == opDelete
		})
	})
	if len(removed) < 2 {
		return nil
	}
	return h.checkKeepsRecords(img, r.ResourceName, removed)
}

// checkOmittedConfigs lets a tool drop one config from its file, unless the topic still has all configs of the mirror.
func (h *Handler) checkOmittedConfigs(r *kmsg.AlterConfigsRequestResource) error {
	img := h.Controller.Image()
	set := configsOfUnknownOrigin(img, r.ResourceType, r.ResourceName)
	removed := deletingAmong(set, func(name string) bool {
		return !slices.ContainsFunc(r.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) bool { return c.Name == name })
	})
	if len(removed) < 2 && !config.SetsAllDeleting(set) {
		return nil
	}
	return h.checkKeepsRecords(img, r.ResourceName, removed)
}

// deletingAmong returns those of config.Deleting that are set and match.
func deletingAmong(set map[string]string, matches func(name string) bool) (names []string) {
	for _, name := range config.Deleting {
		if _, has := set[name]; has && matches(name) {
			names = append(names, name)
		}
	}
	return names
}

// checkKeepsRecords refuses to replace configs by defaults that delete more. A broker checks
// this, because a controller's file may have other defaults.
func (h *Handler) checkKeepsRecords(img *metadata.Image, topic string, removed []string) error {
	var longer []string
	for _, fallback := range h.Config().DescribeTopic(nil, h.dynamic(img), config.Deleting...) {
		value, _ := img.Config(metadata.ResourceTopic, topic, fallback.Name)
		_, hasOrigin := img.Config(metadata.ResourceConfigOrigins, topic, fallback.Name)
		if slices.Contains(removed, fallback.Name) && !hasOrigin && config.KeepsMore(fallback.Name, value, deref(fallback.Value)) {
			longer = append(longer, fallback.Name+"="+value)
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
