package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// ResourceConfigs is a resource with its configs.
type ResourceConfigs struct {
	Name    string   `json:"name"`
	Configs []Config `json:"configs"`
	Error   *Problem `json:"error,omitempty"`
}

// Config is the value of a config and where it comes from.
type Config struct {
	Name      string  `json:"name"`
	Value     *string `json:"value"` // null: none, or secret
	Source    string  `json:"source"`
	ReadOnly  bool    `json:"read_only"`
	Sensitive bool    `json:"sensitive"`
	Doc       string  `json:"doc,omitempty"`

	own      bool   // set for the resource itself
	Fallback string `json:"-"` // name=value of what applies without this setting; may be empty
}

// AlteredResource is the result of altering one resource.
type AlteredResource struct {
	Name    string   `json:"name"`
	Altered bool     `json:"altered"`
	Error   *Problem `json:"error,omitempty"`
}

// ValueText returns the value, or says in brackets why there is none.
func (c Config) ValueText() string {
	value := Deref(c.Value)
	switch {
	case c.Sensitive:
		value = "(secret)"
	case c.Value == nil:
		value = "(null)"
	}
	return value
}

// ConfigQuery says how much DescribeConfigs returns.
type ConfigQuery struct {
	All  bool     // also the configs that are not set
	Doc  bool     // with documentation and synonyms
	Keys []string // nil: all
}

// DescribeConfigs returns the configs of resources of one type.
func DescribeConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, names []string, q ConfigQuery) ([]ResourceConfigs, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeDocumentation, req.IncludeSynonyms = q.Doc, q.Doc
	for _, name := range names {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kind, name, q.Keys
		req.Resources = append(req.Resources, r)
	}
	resources := []ResourceConfigs{}
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		for _, r := range shard.Resp.(*kmsg.DescribeConfigsResponse).Resources {
			d := describeResource(r, q.All)
			resources = append(resources, d)
		}
	}
	return resources, nil
}

// ConfigChange sets some configs and resets others to their defaults.
type ConfigChange struct {
	Set    map[string]string
	Delete []string
	DryRun bool
}

// Names returns the configs that are set, sorted, and then those that are reset.
func (change ConfigChange) Names() []string {
	return append(slices.Sorted(maps.Keys(change.Set)), change.Delete...)
}

func (change ConfigChange) changes(isKey func(string) bool) bool {
	return slices.ContainsFunc(change.Names(), isKey)
}

// ValueAfter returns the value of a config after the change; "" if it is reset.
func (change ConfigChange) ValueAfter(name, before string) string {
	if value, set := change.Set[name]; set {
		return strings.TrimSpace(value)
	}
	if slices.Contains(change.Delete, name) {
		return ""
	}
	return before
}

func (change ConfigChange) request(kind kmsg.ConfigResourceType, names []string) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = change.DryRun
	for _, name := range names {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kind, name
		for _, key := range slices.Sorted(maps.Keys(change.Set)) {
			c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			c.Name, c.Op, c.Value = key, opSet, kmsg.StringPtr(change.Set[key])
			r.Configs = append(r.Configs, c)
		}
		for _, key := range change.Delete {
			c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			c.Name, c.Op = key, opDelete
			r.Configs = append(r.Configs, c)
		}
		req.Resources = append(req.Resources, r)
	}
	return req
}

// AlterConfigs applies one change to resources of one type.
func AlterConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, names []string, change ConfigChange) ([]AlteredResource, error) {
	altered := []AlteredResource{}
	for _, shard := range cl.RequestSharded(ctx, change.request(kind, names)) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		for _, r := range shard.Resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			p := NewProblem(kerr.ErrorForCode(r.ErrorCode), Deref(r.ErrorMessage))
			altered = append(altered, AlteredResource{r.ResourceName, p == nil && !change.DryRun, p})
		}
	}
	return altered, nil
}

// ParseConfigs reads a list of "name=value". Times and sizes may have a unit. Only a wrong
// unit is an error: other text is left to the cluster, whose refusal scripts rely on.
func ParseConfigs(list []string) (map[string]string, error) {
	m := map[string]string{}
	for _, text := range list {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("%q is not name=value", text)
		}
		if _, twice := m[name]; twice {
			return nil, fmt.Errorf("%s is given twice", name)
		}
		number, err := ParseConfigValue(name, value)
		if _, badUnit := config.WithoutUnit(name, value); badUnit != nil {
			return nil, cmp.Or(err, badUnit)
		}
		m[name] = cmp.Or(number, value)
	}
	return m, nil
}

// The operations of IncrementalAlterConfigs.
const (
	opSet    = 0
	opDelete = 1
)

// sources maps config sources to their names, as Kafka's tools print them.
var sources = map[kmsg.ConfigSource]string{
	1: "topic", 2: "broker", 3: "cluster", 4: "file", 5: "default", 6: "logger", 7: "client-metrics", 8: "group",
}

// fallbackOf returns the first synonym of a config that has another source.
func fallbackOf(c kmsg.DescribeConfigsResponseResourceConfig) string {
	for _, s := range c.ConfigSynonyms {
		if s.Source != c.Source && s.Value != nil {
			return s.Name + "=" + *s.Value
		}
	}
	return ""
}

// isSetOnTopic includes Ottla's notes, which a broker may show as defaults.
func isSetOnTopic(name string, source kmsg.ConfigSource) bool {
	return source == kmsg.ConfigSourceDynamicTopicConfig || config.MayBeNote(name)
}

func describeResource(r kmsg.DescribeConfigsResponseResource, all bool) ResourceConfigs {
	d := ResourceConfigs{Name: r.ResourceName, Configs: []Config{}}
	d.Error = NewProblem(kerr.ErrorForCode(r.ErrorCode), Deref(r.ErrorMessage))
	for _, c := range r.Configs {
		if r.ResourceType == kmsg.ConfigResourceTypeTopic && isSetOnTopic(c.Name, c.Source) {
			c.Source = kmsg.ConfigSourceDynamicTopicConfig
		}
		if !all && c.Source == kmsg.ConfigSourceDefaultConfig {
			continue
		}
		if !all && r.ResourceType == kmsg.ConfigResourceTypeTopic && c.Source != kmsg.ConfigSourceDynamicTopicConfig {
			continue
		}
		d.Configs = append(d.Configs, Config{
			Name: c.Name, Value: c.Value, Source: sources[c.Source], ReadOnly: c.ReadOnly, Sensitive: c.IsSensitive,
			Doc: Deref(c.Documentation), Fallback: fallbackOf(c), own: c.Source == kmsg.ConfigSourceDynamicTopicConfig,
		})
	}
	slices.SortFunc(d.Configs, func(x, y Config) int {
		switch {
		case x.own && !y.own: // overrides first
			return -1
		case y.own && !x.own:
			return 1
		}
		return strings.Compare(x.Name, y.Name)
	})
	return d
}

// ConfigValue returns one config of one resource, or "".
func ConfigValue(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, name, key string) (string, error) {
	values, err := configValues(ctx, cl, kind, []string{name}, key)
	return strings.TrimSpace(values[name][key]), err
}
