package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/runas"
)

// describeConfigs answers DescribeConfigs, versions 1–4, for topics, brokers (by id,
// or the empty name for cluster-wide defaults), broker loggers, client metrics
// subscriptions, groups and topic policies. Sensitive values are null. Synonyms and documentation are
// included on request.
//
// DescribeConfigs on the topic, the group, or the cluster.
func (h *Handler) describeConfigs(_ context.Context, r *Request, req *kmsg.DescribeConfigsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	for i := range req.Resources {
		resource := &req.Resources[i]
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = resource.ResourceType, resource.ResourceName
		out.Configs, out.ErrorMessage = []kmsg.DescribeConfigsResponseResourceConfig{}, new(string)
		// Charge for all listed configs, even if only a few are requested.
		if err := r.Meter.Charge(listedConfigs(resource.ResourceType) * meter.Size[config.Entry]()); err != nil {
			return nil, err
		}
		entries, err := h.configEntries(r.Meter, resource)
		if err != nil {
			out.ErrorCode = r.errorCode(err)
		} else if resource.ResourceType == kmsg.ConfigResourceTypeTopic && !r.seesNotes(resource) {
			hideNotes(entries, h.Controller.Image(), resource.ResourceName)
		}
		if err != nil && !errors.Is(err, protocol.UnknownTopicOrPartition) { // that error has no message in Kafka
			out.ErrorMessage = message(err)
		}
		if out.Configs = describedConfigs(r.Meter, entries, resource.ConfigNames, req); out.Configs == nil {
			return nil, r.Meter.Err()
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp, nil
}

// listedConfigs estimates the number of configs of a resource type.
func listedConfigs(kind kmsg.ConfigResourceType) int {
	switch int8(kind) {
	case metadata.ResourceBroker:
		return 400
	case metadata.ResourceTopic:
		return 40
	}
	return 10
}

// describedConfigs returns the entries selected by names, or all if names is empty. It
// returns nil if the meter fails.
func describedConfigs(m *meter.Meter, entries []config.Entry, names []string, req *kmsg.DescribeConfigsRequest) []kmsg.DescribeConfigsResponseResourceConfig {
	wanted := make(map[string]bool, len(names))
	for _, name := range names {
		wanted[name] = true
	}
	configs := []kmsg.DescribeConfigsResponseResourceConfig{}
	for _, e := range entries {
		if len(names) > 0 && !wanted[e.Name] {
			continue
		}
		if m.Charge(describedSize(&e, req)) != nil {
			return nil
		}
		configs = append(configs, describedConfig(e, req))
	}
	return configs
}

// describedSize returns the size of a config in the response.
func describedSize(e *config.Entry, req *kmsg.DescribeConfigsRequest) int {
	size := meter.Size[kmsg.DescribeConfigsResponseResourceConfig]() + len(e.Name) + len(deref(e.Value))
	if req.IncludeDocumentation {
		size += len(e.Doc)
	}
	if !req.IncludeSynonyms {
		return size
	}
	for i := range e.Synonyms {
		s := &e.Synonyms[i]
		size += meter.Size[kmsg.DescribeConfigsResponseResourceConfigConfigSynonym]() + len(s.Name) + len(deref(s.Value))
	}
	return size
}

// configEntries lists the configs of one resource.
func (h *Handler) configEntries(reqMeter *meter.Meter, r *kmsg.DescribeConfigsRequestResource) ([]config.Entry, error) {
	img, kind, name := h.Controller.Image(), int8(r.ResourceType), r.ResourceName
	switch kind {
	case metadata.ResourceTopic:
		return h.topicEntries(img, name, r.ConfigNames)
	case metadata.ResourceBroker:
		if name == "" {
			return h.Static.DescribeBrokerDefault(img.Configs(metadata.ResourceBroker, "")), nil
		}
		if err := h.thisBroker(name, " or empty string,"); err != nil {
			return nil, err
		}
		return append(h.Static.DescribeBroker(h.dynamic(img)), h.Config().DescribePaused()...), nil
	case metadata.ResourceBrokerLogger:
		if name == "" {
			return nil, protocol.Errorf(protocol.InvalidRequest, "Broker id must not be empty")
		}
		if err := h.thisBroker(name, ""); err != nil {
			return nil, err
		}
		return h.loggerEntries(), nil
	case metadata.ResourceClientMetrics:
		if strings.HasPrefix(name, clientsResource) {
			return h.telemetryEntries(reqMeter, name)
		}
		if name == "" {
			return nil, protocol.Errorf(protocol.InvalidRequest, "Client metrics subscription name must not be empty")
		}
		return clientMetricsEntries(img.Configs(kind, name)), nil
	case metadata.ResourceTopicPolicies:
		return policyEntries(img.Configs(kind, name)), nil
	case metadata.ResourceGroup:
		if name == "" {
			return nil, protocol.Errorf(protocol.InvalidRequest, "Group name must not be empty")
		}
		return withUserSource(h.Config().DescribeGroup(runas.Configs(img, kind, name)), runas.Find(img, kind, name)), nil
	}
	return nil, protocol.InvalidRequest
}

func (h *Handler) topicEntries(img *metadata.Image, name string, only []string) ([]config.Entry, error) {
	if err := controller.ValidTopicName(name); err != nil {
		return nil, err
	}
	if img.TopicByName(name) == nil {
		return nil, protocol.UnknownTopicOrPartition
	}
	entries := h.Config().DescribeTopic(runas.Configs(img, metadata.ResourceTopic, name), h.dynamic(img), only...)
	if slices.Contains(only, config.PausedAll) {
		entries = append(entries, h.Config().DescribePausedAll()...)
	}
	names, told := img.SourceDefaults(name), false
	if slices.Contains(only, config.SourceDefaults) { // a mirror asks
		names, told = img.SourceDefaultsOfCopy(name)
	}
	if names != nil || told {
		entries = append(entries, config.DescribeSourceDefaults(names))
	}
	return withUserSource(entries, runas.Find(img, metadata.ResourceTopic, name)), nil
}

// withUserSource shows ottla.run.as as a default unless it was assigned. Tools that compare configs with a file would find a difference.
func withUserSource(entries []config.Entry, s runas.Setting) []config.Entry {
	for i := range entries {
		if e := &entries[i]; e.Name == config.RunAs && !s.Assigned() {
			e.Source, e.IsDefault, e.Synonyms = config.SourceDefault, true, nil
		}
	}
	return entries
}

// seesNotes is true for a request that names configs, and for the command ottla, which
// looks for the notes among the topic's own configs.
func (r *Request) seesNotes(resource *kmsg.DescribeConfigsRequestResource) bool {
	return len(resource.ConfigNames) > 0 || r.isFromCommand()
}

func (r *Request) isFromCommand() bool {
	return r.Session != nil && r.Session.ClientSoftwareName == "ottla"
}

// hideNotes shows them as defaults, for the same reason as withUserSource.
// What a mirror has copied from the source's brokers is shown as a broker's setting, because MirrorMaker 2
// would delete a default in its own target.
func hideNotes(entries []config.Entry, img *metadata.Image, topic string) {
	set, sourceDefaults := img.Configs(metadata.ResourceTopic, topic), img.SourceDefaults(topic)
	for i := range entries {
		switch e := &entries[i]; {
		case config.IsNote(e.Name, set):
			e.Source, e.IsDefault, e.Synonyms = config.SourceDefault, true, nil
		case slices.Contains(sourceDefaults, e.Name):
			e.Source, e.IsDefault, e.Synonyms = config.SourceStaticBroker, true, nil
		}
	}
}

// dynamic returns this broker's dynamic configs.
func (h *Handler) dynamic(img *metadata.Image) config.DynamicValues {
	return config.DynamicValues{
		PerNode:     img.Configs(metadata.ResourceBroker, strconv.Itoa(int(h.Static.NodeID))),
		ClusterWide: img.Configs(metadata.ResourceBroker, ""),
	}
}

// thisBroker refuses a broker other than this one: clients ask each broker
// for its own configs.
func (h *Handler) thisBroker(name, orElse string) error {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
	}
	if int32(id) != h.Static.NodeID {
		return protocol.Errorf(protocol.InvalidRequest, "Unexpected broker id, expected %d%s but received %s", h.Static.NodeID, orElse, name)
	}
	return nil
}

// loggerEntries returns Ottla's only logger, named root as in Kafka, with its current
// level.
func (h *Handler) loggerEntries() []config.Entry {
	level := h.LogLevel.Level().String()
	return []config.Entry{{Name: "root", Value: &level, Source: config.SourceDynamicLogger}}
}

// clientMetricsEntries returns the config entries of a subscription with the given
// values.
func clientMetricsEntries(values map[string]string) []config.Entry {
	var entries []config.Entry
	for _, key := range controller.ClientMetricsKeys() {
		e := config.Entry{Name: key.Name, Value: &key.Default, Type: key.Type, Source: config.SourceDefault, IsDefault: true}
		if value, ok := values[key.Name]; ok {
			e.Value, e.Source, e.IsDefault = &value, config.SourceClientMetrics, false
			e.Synonyms = []config.EntrySynonym{{Name: key.Name, Value: &value, Source: e.Source}}
		}
		entries = append(entries, e)
	}
	return entries
}

func policyEntries(policies map[string]string) (entries []config.Entry) {
	for _, key := range slices.Sorted(maps.Keys(policies)) {
		entries = append(entries, config.Entry{Name: key, Value: new(policies[key]), Type: config.String, Source: config.SourceDynamicDefaultBroker})
	}
	return entries
}

func describedConfig(e config.Entry, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value = e.Name, e.Value
	out.ReadOnly, out.IsDefault, out.IsSensitive = e.ReadOnly, e.IsDefault, e.Sensitive
	out.Source, out.ConfigType = kmsg.ConfigSource(e.Source), kmsg.ConfigType(e.Type)
	out.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{}
	if req.IncludeSynonyms {
		for _, s := range e.Synonyms {
			synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			synonym.Name, synonym.Value, synonym.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			out.ConfigSynonyms = append(out.ConfigSynonyms, synonym)
		}
	}
	if req.IncludeDocumentation {
		out.Documentation = &e.Doc
	}
	return out
}
