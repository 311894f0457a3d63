package manifest

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
)

func (r *rig) exportTopics() (text string, notes []string) {
	r.Helper()
	r.settle()
	m := new(Manifest)
	r.check(m.exportTopics(r.Context(), r.Options))
	r.check(m.exportCluster(r.Context(), r.Options))
	out, err := m.YAML()
	r.check(err)
	return string(out), m.Notes()
}

func brokenRules(p *Plan) (topics string) {
	for _, w := range p.PlanWarnings {
		if w.Code == client.TopicRuleBroken {
			topics += w.Topic + " "
		}
	}
	return topics
}

func TestExportOfAnyStateAppliesToAnEmptyCluster(t *testing.T) {
	t.Parallel()
	withBucket := func() *rig {
		return newRig(t, 1, map[string]string{"ottla.bucket.url": "file://" + filepath.ToSlash(t.TempDir())})
	}
	source, empty := withBucket(), withBucket()
	source.apply(`cluster: {configs: {log.retention.ms: 90d}}`)
	source.apply(`
topics:
  - {name: grown, partitions: 1}
  - {name: grown.later, partitions: 1, configs: {ottla.delay.target: grown}}
  - {name: small.later, partitions: 3, configs: {ottla.delay.target: small}}
  - {name: orphan, configs: {ottla.delay.target: gone}}
  - {name: former, configs: {ottla.delay.target: grown, ottla.delay.default.ms: 1m, ottla.delay.paused: true}}
  - {name: dlq.keys, configs: {errors.deadletterqueue.group.enable: true, cleanup.policy: compact}}
  - {name: month, configs: {remote.storage.enable: true, local.retention.ms: 30d}}
  - {name: quarter, configs: {remote.storage.enable: true, local.retention.ms: 80d}}`)
	source.apply(`{cluster: {configs: {log.retention.ms: 60d}}, topics: [{name: grown, partitions: 4}, {name: small, partitions: 1}]}`)
	altered, err := client.AlterConfigs(t.Context(), source.Client, kmsg.ConfigResourceTypeTopic, []string{"former"}, client.ConfigChange{Delete: []string{config.DelayTarget}})
	source.check(err)
	source.check(errorOf(altered[0].Error))

	exported, notes := source.exportTopics()
	if len(notes) != 2 || !strings.Contains(notes[0], "local.retention.ms of topic quarter") || !strings.Contains(notes[1], "default.ms of topic former") {
		t.Errorf("notes: %q", notes)
	}
	plan := empty.plan(exported)
	if got, want := brokenRules(plan), "dlq.keys grown.later orphan small.later "; got != want {
		t.Errorf("warned of %q, want %q", got, want)
	}
	empty.check(plan.Execute(t.Context()))
	if again, notes := empty.exportTopics(); again != exported || notes != nil {
		t.Errorf("%s\n%q, want\n%s", again, notes, exported)
	}
}

func TestDelayTopicsFollowTheirTargetsInOneFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	for _, step := range []struct{ topics, warned string }{
		{`{name: a, configs: {ottla.delay.target: t}}, {name: t, partitions: 2}, {name: b, configs: {ottla.delay.target: t}}`, ""},
		{`{name: c, partitions: 4, configs: {ottla.delay.target: t}}, {name: d, configs: {ottla.delay.target: t}}, {name: t, partitions: 4}`, "a b "},
		{`{name: a, configs: {ottla.delay.target: u}}, {name: u, partitions: 2}`, ""},
	} {
		plan := r.plan("topics: [" + step.topics + "]")
		r.check(plan.Execute(t.Context()))
		if got := brokenRules(plan); got != step.warned {
			t.Errorf("%s: warned of %q", step.topics, got)
		}
	}
	topics, err := readTopics(t.Context(), r.Options)
	r.check(err)
	for name, want := range map[string]int32{"a": 2, "b": 2, "c": 4, "d": 4} {
		if got := topics[name].Partitions; got != want {
			t.Errorf("%s has %d partitions, want %d", name, got, want)
		}
	}
	chain, err := Parse([]byte(`topics: [{name: x, configs: {ottla.delay.target: y}}, {name: y, configs: {ottla.delay.target: t}}]`), anyPassword)
	r.check(err)
	plan, err := NewPlan(t.Context(), chain, r.Options)
	r.check(err)
	if err := plan.Err(); err == nil || !strings.Contains(err.Error(), "delay topic itself") {
		t.Errorf("the plan of a chain: %v", err)
	}
}

func TestExportLeavesOutWhatOnlyOtherReleasesStore(t *testing.T) {
	old := Configs{"segment.bytes": "1000", "cleanup.policy": "compact", "retention.ms": "5"}
	stored := resource{name: "old"}
	for name, value := range old {
		stored.configs = append(stored.configs, client.Config{Name: name, Value: &value})
	}
	m := &Manifest{Topics: section[Topic]{
		{Name: "old", Configs: old},
		{Name: "first", Configs: Configs{config.DelayTarget: "second", config.DelayDefault: "1m"}},
		{Name: "second", Configs: Configs{config.DelayTarget: "old", "retention.ms": "1d"}},
	}}
	validator, _ := config.Load(config.Sources{})
	m.replaceInvalid(old, stored, validator)
	m.omitRefused()
	for i, want := range []Configs{{"cleanup.policy": "compact", "retention.ms": "5"}, {}, {config.DelayTarget: "old"}} {
		if !maps.Equal(m.Topics[i].Configs, want) || len(m.Notes()) != 4 {
			t.Errorf("%+v, want %v; %q", m.Topics[i], want, m.Notes())
		}
	}
}
