package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tool does what tools such as Terraform's providers do with the configs of a topic.
type tool struct {
	*testing.T
	admin *kadm.Client
}

func newTool(t *testing.T, addr string) tool {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return tool{t, kadm.NewClient(cl)}
}

// own returns the sorted names with a prefix that the tool takes for the topic's own configs.
func (t tool) own(topic, prefix string) (found []string) {
	t.Helper()
	described, err := t.admin.DescribeTopicConfigs(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig && strings.HasPrefix(c.Key, prefix) {
			found = append(found, c.Key)
		}
	}
	slices.Sort(found)
	return found
}

func (t tool) wantOwn(topic, prefix string, want ...string) {
	t.Helper()
	if found := t.own(topic, prefix); !slices.Equal(found, want) {
		t.Errorf("a tool finds %v on %s, and not %v", found, topic, want)
	}
}

// replace makes the configs of a topic equal to a file.
func (t tool) replace(topic string, file map[string]string) {
	t.Helper()
	var all []kadm.AlterConfig
	for name, value := range file {
		all = append(all, kadm.AlterConfig{Name: name, Value: &value})
	}
	if altered, err := t.admin.AlterTopicConfigsState(t.Context(), all, topic); err != nil || altered[0].Err != nil {
		t.Fatalf("replacing the configs of %s: %v %+v", topic, err, altered)
	}
}

func TestToolsNeitherSeeNorDeleteNotes(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	from.want("topic create jobs", succeeds)
	from.want("topic create later -c ottla.delay.target=jobs -c ottla.delay.paused=true", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)
	to.await("mirror status m", "Nothing needs you")
	terraform := newTool(t, to.node.Addr())
	wantOwn := func(topic string, file map[string]string, want ...string) {
		t.Helper()
		terraform.wantOwn(topic, "ottla.", want...)
		terraform.replace(topic, file)
	}
	wantOwn("jobs", nil)
	to.want("topic config jobs --overrides", "ottla.mirror.name")

	to.want("mirror promote m --execute", succeeds)
	wantOwn("jobs", nil)
	wantOwn("later", map[string]string{
		"ottla.delay.target": "jobs", "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "message.timestamp.type": "LogAppendTime",
		"unclean.leader.election.enable": "false",
	}, "ottla.delay.target")
	to.want("topic config later --overrides", "ottla.former.topics", "ottla.delay.paused true")
}

func TestToolsKeepTheRetentionOfTheSourcesBrokers(t *testing.T) {
	t.Parallel()
	from, to, standby := startSite(t, map[string]string{"log.retention.ms": "-1"}), startSite(t, nil), startSite(t, nil)
	from.want("topic create ledger", succeeds)
	from.want("topic create audit", succeeds)
	from.want("topic create clicks -c retention.ms=30d", succeeds)
	from.want("topic create views -c retention.ms=30d", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)
	to.await("mirror status m", "Nothing needs you")
	terraform := newTool(t, to.node.Addr())
	terraform.wantOwn("ledger", "retention.ms")
	terraform.wantOwn("clicks", "retention.ms", "retention.ms")

	// A config that the file lists is the topic's own, also after the mirror has compared the configs again.
	terraform.replace("audit", map[string]string{"retention.ms": "-1"})
	to.want("mirror promote m --execute", succeeds)
	to.want("mirror delete m --execute", succeeds)
	terraform.wantOwn("audit", "retention.ms", "retention.ms")
	terraform.replace("audit", nil)
	to.want("topic config audit", "604800000")

	standby.want("mirror create m --from "+to.node.Addr(), succeeds)
	standby.await("mirror status m", "Nothing needs you")
	newTool(t, standby.node.Addr()).replace("views", nil) // the standby has learnt that the retention is the owner's

	to.want("apply --prune --execute -f "+to.file("topics.yaml", "topics: [{name: ledger}, {name: audit}, {name: clicks}, {name: views}]"), succeeds)
	to.want("topic config clicks", "604800000")
	terraform.replace("ledger", map[string]string{"ottla.source.defaults": "retention.ms"}) // as a tool that returns what it has read
	terraform.wantOwn("ledger", "")
	to.want("topic config ledger --overrides", "retention.ms -1")

	newTool(t, standby.node.Addr()).replace("ledger", nil)
	standby.want("topic config ledger --overrides", "retention.ms -1")

	to.want("topic delete ledger", succeeds)
	to.want("topic create ledger -c retention.ms=-1", succeeds)
	terraform.wantOwn("ledger", "", "retention.ms")
}

func TestRestoredTopicKeepsTheMarksOfSourceDefaults(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("data")
	terraform := newTool(t, o.node.Bootstrap)
	configs := map[string]*string{"retention.ms": new("-1"), "retention.bytes": new("-1"), "ottla.source.defaults": new("retention.ms")}
	if _, err := terraform.admin.CreateTopic(t.Context(), 1, 1, configs, "ledger"); err != nil {
		t.Fatal(err)
	}
	o.want("produce ledger", 0, "")
	o.awaitPoint("before")
	o.want("topic delete ledger", 0, "")
	o.want("restore $URL --topic ledger", 0, "partitions 1")
	terraform.wantOwn("ledger", "retention.", "retention.bytes")
}
