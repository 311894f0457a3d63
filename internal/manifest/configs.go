package manifest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
)

// Configs are the configs that are set on a topic or for all brokers.
type Configs map[string]string

// IsZero lets an empty section be written.
func (c Configs) IsZero() bool { return c == nil }

func (c Configs) names() []string { return slices.Sorted(maps.Keys(c)) }

// implies tells whether the cluster sets a config because of these.
func (c Configs) implies(name string) bool {
	return c[config.DelayTarget] != "" && slices.ContainsFunc(config.DelayNeeds, func(needed [2]string) bool { return needed[0] == name })
}

func (c Configs) resolve() (err error) {
	for _, name := range c.names() {
		if c[name], err = client.ParseConfigValue(name, c[name]); err != nil {
			return err
		}
	}
	return nil
}

// resource is a topic or the default of all brokers, with the configs that it has now.
type resource struct {
	kind    kmsg.ConfigResourceType
	name    string
	configs []client.Config
}

func readConfigs(ctx context.Context, o Options, kind kmsg.ConfigResourceType, names ...string) (map[string]resource, error) {
	const perRequest = 100
	all := map[string]resource{}
	for some := range slices.Chunk(names, perRequest) {
		described, err := client.DescribeConfigs(ctx, o.Client, kind, some, client.ConfigQuery{All: true})
		if err != nil {
			return nil, err
		}
		for _, d := range described {
			if d.Error != nil && d.Error.Code != "UNKNOWN_TOPIC_OR_PARTITION" { // a broker that is behind
				return nil, fmt.Errorf("the configs of %s cannot be read: %s", cmp.Or(d.Name, "the cluster"), d.Error)
			}
			all[d.Name] = resource{kind, d.Name, d.Configs}
		}
	}
	return all, nil
}

func (r resource) find(name string) client.Config {
	if i := slices.IndexFunc(r.configs, func(c client.Config) bool { return c.Name == name }); i >= 0 {
		return r.configs[i]
	}
	return client.Config{}
}

// sets tells whether a config is the resource's own, and not inherited.
func (r resource) sets(c client.Config) bool {
	return c.Source == "topic" || c.Source == "cluster" && r.kind == kmsg.ConfigResourceTypeBroker
}

// declared returns the own configs in words. It leaves out secrets, and what a running
// reassignment or restore has set, and confirmations.
func (r resource) declared() Configs {
	temporary := []string{
		config.TargetReplicas, config.TargetMinISR, config.RetentionPaused, config.RestoreFrom, config.RestoreProblem,
		config.ClockConfirm, config.RetentionConfirm, config.DurabilityPending, config.BalanceMoves, config.DelayPaused,
		config.MirrorName, config.MirrorState, config.FormerTopics,
	}
	own := Configs{}
	for _, c := range r.configs {
		if r.sets(c) && c.Value != nil && !slices.Contains(temporary, c.Name) && !strings.Contains(c.Name, ".replication.throttled.") {
			own[c.Name] = client.FormatConfigValue(c.Name, *c.Value)
		}
	}
	return own
}

func decidesRetention(name string) bool {
	return strings.Contains(name, "retention.") || strings.HasSuffix(name, "cleanup.policy") ||
		name == config.RemoteEnable || name == "min.compaction.lag.ms"
}

func (r resource) text(c client.Config) string {
	switch {
	case c.Value == nil:
		return "not set"
	case !r.sets(c):
		return shown(c.Name, *c.Value) + " by default"
	}
	return shown(c.Name, *c.Value)
}

// shown returns a value for a plan, which often ends in a log.
func shown(name, value string) string {
	for _, secret := range []string{"password", "secret", "jaas.config", "keystore.key", "access.key"} {
		if strings.Contains(name, secret) {
			return "(secret)"
		}
	}
	return client.FormatConfigValue(name, value)
}

// sameValue allows for the form in which a broker returns lists, switches and numbers.
func sameValue(a, b string) bool {
	return slices.EqualFunc(strings.Split(a, ","), strings.Split(b, ","), func(a, b string) bool { return canonical(a) == canonical(b) })
}

func canonical(value string) string {
	value = strings.TrimSpace(value)
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	if f, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	if lower := strings.ToLower(value); lower == "true" || lower == "false" {
		return lower
	}
	return value
}
