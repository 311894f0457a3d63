package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/topicrule"
)

var allPolicies = metadata.ConfigResource{Type: metadata.ResourceTopicPolicies}

func (r *ruled) policy(key, text string) string {
	return r.done(alterResource(r.v, allPolicies, []configOp{{name: key, value: &text}}, false))
}

// replace sends AlterConfigs, which removes the configs that it omits.
func (r *ruled) replace(topic string, set configs) string {
	a := alteration{at: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic}}
	for name, value := range set {
		a.ops = append(a.ops, configOp{name: name, value: &value})
	}
	records, errs := alterEach(r.v, []alteration{a}, true)
	return r.done(records, errs[0])
}

// setDefault changes a config of all brokers.
func (r *ruled) setDefault(name, value string) string {
	return r.done(alterResource(r.v, metadata.ConfigResource{Type: metadata.ResourceBroker}, []configOp{{name: name, value: &value}}, false))
}

func (r *ruled) reassign(topic string, replicas ...int32) string {
	_, err := reassign(r.v, topic, 0, replicas, true)
	return r.done(nil, err)
}

func (r *ruled) delete(topic string) string {
	records, resp, _ := deleteTopics(r.v, &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: r.v.img.TopicByName(topic).ID}}})
	r.commit(records...)
	return *cmp.Or(resp.Topics[0].ErrorMessage, new(string))
}

func TestEachChangeOfATopicAsksPolicyAndProtection(t *testing.T) {
	topic := func(name string, partitions int, set configs) topicrule.Topic {
		return topicrule.Topic{Name: name, Partitions: partitions, Configs: set}
	}
	short, base := configs{"retention.ms": "5"}, newRuled(t)
	base.commit(registeredWith(2, 1, FeaturePolicies, FeatureMirror))
	if refused := base.create(topic("a.old", 1, nil), topic("kept", 1, configs{config.TopicProtected: "true"})) + base.policy("*", `{"refuse":true}`) +
		base.policy("a.*", `{"partitions":{"max":"2"},"replicationFactor":{"max":"1"},"configs":{"retention.ms":{"max":"9"}}}`) +
		base.create(topic("a.new", 1, short)); refused != "" {
		t.Fatal(refused)
	}
	for name, c := range map[string]struct {
		change func(r *ruled) string
		want   string
	}{
		"no policy":        {func(r *ruled) string { return r.create(topic("b", 1, nil)) }, "allows no new topic"},
		"a default":        {func(r *ruled) string { return r.create(topic("a.b", 1, nil)) }, "(7d) by default"},
		"too many":         {func(r *ruled) string { return r.create(topic("a.b", 3, short)) }, "at most 2, but is 3"},
		"grown":            {func(r *ruled) string { return r.grow("a.new", 3) }, "at most 2, but is 3"},
		"altered":          {func(r *ruled) string { return r.alter("a.new", configs{"retention.ms": "10"}) }, "at most 9, but is 10"},
		"a config omitted": {func(r *ruled) string { return r.replace("a.new", nil) }, "by default"},
		"more replicas":    {func(r *ruled) string { return r.reassign("a.new", 1, 2) }, "replicationFactor must be at most 1"},
		"unrelated": {func(r *ruled) string {
			return r.grow("a.old", 2) + r.replace("a.old", configs{"segment.ms": "5"}) + r.reassign("a.old", 2)
		}, ""},
		"internal":           {func(r *ruled) string { return r.create(topic(config.SchemasTopic, 1, nil), topic("audit", 1, nil)) }, ""},
		"mirrored":           {func(r *ruled) string { r.v.forMirror = true; return r.mirror(topic("b", 3, nil)) }, ""},
		"restored":           {func(r *ruled) string { return r.create(topic("b", 3, configs{config.RestoreFrom: "point"})) }, ""},
		"a bad policy":       {func(r *ruled) string { return r.policy("a.*", `{"partitions":3}`) }, "is not valid"},
		"protected, deleted": {func(r *ruled) string { return r.delete("kept") }, "is protected"},
		"protected, lowered": {func(r *ruled) string { return r.alter("kept", short) }, "may keep less"},
		"protection omitted": {func(r *ruled) string { return r.replace("kept", nil) }, "must list ottla.protected=true"},
		"protection deleted": {func(r *ruled) string {
			deletion := []configOp{{name: config.TopicProtected, op: kmsg.IncrementalAlterConfigOpDelete}}
			return r.done(alterResource(r.v, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "kept"}, deletion, false))
		}, "must list ottla.protected=true"},
		"a lower default":    {func(r *ruled) string { return r.setDefault("log.retention.ms", "5") }, "new default of retention.ms"},
		"a new limit":        {func(r *ruled) string { return r.setDefault("log.retention.bytes", "5") }, "new default of retention.bytes"},
		"unclean by default": {func(r *ruled) string { return r.setDefault("unclean.leader.election.enable", "true") }, "is protected"},
		"harmless defaults": {func(r *ruled) string {
			return r.setDefault("log.retention.ms", "-1") + r.setDefault("message.max.bytes", "5000")
		}, ""},
		"a default that the topic overrides": {func(r *ruled) string {
			return r.alter("kept", configs{"retention.ms": "-1"}) + r.setDefault("log.retention.ms", "5")
		}, ""},
		"protection removed": {func(r *ruled) string {
			return r.replace("kept", configs{config.TopicProtected: "false"}) + r.delete("kept")
		}, ""},
	} {
		if got := c.change(base.fork()); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	if got := Extensions(base.v.img); !slices.Contains(got, config.TopicPolicies) || !slices.Contains(got, config.TopicProtected) {
		t.Errorf("Kafka is said to ignore only %v", got)
	}
}

func TestPoliciesAndProtectionNeedAllNodes(t *testing.T) {
	for node, older := range map[string]metadata.Message{
		"Broker 2":     registeredWith(2, 1),
		"Controller 2": &metadata.RegisterControllerRecord{ControllerID: 2},
	} {
		base := newRuled(t)
		for _, set := range []func(r *ruled) string{
			func(r *ruled) string { return r.policy("a.*", "{}") },
			func(r *ruled) string { return r.alter("t", configs{config.TopicProtected: "true"}) },
		} {
			early, late := base.fork(), base.fork()
			early.commit(older)
			if got := set(early); !strings.Contains(got, node+" runs Apache Kafka or a release before 0.8.0") || policyWarnings(early.v) != nil {
				t.Errorf("beside %s: %q, %v", node, got, policyWarnings(early.v))
			}
			if got := set(late); got != "" || policyWarnings(late.v) != nil {
				t.Errorf("alone: %q, %v", got, policyWarnings(late.v))
			}
			late.commit(older)
			if got := fmt.Sprint(policyWarnings(late.v)); !strings.Contains(got, node) {
				t.Errorf("after %s has joined, health says %s", node, got)
			}
			removal := late.done(alterResource(late.v, allPolicies, []configOp{{name: "a.*", op: kmsg.IncrementalAlterConfigOpDelete}}, false))
			if removal += late.alter("t", configs{config.TopicProtected: "false"}); removal != "" || policyWarnings(late.v) != nil {
				t.Errorf("the removal beside %s: %q, %v", node, removal, policyWarnings(late.v))
			}
		}
	}
}
