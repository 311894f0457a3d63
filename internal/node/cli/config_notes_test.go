package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reconcile does what tools such as Terraform's providers do: it reads the own configs of a topic,
// and replaces them by those of its file. It returns the names of Ottla that it has read.
func (s *site) reconcile(topic string, file map[string]string) (found []string) {
	s.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.node.Addr()))
	if err != nil {
		s.Fatal(err)
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	described, err := admin.DescribeTopicConfigs(s.Context(), topic)
	if err != nil {
		s.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig && strings.HasPrefix(c.Key, "ottla.") {
			found = append(found, c.Key)
		}
	}
	var all []kadm.AlterConfig
	for name, value := range file {
		all = append(all, kadm.AlterConfig{Name: name, Value: &value})
	}
	if altered, err := admin.AlterTopicConfigsState(s.Context(), all, topic); err != nil || altered[0].Err != nil {
		s.Fatalf("replacing the configs of %s: %v %+v", topic, err, altered)
	}
	return found
}

func TestToolsNeitherSeeNorDeleteNotes(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	from.want("topic create jobs", succeeds)
	from.want("topic create later -c ottla.delay.target=jobs -c ottla.delay.paused=true", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)
	to.await("mirror status m", "Nothing needs you")
	wantOwn := func(topic string, file map[string]string, want ...string) {
		t.Helper()
		if found := to.reconcile(topic, file); !slices.Equal(found, want) {
			t.Errorf("a tool finds %v on %s", found, topic)
		}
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
