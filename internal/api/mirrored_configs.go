package api

// This file protects a retention that a mirror may have copied from the source's brokers, where hideNotes cannot: a release
// before 0.7.0 did not store which configs it had copied, and its command sees the hidden configs too.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// removal is what a request removes of a topic's config.Deleting.
type removal struct {
	img   *metadata.Image
	topic string
	names []string
	// byCommand is set if the command ottla names them. It warns before it deletes records.
	byCommand bool
}

func (h *Handler) checkDeletedConfigs(r *Request, resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	removed := removal{img: h.Controller.Image(), topic: resource.ResourceName, byCommand: r.isFromCommand()}
	return h.checkRemoval(resource.ResourceType, removed, func(name string) bool {
		return slices.ContainsFunc(resource.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return c.Name == name && c.Op == opDelete
		})
	})
}

func (h *Handler) checkOmittedConfigs(resource *kmsg.AlterConfigsRequestResource) error {
	removed := removal{img: h.Controller.Image(), topic: resource.ResourceName}
	return h.checkRemoval(resource.ResourceType, removed, func(name string) bool {
		named := slices.ContainsFunc(resource.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) bool { return c.Name == name })
		return !named && !slices.Contains(removed.img.SourceDefaults(removed.topic), name) // the controller keeps those
	})
}

// mayBeAccident tells whether a mirror may have set a config, and the sender may be a tool that removes all that its
// file lacks. Only the command ottla sees a marked config, and it removes several at once when it prunes.
func (r removal) mayBeAccident(name string) bool {
	several := len(r.names) > 1
	if origin, has := r.img.Config(metadata.ResourceConfigOrigins, r.topic, name); has {
		return several && origin == metadata.OriginSourceDefault
	}
	return r.img.HasUnmarkedDefaults(r.topic) && (several || !r.byCommand)
}

// checkRemoval refuses to replace configs by defaults that delete more. A broker checks
// this, because a controller's file may have other defaults.
func (h *Handler) checkRemoval(kind kmsg.ConfigResourceType, r removal, removes func(name string) bool) error {
	if kind != kmsg.ConfigResourceTypeTopic {
		return nil
	}
	set := r.img.Configs(metadata.ResourceTopic, r.topic)
	for _, name := range config.Deleting {
		if _, has := set[name]; has && removes(name) {
			r.names = append(r.names, name)
		}
	}
	if !slices.ContainsFunc(r.names, r.mayBeAccident) {
		return nil
	}
	var longer []string
	for _, fallback := range h.Config().DescribeTopic(nil, h.dynamic(r.img), r.names...) {
		if name := fallback.Name; r.mayBeAccident(name) && config.KeepsMore(name, set[name], deref(fallback.Value)) {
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
		strings.Join(longer, " and "), r.topic)
}
