package manifest

import (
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
				return nil, fmt.Errorf("the configs of %q: %s", d.Name, d.Error)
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
// reassignment or restore has set.
func (r resource) declared() Configs {
	temporary := []string{config.TargetReplicas, config.TargetMinISR, config.RetentionPaused, config.RestoreFrom, config.RestoreProblem}
	own := Configs{}
	for _, c := range r.configs {
		if r.sets(c) && c.Value != nil && !slices.Contains(temporary, c.Name) && !strings.Contains(c.Name, ".replication.throttled.") {
			own[c.Name] = client.FormatConfigValue(c.Name, *c.Value)
		}
	}
	return own
}

// compareConfigs plans one request for all configs of a resource: some are valid only together.
func (p *Plan) compareConfigs(c Change, r resource, want Configs) {
	change := client.ConfigChange{Set: map[string]string{}}
	for _, name := range want.names() {
		now := r.find(name)
		deletes := deletesRecords(name, now.ValueText(), want[name])
		if deletes && r.name == "" && !r.sets(now) {
			deletes = p.brokers().loseRecords(name, want[name])
		}
		switch {
		case r.sets(now) && now.Sensitive:
			p.warnf("%s is secret and cannot be compared: change it with 'ottla config broker'", name)
		case r.sets(now) && sameValue(now.ValueText(), want[name]):
		case deletes && p.options.Unattended && p.hasTopics:
			p.warnf("%s %s: %s stays, because the change may delete records: run 'ottla apply'", c.Kind, c.Name, name)
		default:
			change.Set[name] = want[name]
			c.addConfig(fmt.Sprintf("%s: %s -> %s", name, r.text(now), shown(name, want[name])), deletes)
		}
	}
	for _, name := range r.declared().names() {
		// The controller sets min.insync.replicas for the cluster, and refuses to delete it.
		if _, listed := want[name]; !listed && (r.name != "" || name != "min.insync.replicas") && p.prunes() {
			change.Delete = append(change.Delete, name)
			c.addConfig(fmt.Sprintf("%s: %s -> the default", name, r.text(r.find(name))), decidesRetention(name))
		}
	}
	if len(c.Details) > 0 {
		p.add(c, func(ctx context.Context, dryRun bool) error {
			change.DryRun = dryRun
			altered, err := client.AlterConfigs(ctx, p.options.Client, r.kind, []string{r.name}, change)
			for _, a := range altered {
				err = errorOf(a.Error)
			}
			return err
		})
	}
}

func (c *Change) addConfig(detail string, deletes bool) {
	if c.Details = append(c.Details, detail); deletes {
		c.Warning = "this may delete records"
	}
}

// deletesRecords takes the names of topics' configs and of their defaults.
func deletesRecords(name, from, to string) bool {
	if name == config.RetentionPaused {
		return !sameValue(from, "false") && !sameValue(to, "true")
	}
	return client.DeletesRecords(strings.TrimPrefix(strings.TrimPrefix(name, "log."), "cleaner."), from, to)
}

func decidesRetention(name string) bool {
	return strings.Contains(name, "retention.") || strings.HasSuffix(name, "cleanup.policy") || name == config.RemoteEnable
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

func (p *Plan) compareCluster(ctx context.Context) error {
	defaults, err := readConfigs(ctx, p.options, kmsg.ConfigResourceTypeBroker, "")
	if err != nil {
		return err
	}
	if _, err := p.readTopics(ctx); err != nil {
		return err
	}
	c := Change{Action: Update, Kind: "cluster", Name: "configs"}
	for _, name := range p.manifest.Cluster.Configs.names() {
		if defaults[""].find(name).Name == "" {
			p.checkKnown(c, name)
		}
	}
	p.compareConfigs(c, defaults[""], p.manifest.Cluster.Configs)
	return nil
}

// checkKnown is needed because a cluster stores any name for its brokers: a plug-in may read it.
func (p *Plan) checkKnown(c Change, name string) {
	switch b := p.brokers(); {
	case len(b) == 0, b.know(name), strings.HasPrefix(name, "listener.name."), strings.Contains(name, ".replication.throttled."):
	case b.know("log." + name):
		p.refuse(c, name+" would have no effect on brokers: write log."+name)
	default:
		p.warnf("the brokers do not know %s, so it may have no effect: check its spelling", name)
	}
}

func (m *Manifest) exportCluster(ctx context.Context, o Options) error {
	defaults, err := readConfigs(ctx, o, kmsg.ConfigResourceTypeBroker, "")
	m.Cluster.Configs = defaults[""].declared()
	return err
}
