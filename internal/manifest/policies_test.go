package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// refusal returns why the cluster or the plan refuses a file.
func (r *rig) refusal(text string) string {
	r.Helper()
	m, err := Parse([]byte(text), anyPassword)
	r.check(err)
	p, err := NewPlan(r.Context(), m, r.Options)
	r.check(err)
	return fmt.Sprint(p.Err())
}

func (r *rig) contains(got, want string) {
	r.Helper()
	if !strings.Contains(got, want) {
		r.Errorf("no %q in: %s", want, got)
	}
}

func TestPoliciesInAFile(t *testing.T) {
	t.Parallel()
	const policies = `
policies:
  - {prefix: "", refuse: true}
  - {prefix: shop., partitions: {max: %d}, configs: {retention.ms: {max: 30 days}}}
`
	r, empty := newRig(t, 1, nil), newRig(t, 1, nil)
	r.apply(`topics: [{name: shop.old, configs: {retention.ms: unlimited}}, {name: shop.good}, {name: other}]`)
	first := r.plan(fmt.Sprintf(policies, 2))
	if want := `topic shop.old does not comply with the policy "shop.": retention.ms must be at most 2592000000 (30d), but is -1 (unlimited)`; len(first.Warnings) != 1 || first.Warnings[0] != want {
		t.Errorf("warnings: %q", first.Warnings)
	}
	r.check(first.Execute(t.Context()))

	const large = "topics: [{name: shop.large, partitions: 3}]"
	r.contains(r.refusal(large), "POLICY_VIOLATION: Topic shop.large would break")
	r.contains(r.refusal(fmt.Sprintf(policies, 1)+"topics: [{name: shop.two, partitions: 2}]"), "at most 1, but is 2")
	r.apply(fmt.Sprintf(policies, 3) + large)

	meta, err := (&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("typo")}}}).RequestWith(t.Context(), r.Client)
	r.check(err)
	if meta.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("an automatic creation gets %v", kerr.ErrorForCode(meta.Topics[0].ErrorCode))
	}

	export := func(r *rig) string {
		m := new(Manifest)
		r.check(m.exportPolicies(t.Context(), r.Options))
		r.check(m.exportTopics(t.Context(), r.Options))
		text, err := m.YAML()
		r.check(err)
		return string(text)
	}
	r.contains(export(r), "max: 30 days")
	empty.apply(export(r))
	if export(empty) != export(r) {
		t.Errorf("the copy has\n%s\ninstead of\n%s", export(empty), export(r))
	}
	if p := r.plan("policies: []"); len(p.Changes) != 0 || p.Unlisted != 2 {
		t.Errorf("without pruning: %v, %d unlisted", p.Changes, p.Unlisted)
	}
	r.Prune = true
	r.apply("policies: []")
	if strings.Contains(export(r), "policies") {
		t.Error(export(r))
	}
}

func TestProtectionStopsPruningAndTrimming(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	r.apply(`topics: [{name: ledger, configs: {ottla.protected: true, retention.ms: unlimited}}]`)
	r.Prune = true
	r.contains(r.refusal(`topics: []`), "is protected, so it cannot be deleted")
	r.contains(r.refusal(`topics: [{name: ledger}]`), "retention.ms cannot change")
	r.contains(r.refusal(`topics: [{name: ledger, configs: {ottla.protected: false}}]`), "together with")
	if p := r.plan(`topics: [{name: ledger, configs: {retention.ms: unlimited}}]`); len(p.Changes) > 0 {
		t.Errorf("a file that does not list the protection would %v", p.Changes[0].Lines())
	}
	trim := []client.TrimmedPartition{{Topic: "ledger", Records: 1}}
	r.check(client.Trim(t.Context(), r.Client, trim))
	r.contains(fmt.Sprint(trim[0].Error), "POLICY_VIOLATION")
	trim, err := client.PlanTrim(t.Context(), r.Client, []string{"ledger"}, nil, client.Position{Kind: client.Absolute})
	r.check(err)
	r.contains(fmt.Sprint(trim[0].Error), "its records cannot be deleted")

	r.apply(`topics: [{name: ledger, configs: {ottla.protected: false, retention.ms: unlimited}}]`)
	r.apply(`topics: []`)
}

func TestPlanWaitsForTheMutationQuota(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	r.apply(`quotas: [{user: ANONYMOUS, limits: {controller_mutation_rate: 2}}]`)
	r.apply(`topics: [{name: a, partitions: 23}, {name: b}, {name: c}]`)
	if topics, err := readTopics(t.Context(), r.Options); len(topics) != 3 {
		t.Error(topics, err)
	}
}
