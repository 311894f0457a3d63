package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/topicrule"
)

// Policy is a topicrule.Policy, with times and sizes in words.
type Policy struct {
	Prefix            *string                    `yaml:"prefix"`
	Refuse            bool                       `yaml:"refuse,omitempty"`
	Partitions        topicrule.Limit            `yaml:"partitions,omitempty,flow"`
	ReplicationFactor topicrule.Limit            `yaml:"replicationFactor,omitempty,flow"`
	Configs           map[string]topicrule.Limit `yaml:"configs,omitempty"`

	rule topicrule.Policy
}

func (p Policy) name() string {
	if p.Prefix == nil {
		return ""
	}
	return strconv.Quote(*p.Prefix)
}

func (p *Policy) resolve(Sources) (_ string, err error) {
	if p.Prefix == nil {
		return "", errors.New(`prefix is missing. "" stands for all topics that have no other policy`)
	}
	p.rule = topicrule.Policy{Prefix: *p.Prefix, Refuse: p.Refuse, Partitions: p.Partitions, Replicas: p.ReplicationFactor}
	p.rule.Configs = convertLimits(p.Configs, func(name, text string) string {
		value, mistake := client.ParseConfigValue(name, text)
		err = cmp.Or(err, mistake)
		return value
	})
	return p.name(), cmp.Or(err, p.rule.Validate())
}

func convertLimits(limits map[string]topicrule.Limit, convert func(name, value string) string) map[string]topicrule.Limit {
	converted := map[string]topicrule.Limit{}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		l := topicrule.Limit{Min: convert(name, limits[name].Min), Max: convert(name, limits[name].Max)}
		for _, value := range limits[name].Allowed {
			l.Allowed = append(l.Allowed, convert(name, value))
		}
		converted[name] = l
	}
	return converted
}

var errNoPolicies = errors.New("only Ottla has topic policies: run it on all nodes, or remove the section")

// readPolicies does not ask Apache Kafka, which would log an error.
func readPolicies(ctx context.Context, o Options, all brokers) (topicrule.Policies, error) {
	if len(all) > 0 && !all.runOttla() {
		return nil, errNoPolicies
	}
	policies, err := client.ReadPolicies(ctx, o.Client)
	if hasCode(err, kerr.InvalidRequest) {
		return nil, errNoPolicies
	}
	return policies, err
}

// comparePolicies plans one request for all policies, so that no topic is under the wrong one meanwhile.
// The topics are planned before it.
//
// The first policies of a cluster come after the topics, so an export fits an empty cluster even if some
// of its topics do not comply. Later changes come before the topics, which may need them.
func (p *Plan) comparePolicies(ctx context.Context) error {
	before, err := readPolicies(ctx, p.options, p.brokers())
	if errors.Is(err, errNoPolicies) && len(p.manifest.Policies) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	after, s := p.policyChanges(before)
	if s.phase = firstPolicies; len(before) > 0 {
		s.phase = changingPolicies
	}
	if !p.options.Unattended {
		if err := p.judgeTopics(ctx, before, after); err != nil {
			return err
		}
	}
	if len(s.changes) > 0 {
		p.steps = append(p.steps, s)
	}
	return nil
}

// policyChanges returns the policies after the plan, and the step that leads there.
func (p *Plan) policyChanges(before topicrule.Policies) (after topicrule.Policies, s step) {
	after, change := topicrule.Policies{}, client.ConfigChange{Set: map[string]string{}}
	for _, want := range p.manifest.Policies {
		key := topicrule.PolicyKey(want.rule.Prefix)
		if after[key] = want.rule.JSON(); after[key] != before[key] {
			change.Set[key] = after[key]
			s.changes = append(s.changes, policyChange(want, key, before[key]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		switch prefix := strings.TrimSuffix(key, "*"); {
		case after[key] != "":
		case p.owns(prefix) && p.prunes():
			change.Delete = append(change.Delete, key)
			s.changes = append(s.changes, &Change{Action: Delete, Kind: "policy", Name: strconv.Quote(prefix)})
		default:
			after[key] = before[key]
		}
	}
	s.run = func(ctx context.Context, dryRun bool) error {
		change.DryRun = dryRun
		altered, err := client.AlterConfigs(ctx, p.options.Client, client.ResourcePolicies, []string{""}, change)
		for _, a := range altered {
			err = errorOf(a.Error)
		}
		return err
	}
	return after, s
}

func policyChange(want Policy, key, stored string) *Change {
	c := &Change{Action: Create, Kind: "policy", Name: want.name(), Details: want.rule.Lines()}
	if stored != "" {
		c.Action = Update
	}
	if old, err := topicrule.ParsePolicy(key, stored); err == nil {
		c.Details = slices.DeleteFunc(c.Details, func(line string) bool { return slices.Contains(old.Lines(), line) })
		for _, line := range old.Lines() {
			if !slices.Contains(want.rule.Lines(), line) {
				c.Details = append(c.Details, "no longer "+line)
			}
		}
	}
	return c
}

// judgeTopics names the topics that will not comply with their policies.
func (p *Plan) judgeTopics(ctx context.Context, before, after topicrule.Policies) error {
	current, err := readTopics(ctx, p.options)
	if err != nil {
		return err
	}
	covered := slices.DeleteFunc(slices.Sorted(maps.Keys(current)), func(name string) bool { return after.KeyFor(name) == "" })
	configs, err := readConfigs(ctx, p.options, kmsg.ConfigResourceTypeTopic, covered...)
	if err != nil {
		return err
	}
	shapes, refusals := map[string]*topicrule.Shape{}, map[string]error{}
	for _, name := range covered {
		shapes[name] = presentShape(current[name], configs[name])
	}
	for _, t := range slices.DeleteFunc(slices.Clone(p.manifest.Topics), func(t Topic) bool { return t.unmanaged != "" }) {
		now, next := shapes[t.Name], p.futureShape(t, current[t.Name], configs[t.Name])
		if shapes[t.Name] = next; len(before) > 0 && before[before.KeyFor(t.Name)] != after[after.KeyFor(t.Name)] {
			refusals[t.Name] = after.Check(t.Name, now, next)
		}
	}
	p.replaceVerdicts(refusals)
	for _, name := range p.proposal.DeletedTopics {
		delete(shapes, name)
	}
	for _, name := range slices.Sorted(maps.Keys(shapes)) {
		if policy, _ := after.For(name); policy != nil && !p.brokers().auditTo(name) && policy.Breaches(nil, shapes[name]) != nil {
			p.warnf("topic %s does not comply with the policy %q: %s", name, policy.Prefix, strings.Join(policy.Breaches(nil, shapes[name]), "; "))
		}
	}
	return nil
}

// replaceVerdicts is for the topics whose policy changes. The cluster would validate their steps by the old policy.
func (p *Plan) replaceVerdicts(refusals map[string]error) {
	for i, s := range p.steps {
		if refused, changes := refusals[s.changes[0].Name]; changes && s.changes[0].Kind == "topic" {
			p.steps[i].run = func(ctx context.Context, dryRun bool) error {
				if dryRun && refused != nil {
					return refusal{client.NewProblem(kerr.PolicyViolation, *protocol.MessageOf(refused))}
				}
				err := s.run(ctx, dryRun)
				if dryRun && isRefusal(err, kerr.PolicyViolation) {
					return nil
				}
				return err
			}
		}
	}
}

func presentShape(t Topic, configs resource) *topicrule.Shape {
	return &topicrule.Shape{Partitions: int(t.Partitions), Replicas: int(t.ReplicationFactor), Config: func(name string) (string, bool) {
		if c := configs.find(name); c.Name != "" {
			return client.Deref(c.Value), configs.sets(c)
		}
		key, _ := config.Lookup(config.ScopeTopic, name) // brokers list Ottla's own configs only where they are set
		return key.Default, false
	}}
}

func (p *Plan) futureShape(want, now Topic, configs resource) *topicrule.Shape {
	if now.Name == "" && want.Configs != nil {
		want.Configs = (&topicrule.Topic{Configs: want.Configs}).AsCreated().Configs
	}
	want.Partitions, want.ReplicationFactor = cmp.Or(want.Partitions, now.Partitions), cmp.Or(want.ReplicationFactor, now.ReplicationFactor)
	shape := presentShape(want, configs)
	present := shape.Config
	shape.Config = func(name string) (string, bool) {
		value, own := present(name)
		if _, listed := want.Configs[name]; listed || !own || p.options.Prune && !want.Configs.implies(name) {
			value, own = append(p.futureValues(want, configs, name), value)[0], listed
		}
		return value, own
	}
	return shape
}

// exportPolicies writes no empty section, which Apache Kafka would not take.
func (m *Manifest) exportPolicies(ctx context.Context, o Options) error {
	stored, err := readPolicies(ctx, o, readBrokers(ctx, o))
	if errors.Is(err, errNoPolicies) {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		rule, err := topicrule.ParsePolicy(key, stored[key])
		if err != nil {
			return fmt.Errorf("%w. Use the command of the release that the cluster runs", err)
		}
		m.Policies = append(m.Policies, Policy{
			Prefix: &rule.Prefix, Refuse: rule.Refuse, Partitions: rule.Partitions, ReplicationFactor: rule.Replicas,
			Configs: convertLimits(rule.Configs, client.FormatConfigValue),
		})
	}
	return err
}
