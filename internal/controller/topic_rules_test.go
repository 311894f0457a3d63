package controller

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/topicrule"
)

// ruled is one broker with a bucket, and the topic "t" of one partition.
type ruled struct {
	*testing.T
	v *view
}

func newRuled(t *testing.T) *ruled {
	t.Helper()
	c, _ := oneNode(t, "ottla.audit.topic=audit", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	create(t, c, "t", 1)
	create(t, c, metadata.TierTopic, 1)
	v := &view{img: c.Image(), nodeID: 1, cfg: c.o.Config, rand: c.o.Rand}
	v.configured = c.configured
	broker := registeredWith(1, 1, FeatureBucket)
	broker.LogDirs = c.Image().Broker(1).LogDirs
	r := &ruled{t, v}
	r.commit(broker)
	return r
}

func (r *ruled) fork() *ruled { return &ruled{r.T, new(*r.v)} }

func (r *ruled) commit(records ...metadata.Message) {
	r.Helper()
	next, err := r.v.after(records)
	if err != nil {
		r.Fatal(err)
	}
	r.v, next.changed = next, nil
}

type configs = map[string]string

// create sends one request. Like the next ones, it returns the refusals.
func (r *ruled) create(topics ...topicrule.Topic) (refused string) {
	req := new(kmsg.CreateTopicsRequest)
	for _, t := range topics {
		asked := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: int32(t.Partitions), ReplicationFactor: 1}
		for name, value := range t.Configs {
			asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		req.Topics = append(req.Topics, asked)
	}
	records, resp, _ := createTopics(r.v, req)
	r.commit(records...)
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 {
			refused += deref(t.ErrorMessage)
		}
	}
	return refused
}

func (r *ruled) done(records []metadata.Message, err error) string {
	if err != nil {
		r.v.changed = nil
		return err.Error()
	}
	r.commit(records...)
	return ""
}

func (r *ruled) alter(topic string, set configs) string {
	var ops []configOp
	for name, value := range set {
		ops = append(ops, configOp{name: name, value: &value})
	}
	return r.done(alterResource(r.v, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic}, ops, false))
}

func (r *ruled) grow(topic string, partitions int32) string {
	return r.done(growTopic(r.v, &kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: partitions}, maxRecordsPerBatch))
}

// mirror creates a mirrored topic, or lets a mirror take one that exists.
func (r *ruled) mirror(t topicrule.Topic) string {
	change := &MirrorTopic{Name: t.Name, Partitions: int32(t.Partitions), Replicas: 1, Phase: config.Mirroring, Configs: map[string]*string{}}
	for name, value := range t.Configs {
		change.Configs[name] = &value
	}
	if here := r.v.img.TopicByName(t.Name); here != nil {
		change.ID, change.Phase = here.ID, config.Held
	}
	r.v.collides = func(string) string { return "" }
	return r.done(changeMirrorTopic(r.v, "m", change))
}

func (r *ruled) warnings() (text string) {
	for _, v := range RuleWarnings(r.v.img, r.v.cfg) {
		text += v.String()
	}
	return text
}

// traitConfigs has the configs by which a command gives a trait to a topic.
var traitConfigs = map[string]configs{
	"internal": {}, "audit": {}, "mirrored": {},
	"restoring":   {config.RestoreFrom: "point"},
	"delay":       {config.DelayTarget: "t", config.DelayDefault: "0"},
	"tiered":      {config.RemoteEnable: "true"},
	"dead-letter": {config.DeadLettersEnable: " TRUE"},
	"compacted":   {"cleanup.policy": " compact"},
	"page-cache":  {config.TopicDurability: "page-cache"},
	"protected":   {config.TopicProtected: "True"},
}

// give makes one change that gives a topic the traits.
func (r *ruled) give(topic string, traits ...string) string {
	t := topicrule.Topic{Name: topic, Partitions: 1, Configs: configs{}}
	for _, trait := range traits {
		maps.Copy(t.Configs, traitConfigs[trait])
	}
	now := r.v.topicState(topic)
	switch {
	case slices.Contains(traits, "mirrored"):
		return r.mirror(t)
	case now == nil:
		return r.create(t)
	}
	for _, c := range topicrule.Implied(&t) {
		if _, set := now.Configs[c[0]]; !set {
			t.Configs[c[0]] = c[1]
		}
	}
	return r.alter(topic, t.Configs)
}

// pairs has, for each trait, the verdict beside each earlier one: . is allowed, W warns and R is refused.
// No topic has two names, so - cannot be.
var pairs = map[string]string{
	"internal":    "",
	"audit":       "-",
	"mirrored":    ".W",
	"restoring":   "RWR",
	"delay":       "RW..",
	"tiered":      "R...R",
	"dead-letter": "RW..R.",
	"compacted":   ".W..R.W",
	"page-cache":  "R...W...",
	"protected":   "..R......",
}

func TestEachPairOfTraits(t *testing.T) {
	base := newRuled(t)
	for i, second := range topicrule.All {
		if len(pairs[second.Name]) != i || traitConfigs[second.Name] == nil {
			t.Fatalf("%s needs its row in pairs and in traitConfigs", second.Name)
		}
		for j, first := range topicrule.All[:i] {
			a, b, want := first.Name, second.Name, pairs[second.Name][j]
			topic := cmp.Or(configs{"internal": config.SchemasTopic, "audit": "audit"}[a], "x")
			for _, steps := range [][][]string{{{a, b}}, {{a}, {b}}, {{b}, {a}}} {
				if want == '-' || len(steps) == 2 && steps[1][0] == "restoring" { // a restore begins with a new topic
					continue
				}
				if want == '.' && len(steps) == 2 && steps[0][0] == "protected" { // it refuses the traits that keep less
					continue
				}
				r, refused, got := base.fork(), "", byte('.')
				for _, step := range steps {
					refused += r.give(topic, step...)
				}
				if refused != "" {
					got = 'R'
				} else if r.warnings() != "" {
					got = 'W'
				}
				if got != want {
					t.Errorf("%v: %c, want %c: %s%s", steps, got, want, refused, r.warnings())
				}
			}
		}
	}
}

func TestDelayTopicFitsItsTargetInAnyOrder(t *testing.T) {
	plain := func(name string, partitions int) topicrule.Topic {
		return topicrule.Topic{Name: name, Partitions: partitions}
	}
	delay := func(name string, partitions int, target string) topicrule.Topic {
		return topicrule.Topic{Name: name, Partitions: partitions, Configs: configs{config.DelayTarget: target}}
	}
	restored := delay("d", 2, "t")
	restored.Configs[config.RestoreFrom] = "point"
	const split, narrow = "keys arrive in the wrong partitions", "some records are refused"
	base := newRuled(t)
	for name, c := range map[string]struct {
		change          func(r *ruled) string
		refused, warned string
	}{
		"created too small":  {func(r *ruled) string { return r.grow("t", 4) + r.create(delay("d", 1, "t")) }, split, ""},
		"created too large":  {func(r *ruled) string { return r.create(delay("d", 2, "t")) }, narrow, ""},
		"both in a request":  {func(r *ruled) string { return r.create(plain("u", 4), delay("d", -1, "u")) }, "", ""},
		"the target grows":   {func(r *ruled) string { return r.create(delay("d", 1, "t")) + r.grow("t", 4) }, "", split},
		"no target yet":      {func(r *ruled) string { return r.create(delay("d", 1, "u")) }, "", "does not exist"},
		"a larger one later": {func(r *ruled) string { return r.create(delay("d", 1, "u")) + r.create(plain("u", 4)) }, "", split},
		"a smaller one":      {func(r *ruled) string { return r.create(delay("d", 4, "u")) + r.create(plain("u", 1)) }, "", narrow},
		"which then grows":   {func(r *ruled) string { return r.create(delay("d", 4, "u"), plain("u", 1)) + r.grow("u", 4) }, "", ""},
		"another target": {func(r *ruled) string {
			return r.create(delay("d", 1, "t"), plain("u", 4)) + r.alter("d", configs{config.DelayTarget: "u"})
		}, "", split},
		"a mirrored target":    {func(r *ruled) string { return r.mirror(plain("u", 1)) + r.create(delay("d", 1, "u")) }, "", "is mirrored"},
		"mirrored later":       {func(r *ruled) string { return r.create(delay("d", 1, "t")) + r.mirror(plain("t", 1)) }, "", "is mirrored"},
		"both mirrored":        {func(r *ruled) string { return r.mirror(plain("u", 1)) + r.mirror(delay("d", 1, "u")) }, "", ""},
		"mirrored as they are": {func(r *ruled) string { return r.mirror(plain("u", 4)) + r.mirror(delay("d", 1, "u")) }, "", split},
		"restored as it was":   {func(r *ruled) string { return r.create(restored) }, "", narrow},
		"a chain in a request": {func(r *ruled) string { return r.create(delay("d", 1, "t"), delay("e", 1, "d")) }, "delay topic itself", ""},
		"from its other end":   {func(r *ruled) string { return r.create(delay("e", 1, "d"), delay("d", 1, "t")) }, "is the target of e", "does not exist"},
	} {
		r := base.fork()
		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if refused := c.change(r); !matches(refused, c.refused) || !matches(r.warnings(), c.warned) {
			t.Errorf("%s: refused %q, warned %q", name, refused, r.warnings())
		}
	}
}

func TestStoredViolationsAreNamedAndRepairedOneByOne(t *testing.T) {
	r := newRuled(t)
	r.give("d", "delay")
	for name, value := range (configs{"retention.ms": "5000", config.DeadLettersEnable: "true"}) {
		r.commit(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "d", Name: name, Value: &value})
	}
	if r.alter("d", configs{"retention.ms": "1"}) == "" {
		t.Error("a worse value is taken")
	}
	for name, value := range (configs{"retention.ms": "-1", config.DeadLettersEnable: "false"}) {
		named := strings.Contains(r.warnings(), name)
		if refused := r.alter("d", configs{name: value}); !named || refused != "" || strings.Contains(r.warnings(), name) {
			t.Errorf("%s: named %t, refused %q, warned %q", name, named, refused, r.warnings())
		}
	}
}

func TestInheritedCompactionCounts(t *testing.T) {
	r := newRuled(t)
	r.give("d", "delay")
	r.give("dlq", "dead-letter")
	r.v.cfg, _ = config.Load(config.Sources{Set: []string{"log.cleanup.policy=compact", "ottla.durability=page-cache"}})
	var got []string
	for _, v := range RuleWarnings(r.v.img, r.v.cfg) {
		got = append(got, v.Topics...)
	}
	if want := []string{"dlq"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestInternalTopicThatWouldLoseItsStateIsNamed(t *testing.T) {
	base := newRuled(t)
	for _, c := range []struct{ topic, name, wrong, right string }{
		{config.SchemasTopic, "cleanup.policy", "delete", "compact"},
		{config.OffsetsTopic, "cleanup.policy", "compact,delete", "compact"},
		{config.ShareTopic, "cleanup.policy", "compact", "delete"},
		{config.ShareTopic, "retention.ms", "1000", "-1"},
	} {
		r := base.fork()
		refused := r.give(c.topic) + r.alter(c.topic, configs{c.name: c.wrong})
		warned := r.warnings()
		refused += r.alter(c.topic, configs{c.name: c.right})
		if refused != "" || !strings.Contains(warned, "Set "+c.name+"="+c.right) || r.warnings() != "" {
			t.Errorf("%+v: refused %q, warned %q and then %q", c, refused, warned, r.warnings())
		}
	}
}
