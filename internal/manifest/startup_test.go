package manifest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// start returns the problems of an attempt.
func (r *rig) start(s *Startup, text string) []string {
	r.Helper()
	m, err := ParseValid([]byte(text), anyPassword)
	r.check(err)
	outcome := s.Apply(r.Context(), m, r.Options)
	return slices.Concat(outcome.Failed, outcome.Skipped)
}

func (r *rig) export() string {
	m, failures := Export(r.Context(), r.Options)
	text, err := m.YAML()
	if err != nil || failures != nil {
		r.Fatal(err, failures)
	}
	return string(text)
}

// expect wants each pattern in a value's text with single spaces, except those that begin with "!".
func (r *rig) expect(value any, patterns ...string) {
	r.Helper()
	text := strings.Join(strings.Fields(fmt.Sprint(value)), " ")
	for _, p := range patterns {
		if pattern, absent := strings.CutPrefix(p, "!"); regexp.MustCompile(pattern).MatchString(text) == absent {
			r.Errorf("want %s in %s", p, text)
		}
	}
}

func TestBadEntriesBlockNoOthers(t *testing.T) {
	r := newRig(t, 1, nil)
	r.expect(r.start(new(Startup), `
cluster: {configs: {log.retention.ms: unlimited, log.segment.bytes: 1, log.roll.ms: soon}}
topics:
- {name: bad-config, configs: {retention.hours: 24}}
- &bad {name: bad-field, replicas: 1}
- {<<: *bad, name: bad-merge}
- &loop {name: bad-loop, configs: *loop}
- {name: bad-twin}
- {name: bad-twin}
- &good {name: orders, partitions: 2}
- {<<: *good, name: payments}
users: [{name: bad-password, passwordFile: gone}, {name: ann, passwordEnv: P}]
quota: []
schemas:
- {subject: bad-first, versions: [{schema: '{"type":"nothing"}'}, {schema: '"int"'}]}
- {subject: good, versions: [{schema: '"int"'}]}`),
		"log.segment.bytes", "log.roll.ms", "bad-config", "bad-field: line 5", "bad-merge", "bad-loop", "bad-twin: it is listed twice",
		"bad-password", "did you mean quotas", "waits for an earlier version")
	r.expect(r.export(), "!bad-", "log.retention.ms: unlimited", "orders", "payments partitions: 2", "name: ann", "subject: good")
}

func TestBadDenialLetsNobodyIn(t *testing.T) {
	const file = `
users: [{name: ann, passwordEnv: P}, {name: bob, passwordEnv: P}]
acls:
- {principal: ann, topic: "*", allow: [read]}
- {principal: "*", topic: salaries, allow: [read]}
- {principal: bob, topic: news, allow: [read]}
- {principal: ann, topic: salaries, %s}`
	r := newRig(t, 1, nil)
	for _, mistake := range []string{"deny: [raed]", "denny: [read]", "deny: [read], host: office"} {
		r.expect(r.start(new(Startup), fmt.Sprintf(file, mistake)), "create user ann: it waits")
		r.expect(r.export(), "!ann", "!salaries", "name: bob", "User:bob")
	}
	const users = "users: [{name: ann, passwordEnv: P}, {name: ANONYMOUS, passwordEnv: P}]\n"
	for _, acls := range []string{"acl: []", "acls: {}", "acls: []\nacls: []", "acls: [{principal: '*', topic: a, deny: [raed]}]"} {
		r.expect(r.start(new(Startup), users+acls), "create user ann: it waits", "!ANONYMOUS")
	}
	open := newRig(t, 1, map[string]string{"allow.everyone.if.no.acl.found": "true"})
	open.expect(open.start(new(Startup), fmt.Sprintf(file, "allow: [raed]")), "closes it")
	open.expect(open.export(), `acls: \[\]`)
}

func TestLaterAttemptsUndoNothing(t *testing.T) {
	const file = "{topics: [{name: a, replicationFactor: %d}], acls: [{principal: ann, topic: a, allow: [read]}]}"
	r, s := newRig(t, 1, nil), new(Startup)
	r.expect(r.start(s, fmt.Sprintf(file, 2)), "INVALID_REPLICATION_FACTOR")
	r.Prune = true
	r.apply("acls: []")
	r.expect(r.start(s, fmt.Sprintf(file, 1)), "still to do: create acl", "!create topic")
	r.expect(r.export(), "name: a", "!ann")
}

func TestExportOfASingleNodeLowersNoDurability(t *testing.T) {
	one := newRig(t, 1, nil)
	one.apply("topics: [{name: a}]")
	one.expect(one.export(), "!min.insync", "!schemaCompatibility")

	three := newRig(t, 3, map[string]string{minISR: "2", defaultReplicas: "3"})
	const earlierExport = `
cluster: {configs: {min.insync.replicas: "1"}}
topics: [{name: a, replicationFactor: 1}, {name: meant, replicationFactor: 1, configs: {min.insync.replicas: 1}}]`
	three.expect(three.plan(earlierExport).Warnings, "topic a gets a replication factor of 1, below the default of 3")
	three.expect(three.start(new(Startup), earlierExport), "min.insync.replicas stays", "topic a gets the default of 3", "!meant")
	three.expect(three.export(), `min.insync.replicas: "2"`, "a partitions: 1 replicationFactor: 3", "meant partitions: 1 replicationFactor: 1")
	three.expect(three.plan("cluster: {configs: {min.insync.replicas: 1}}").Changes[0].Warning, lessDurable)
}

func TestEntriesWithoutEffect(t *testing.T) {
	r := newRig(t, 1, map[string]string{"sasl.enabled.mechanisms": "PLAIN"})
	r.apply(`{cluster: {configs: {log.retension.ms: 1}}, schemas: [{subject: a, versions: [{schema: '"long"'}]}]}`)
	for file, want := range map[string]string{
		"cluster: {configs: {log.retension.ms: 1}}":                                  "do not know",
		"cluster: {configs: {max.message.bytes: 1}}":                                 "write message.max.bytes",
		"cluster: {configs: {background.threads: 11}}":                               "no effect in Ottla",
		"cluster: {configs: {ottla.retention.paused: true}}":                         "!effect",
		"topics: [{name: a, configs: {cleanup.policy: compact, retention.ms: 1}}]":   "without cleanup.policy=delete",
		"topics: [{name: a, configs: {min.compaction.lag.ms: 1}}]":                   "without cleanup.policy=compact",
		"topics: [{name: a, configs: {local.retention.ms: 1}}]":                      "without remote.storage.enable",
		"topics: [{name: a, configs: {min.insync.replicas: 2}}]":                     "replication factor of 1",
		"topics: [{name: a, configs: {retention.ms: 1}}]":                            "!effect",
		"users: [{name: a, passwordEnv: P}]":                                         "cannot log in",
		"acls: [{principal: a, group: g, allow: [write]}]":                           "no such operation",
		"acls: [{principal: a, topic: '*-pay', deny: [read]}]":                       "no topic can have",
		"acls: [{principal: 'user:a', topic: t, deny: [read]}]":                      "begins with User:",
		"acls: [{principal: a*, topic: t, deny: [read]}]":                            "no pattern",
		"acls: [{principal: a, topic: t, allow: [read], deny: [all]}]":               "also denies",
		"acls: [{principal: ANONYMOUS, topic: t, deny: [all]}]":                      "super user",
		"acls: [{principal: '*', transactionalId: t*, allow: [write]}]":              "!effect",
		"quotas: [{user: '*', limits: {producer_byte_rate: 1}}]":                     "write <default>",
		"quotas: [{user: 'User:a', limits: {producer_byte_rate: 1}}]":                "without User:",
		`schemas: [{subject: a, versions: [{schema: '"int"'}, {schema: '"long"'}]}]`: "a later one is registered",
	} {
		r.expect(r.plan(file).Warnings, want)
	}
}

func TestEndOfAPauseIsADeletion(t *testing.T) {
	r := newRig(t, 1, nil)
	r.apply("{cluster: {configs: {log.retention.mss: -1}}, topics: [{name: t}]}")
	r.settle()
	r.check(r.Client.ProduceSync(r.Context(), &kgo.Record{Topic: "t", Timestamp: time.Unix(1, 0)}).FirstErr())
	for _, file := range []string{"topics: [{name: t, configs: {retention.ms: 8 days}}]", "cluster: {configs: {log.retention.ms: 8 days}}"} {
		r.expect(r.start(new(Startup), file), "may delete records")
		r.expect(r.plan(file).Changes[0].Lines(), "t will lose about 1 record")
	}
	removal := client.Proposal{Defaults: client.ConfigChange{Delete: []string{"log.retention.mss"}}}
	r.expect(removal.Warnings(r.Context(), r.Client).Lines(), "t will lose about 1 record")
}

func TestTopicOfAClientGetsTheValidConfigs(t *testing.T) {
	const file = "topics: [{name: t, configs: {retention.ms: -1, segment.byte: 10000000}}]"
	r, s := newRig(t, 1, nil), new(Startup)
	r.expect(r.start(s, file), "segment.byte")
	s.GiveUp()
	r.apply("topics: [{name: t}]")
	r.expect(r.start(s, file), "segment.byte")
	r.settle()
	r.expect(r.export(), "retention.ms: unlimited")
}

func TestTopicsWithBadEntriesAreHeld(t *testing.T) {
	r, s := newRig(t, 1, nil), new(Startup)
	r.start(new(Startup), "topics: [{name: exists}]")
	for i, want := range [][]string{{"exists", "new"}, {"exists", "new"}, {"exists", "new"}, nil} {
		entry := []string{"retension.ms: -1", "retention.ms: for ever", "retention.ms: -1", "retention.ms: -1"}[i]
		text := fmt.Sprintf("topics: [{name: good}, {name: exists, configs: {%s}}, {name: new, configs: {%[1]s}}]", entry)
		if want == nil { // a corrected entry is not yet in effect
			r.apply(text)
		}
		m, err := ParseValid([]byte(text), anyPassword)
		r.check(err)
		if got := s.Apply(r.Context(), m, r.Options).Held; !slices.Equal(slices.Sorted(slices.Values(got)), want) {
			t.Errorf("%s holds %v, want %v", entry, got, want)
		}
	}
}

func TestUnreadableFileBlocksNoRetention(t *testing.T) {
	r, s := newRig(t, 1, nil), new(Startup)
	attempt := func(texts ...string) Outcome {
		m, err := ParseValidFiles(filesOf(texts...), anyPassword)
		r.check(err)
		return s.Apply(r.Context(), m, r.Options)
	}
	const ledger = "topics: [{name: ledger, configs: {retention.ms: unlimited}}]"
	misspelt := "{apiVersion: kafka.strimzi.io/v1, kind: Kafkatopic, metadata: {name: audit}}"
	if got := attempt(ledger, "", misspelt); !slices.Equal(got.Held, []string{"audit"}) || len(got.Skipped) != 2 {
		t.Errorf("%+v", got)
	}
	r.expect(r.export(), "ledger", "retention.ms: unlimited")
	if got := attempt(ledger, "", "["); !slices.Equal(got.Held, []string{"audit"}) {
		t.Errorf("after its file has become unreadable: %+v", got)
	}
}

func TestTopicDurability(t *testing.T) {
	const cached, flushed = "topics: [{name: a, configs: {ottla.durability: page-cache}}]", "topics: [{name: a, configs: {ottla.durability: fsync}}]"
	r := newRig(t, 1, map[string]string{"ottla.durability": "fsync"})
	r.apply("topics: [{name: a}]")
	r.expect(r.export(), "!ottla.durability")
	r.expect(r.plan(cached).Changes[0].Warning, lessDurable)
	r.expect(r.start(new(Startup), cached), "ottla.durability stays")
	r.apply(cached)
	r.expect(r.export(), "ottla.durability: page-cache")
	r.expect(r.plan(flushed).Changes[0].Warning, "!"+lessDurable)
	r.apply(flushed)
	r.expect(r.export(), "ottla.durability: fsync", "!pending")
}

func TestOnlyTopicsWaitForAllBrokers(t *testing.T) {
	const file = "{topics: [{name: orders}], users: [{name: ann, passwordEnv: P}]}"
	r, s := newRig(t, 1, nil), new(Startup)
	r.Brokers = 2
	r.expect(r.start(s, file), "waits until 2 brokers run")
	r.expect(r.export(), "!orders", "name: ann")
	r.Brokers = 1
	r.expect(r.start(s, file), "!orders")
	r.expect(r.export(), "orders")
}

func TestSeveralBrokersGiveEnoughReplicasByDefault(t *testing.T) {
	r := newRig(t, 3, nil)
	r.expect(r.plan("topics: [{name: a, configs: {min.insync.replicas: 2}}]").Warnings, "!no effect")
}
