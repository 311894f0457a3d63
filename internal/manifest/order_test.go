package manifest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/testkit/race"
)

const uncleanElection = "unclean.leader.election.enable"

var (
	someTopics  = []string{"a1", "a2", "b1", "b2"}
	someUsers   = []string{"ann", "bob"}
	someConfigs = []struct {
		topic, cluster string
		values         []string
	}{
		{"cleanup.policy", "log.cleanup.policy", []string{"delete", "compact", "compact,delete"}},
		{"retention.ms", "log.retention.ms", []string{"1 hour", "3 hours", "unlimited"}},
		{"retention.bytes", "log.retention.bytes", []string{"1000", "3000", "unlimited"}},
		{"local.retention.ms", "log.local.retention.ms", []string{"1 minute", "-2"}},
		{"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", []string{"1 hour", "3 hours"}},
		{"delete.retention.ms", "log.cleaner.delete.retention.ms", []string{"1 hour", "3 hours"}},
		{"max.message.bytes", "message.max.bytes", []string{"1000", "3000"}},
		{minISR, minISR, []string{"1", "2"}},
		{uncleanElection, uncleanElection, []string{"true", "false"}},
		{"", "ottla.retention.paused", []string{"true", "false"}},
	}
)

func (r *rig) randomFile(random *rand.Rand) string {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	m := Manifest{Cluster: Cluster{Configs: Configs{}}, Users: section[User]{}, ACLs: section[ACL]{}}
	for _, name := range someTopics[random.IntN(2):] {
		m.Topics = append(m.Topics, Topic{Name: name, Configs: Configs{}})
	}
	for _, c := range someConfigs {
		if random.IntN(3) > 0 {
			m.Cluster.Configs[c.cluster] = pick(c.values...)
		}
		for _, t := range m.Topics {
			if c.topic != "" && random.IntN(3) == 0 {
				t.Configs[c.topic] = pick(c.values...)
			}
		}
	}
	for _, name := range someUsers[random.IntN(2):] {
		m.Users = append(m.Users, User{Name: name, PasswordEnv: "P", Mechanisms: []string{pick("SCRAM-SHA-256", "SCRAM-SHA-512")}})
	}
	for range random.IntN(6) {
		a := ACL{Principal: pick("ann", "bob", "*"), Topic: pick("a1", "b1", "a*", "*"), Allow: []string{pick("read", "all")}}
		if random.IntN(3) == 0 {
			a.Allow, a.Deny = nil, a.Allow
		}
		m.ACLs = append(m.ACLs, a)
	}
	text, err := m.YAML()
	r.check(err)
	return string(text)
}

// guarantees tells what the broker now keeps, takes, allows and denies. It uses none of the plan's reasoning.
func (r *rig) guarantees(open bool) map[string]bool {
	r.settle()
	all := map[string]bool{}
	topics, err := readConfigs(r.Context(), r.Options, kmsg.ConfigResourceTypeTopic, someTopics...)
	r.check(err)
	cluster, err := readConfigs(r.Context(), r.Options, kmsg.ConfigResourceTypeBroker, "")
	r.check(err)
	for _, topic := range topics {
		if len(topic.configs) > 0 {
			addRecordGuarantees(all, topic, cluster[""].find("ottla.retention.paused").ValueText() == "true")
		}
	}
	users, err := readUsers(r.Context(), r.Options)
	r.check(err)
	bindings, err := client.ListACLs(r.Context(), r.Client)
	r.check(err)
	authorizer := acl.Authorizer{AllowIfNoACL: open}
	authorizer.Load(slices.Values(bindings))
	for _, user := range someUsers {
		all["access: "+user+" logs in"] = users[user] != nil
		for _, topic := range someTopics {
			may := authorizer.Probe(acl.Caller{Principal: "User:" + user}, acl.Read, acl.Topic, topic)
			all["access: "+user+" reads "+topic] = may
			all["access: "+user+" is denied "+topic] = !may
		}
	}
	return all
}

func addRecordGuarantees(all map[string]bool, topic resource, paused bool) {
	within := func(name string, n int) bool {
		limit, _ := strconv.Atoi(topic.find(name).ValueText())
		return limit < 0 || n <= limit
	}
	has := func(policy string) bool { return strings.Contains(topic.find("cleanup.policy").ValueText(), policy) }
	all[topic.name+" waits for two replicas"] = within(minISR, 2)
	all[topic.name+" elects cleanly"] = topic.find(uncleanElection).ValueText() == "false"
	for _, bytes := range []int{500, 2000, 4000} {
		all[fmt.Sprint("access: ", topic.name, " takes ", bytes)] = within("max.message.bytes", bytes)
		for _, minutes := range []int{30, 90, 150, 210} {
			age := minutes * 60_000
			retained := paused || !has("delete") || within("retention.ms", age) && within("retention.bytes", bytes)
			uncompacted := !has("compact") || within("min.compaction.lag.ms", age)
			keeps := fmt.Sprintf("%s keeps, after %d minutes and %d bytes, ", topic.name, minutes, bytes)
			all[keeps+"a last value"] = retained
			all[keeps+"a replaced value"] = retained && uncompacted
			all[keeps+"a tombstone"] = retained && (uncompacted || within("delete.retention.ms", age))
		}
	}
}

// forRandomFiles passes a series of files to a cluster that is closed without ACLs, and to one that is open.
func forRandomFiles(t *testing.T, files int, visit func(r *rig, random *rand.Rand, open bool)) {
	for seed, open := range []bool{false, true} {
		r := newRig(t, 1, map[string]string{"log.retention.hours": "2", "allow.everyone.if.no.acl.found": strconv.FormatBool(open)})
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		for range race.Less(files, files/4) {
			visit(r, random, open)
		}
	}
}

func TestNoStepLosesWhatBothFilesKeep(t *testing.T) {
	t.Parallel()
	forRandomFiles(t, 24, func(r *rig, random *rand.Rand, open bool) {
		r.Prune = random.IntN(4) > 0
		file := r.randomFile(random)
		plan, states := r.plan(file), []map[string]bool{r.guarantees(open)}
		for _, s := range plan.steps {
			r.check(s.run(t.Context(), false))
			states = append(states, r.guarantees(open))
		}
		before, after := states[0], states[len(states)-1]
		for _, guarantee := range slices.Sorted(maps.Keys(before)) {
			for i, s := range plan.steps {
				if before[guarantee] && after[guarantee] && !states[i+1][guarantee] {
					t.Fatalf("%q does not hold after %q of\n%s", guarantee, s.changes[0].Lines(), file)
				}
			}
		}
		if rest := r.plan(file).Changes; len(rest) > 0 {
			t.Fatalf("%q is left of\n%s", rest[0].Lines(), file)
		}
	})
}

func TestNoStartLosesRecordsOrDurability(t *testing.T) {
	t.Parallel()
	forRandomFiles(t, 12, func(r *rig, random *rand.Rand, open bool) {
		r.Prune = true
		r.apply(r.randomFile(random))
		before, file := r.guarantees(open), r.randomFile(random)
		r.start(new(Startup), file)
		after := r.guarantees(open)
		for guarantee, held := range before {
			if held && !after[guarantee] && !strings.HasPrefix(guarantee, "access:") {
				t.Fatalf("%q does not hold after a start with\n%s", guarantee, file)
			}
		}
	})
}

func TestOrderOfAccess(t *testing.T) {
	r := newRig(t, 1, nil)
	const file = `
users: [{name: ann, passwordEnv: P}]
acls: [{principal: "*", topic: a, deny: [read]}]
quotas: [{user: <default>, limits: {producer_byte_rate: 1}}, {user: "1", limits: {producer_byte_rate: 9}}]`
	r.expect(r.plan(file).Changes, `create acl .* create quota user "1" create quota user "<default>" create user`)
	r.Self = "ops"
	r.expect(r.plan(file).Changes, `create user ann create acl`)
	r.apply(file)
	r.Prune = true
	r.expect(r.plan("quotas: []").Changes, `"<default>" delete quota user "1"`)
}

func TestLocalRetentionChangesWithRetention(t *testing.T) {
	local := configEdit{key: "local.retention.ms", before: []string{"5"}, after: []string{"1"}}
	for to, wantFirst := range map[string]int{"2": 0, "9": 2} {
		first, last := splitDefaults([]configEdit{local, {key: "retention.ms", before: []string{"6"}, after: []string{to}}})
		if len(first) != wantFirst || len(last) != 2-wantFirst {
			t.Errorf("to %s: first %v, last %v", to, first, last)
		}
	}
}

func TestDefaultOfBrokersThatDiffer(t *testing.T) {
	first, last := splitDefaults([]configEdit{{key: "retention.ms", before: []string{"1", "9"}, after: []string{"5", "5"}}})
	if len(first) != 1 || *first[0].value != "9" || len(last) != 1 {
		t.Errorf("first %v, last %v", first, last)
	}
}
