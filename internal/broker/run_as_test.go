package broker

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/client/redrive"
	"ottla/internal/config"
	"ottla/internal/metadata"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/record"
	"ottla/internal/runas"
)

// ann has her rights as a member of a group.
var ann = acl.Caller{Principal: "User:ann", Groups: acl.NewGroups("team"), Host: netip.MustParseAddr("10.0.0.7")}

func right(principal string, p acl.Permission, op acl.Operation, t acl.ResourceType, prefix string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		Principal: principal, PermissionType: p, Operation: op, ResourceType: t, ResourceName: prefix, ResourcePatternType: acl.Prefixed, Host: acl.Wildcard,
	}
}

func (c *cluster) allowTeam() {
	c.connect(c.running()[0]).createACLs(
		right("Group:team", acl.Allow, acl.All, acl.Topic, "t"), right("Group:team", acl.Allow, acl.All, acl.Topic, "dlq.t"),
		right("Group:team", acl.Allow, acl.All, acl.Topic, "later"),
		right("Group:team", acl.Allow, acl.All, acl.Group, "g"), right("Group:team", acl.Allow, acl.All, acl.TransactionalID, "g"),
	)
	c.settle()
}

func (c *cluster) denyAnn(op acl.Operation, topic string) {
	c.connect(1).createACLs(right(ann.Principal, acl.Deny, op, acl.Topic, topic))
	c.settle()
}

func (c *cluster) connectAs(user acl.Caller, id int32) *client {
	conn, err := c.nodes[id].server.Pipe("PLAINTEXT", user)
	c.world(id).must(err)
	c.Cleanup(func() { conn.Close() })
	return &client{TB: c.T, conn: conn}
}

func (c *cluster) commandsAs(user acl.Caller) commands.ConnectFunc {
	return func(_ context.Context, more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(append(more, kgo.SeedBrokers(c.nodes[1].Seed()), kgo.Dialer(c.nodes[1].DialAs(user)))...)
	}
}

func (c *cluster) awaitFinding(id int32, part string) {
	c.Helper()
	c.await("a finding with "+part, func() bool { return strings.Contains(fmt.Sprint(c.nodes[id].findings()), part) })
}

func (c *cluster) wantValues(leader int32, topic string, want ...string) {
	c.Helper()
	if got, _ := c.connect(leader).fetch(topic, 0); !slices.Equal(got, want) {
		c.Errorf("%s has %q, want %q", topic, got, want)
	}
}

// withTeam has t on node 1, and dlq.t on node 2. ann has sent the letters of g there, through a broker that forwards.
func withTeam(t *testing.T, test func(t *testing.T, c *cluster), set ...string) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.place("dlq.t", 2)
		c.connect(1).change("dlq.t", config.DeadLettersEnable, "true")
		c.allowTeam()
		own := map[string]string{"share.auto.offset.reset": "earliest", config.DeadLetterTopic: "dlq.t", config.DeadLetterCopy: "true"}
		wantCode(t, "the group's configs", int16(c.connectAs(ann, c.others(c.active())[0]).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", own)), protocol.None)
		c.settle()
		test(t, c)
	}, slices.Concat([]string{config.GroupsClaim + "=groups"}, withACLs, set)...)
}

func TestLettersHaveTheRightsAndQuotasOfTheirUser(t *testing.T) {
	withTeam(t, func(t *testing.T, c *cluster) {
		admin := c.connect(1)
		code := c.connectAs(ann, 1).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{config.DeadLetterTopic: "dlq.others"})
		wantCode(t, "the topic of another team", int16(code), protocol.TopicAuthorizationFailed)

		admin.mustProduce("t", 0, "bad")
		c.denyAnn(acl.Read, "t")
		c.reject(t, 1)
		c.awaitFinding(1, "User:ann lacks the right READ on the topic t")
		c.denyAnn(acl.Write, "dlq.t")
		c.awaitFinding(1, "User:ann lacks the right WRITE on the topic dlq.t")
		c.awaitFinding(3, `group "g" to dlq.t as User:ann`)
		c.wantValues(2, "dlq.t")

		admin.revoke(ann.Principal)
		c.letters(1)
		admin.mustProduce("t", 0, "worse")
		admin.setQuota("user", quota.StorageKey, 1)
		c.settle()
		c.reject(t, 1)
		c.awaitFinding(1, "User ann has reached its storage quota")
		c.wantValues(2, "dlq.t", "bad")
	})
}

func TestNewDeadLetterTopicCountsForItsUser(t *testing.T) {
	withTeam(t, func(t *testing.T, c *cluster) {
		admin := c.connect(1)
		admin.setQuota("user", quota.PartitionsKey, 1)
		c.settle()
		code := c.connectAs(ann, 1).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{config.DeadLetterTopic: "dlq.t.new"})
		wantCode(t, "a topic that does not exist", int16(code), protocol.None)
		admin.mustProduce("t", 0, "bad")
		c.reject(t, 1)
		c.awaitFinding(1, "User ann has 2 partitions, and 1 more would exceed its quota")
	}, "errors.deadletterqueue.auto.create.topics.enable=true")
}

func TestMemberOfTwoTeamsCannotJoinThem(t *testing.T) {
	withTeam(t, func(t *testing.T, c *cluster) {
		c.connect(1).createACLs(right("Group:other", acl.Allow, acl.All, acl.Topic, "other"), right("Group:other", acl.Allow, acl.All, acl.Topic, "dlq.other"))
		c.settle()
		member := ann
		member.Groups = acl.NewGroups("team", "other")
		both := c.connectAs(member, 1)
		both.mustCreate("other", 1)
		both.mustCreate("other.later", 1, config.DelayTarget, "other")
		code := both.setConfigs(kmsg.ConfigResourceTypeTopic, "other.later", map[string]string{config.DelayTarget: "t"})
		wantCode(t, "deliveries into the other team", int16(code), protocol.TopicAuthorizationFailed)
		code = both.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{config.DeadLetterTopic: "dlq.other", config.RunAs: ann.Principal})
		wantCode(t, "letters to the other team", int16(code), protocol.TopicAuthorizationFailed)
	})
}

func TestDeliveriesWaitForTheRightOfTheirUser(t *testing.T) {
	withTeam(t, func(t *testing.T, c *cluster) {
		c.connectAs(ann, 2).mustCreate("later", 1, config.DelayTarget, "t")
		c.denyAnn(acl.Write, "t")
		leader := c.image().TopicByName("later").Partition(0).Leader
		c.connect(leader).mustProduce("later", 0, "due")
		c.connect(1).setQuota("user", quota.StorageKey, 1) // only the pending record exceeds it
		c.awaitFinding(leader, "User:ann lacks the right WRITE on the topic t")
		c.wantValues(1, "t")

		cl, err := c.commandsAs(ann)(t.Context())
		c.world(1).must(err)
		defer cl.Close()
		all, err := commands.DescribeDelays(t.Context(), cl, []string{"later"})
		c.world(1).must(err)
		if d := all[0].Partitions[0].Delay; d == nil || d.Pending != 1 || !d.Blocked {
			t.Errorf("without a right on the cluster the team sees %+v", d)
		}
		req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: "later", Partitions: []int32{0}}}}
		req.UnknownTags.Set(protocol.DelaysTag, nil)
		resp := ask[*kmsg.DescribeLogDirsResponse](c.connectAs(acl.Caller{Principal: "User:bob"}, leader), 4, req)
		if text, _ := protocol.Tag(&resp.UnknownTags, protocol.DelaysTag); strings.Contains(string(text), "later") || len(resp.Dirs) > 0 {
			t.Errorf("another team sees %s and %v", text, resp.Dirs)
		}

		c.connect(1).revoke(ann.Principal)
		c.await("the delivery", func() bool { return c.nodes[leader].delays.Delivered() == 1 })
	})
}

func TestRedriveBelievesOnlyWhatItCanConfirm(t *testing.T) {
	withTeam(t, func(t *testing.T, c *cluster) {
		admin := acl.Caller{Principal: "User:ANONYMOUS"}
		redriveAs := func(user acl.Caller, o redrive.Options, want string) {
			t.Helper()
			o.Group, o.Execute, o.Timeout = "g", true, time.Minute
			r, err := redrive.Run(t.Context(), c.commandsAs(user), o)
			if got := fmt.Sprint(err); err != nil && !strings.Contains(got, want) || err == nil && fmt.Sprint(r.Letters, r.Untrusted) != want {
				t.Fatalf("%+v, %v; want %s", r, err, want)
			}
		}
		forge := func(o record.BuilderOptions, topic, value string) int16 {
			letter := delayedBatch(o, []byte("k"), value, redrive.LetterGroup, "g", redrive.LetterTopic, topic,
				redrive.LetterPartition, 0, redrive.LetterOffset, 0, redrive.LetterTransaction, "none")
			return ask[*kmsg.ProduceResponse](c.connectAs(ann, 2), 9, produceOf("dlq.t", 0, -1, letter)).Topics[0].Partitions[0].ErrorCode
		}
		c.place("pay", 3)
		c.connect(3).mustProduce("pay", 0, "theirs")
		c.connect(1).mustProduce("t", 0, "bad")
		c.reject(t, 1)
		c.letters(1)

		c.denyAnn(acl.Write, "t")
		redriveAs(admin, redrive.Options{}, "User:ann, who may not write to t")
		c.connect(1).revoke(ann.Principal)
		c.denyAnn(acl.Read, "t") // so only its mark confirms the letter
		redriveAs(ann, redrive.Options{}, "1 0")

		marked := record.BuilderOptions{Producer: &record.ProducerInfo{ID: record.NoProducerID, Epoch: record.LetterEpoch, BaseSequence: record.NoSequence}}
		wantCode(t, "a producer's letter with the mark", forge(marked, "pay", "mine"), protocol.InvalidRecord)
		for _, letter := range [][2]string{{"pay", "mine"}, {"pay", "theirs"}, {"t", "invented"}, {"t", "bad"}} {
			wantCode(t, "a producer's letter", forge(record.BuilderOptions{}, letter[0], letter[1]), protocol.None)
		}
		redriveAs(admin, redrive.Options{SkipMissing: true}, "letter 0:1: any producer may have written it")
		redriveAs(admin, redrive.Options{SkipUntrusted: true}, "1 3")
		c.wantValues(3, "pay", "theirs")
	})
}

func withoutRequest(s runas.Setting) string {
	user := s.Caller()
	user.Request = ""
	return user.Text()
}

func TestMirrorCopiesTheUserOfASetting(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		want := func(kind metadata.ResourceType, name, user string) {
			t.Helper()
			b.await(name+" runs as "+user, func() bool {
				s := runas.Find(b.image(), kind, name)
				return s.Target != "" && withoutRequest(s) == user
			})
		}
		a.allowTeam()
		a.connectAs(ann, 11).mustCreate("later", 1, config.DelayTarget, "t")
		a.connectAs(ann, 11).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{config.DeadLetterTopic: "dlq.t"})
		b.place("dlq.local", 1)
		for group, topic := range map[string]string{"old": "dlq.t", "intruder": "dlq.local"} { // without a user, as 0.4.0 stores them
			a.nodes[11].controller.IncrementalAlterConfigs(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.DeadLetterTopic, Value: &topic}},
			}}})
		}
		renamed := map[string]string{"User:ann": "User:anna", "Group:team": "Group:crew"}
		b.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: a.addrs(), ACLs: true, Principals: renamed}})
		want(metadata.ResourceTopic, "later", "User:anna;host=10.0.0.7;group=crew")
		want(metadata.ResourceGroup, "g", "User:anna;host=10.0.0.7;group=crew")
		want(metadata.ResourceGroup, "old", "")
		b.awaitFinding(1, `without a check of anybody's rights: group "old" to dlq.t`)
		b.awaitFinding(1, `group "intruder" to dlq.local as Mirror:`)

		b.connect(1).change("later", config.RunAs, "User:local")
		a.connect(11).change("later", config.RunAs, "User:bob")
		a.connect(11).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{config.RunAs: "User:bob"})
		want(metadata.ResourceGroup, "g", "User:bob")
		elapse(time.Minute)
		want(metadata.ResourceTopic, "later", "User:local")
	}, withACLs...)
}

func TestWhoBecomesTheUserOfASetting(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.admin.createACLs(right(acl.Everyone, acl.Allow, acl.All, acl.Topic, "t"))
		users := map[string]*client{"admin": g.admin, "ann": g.as("User:ann", "PLAINTEXT"), "bob": g.as("User:bob", "PLAINTEXT")}
		g.admin.mustCreate("two", 1)
		users["ann"].mustCreate("timer", 1, config.DelayTarget, "topic")
		for _, step := range []struct {
			sender, key, value, want string
			code                     protocol.Code
		}{
			{"admin", config.DelayTarget, "topic", "User:ann;host=10.0.0.1", 0},
			{"bob", config.DelayTarget, "two", "User:bob;host=10.0.0.1", 0},
			{"ann", config.RunAs, "User:admin", "User:bob;host=10.0.0.1", protocol.ClusterAuthorizationFailed},
			{"ann", config.RunAs, "User:ann;group=admins", "User:ann;host=10.0.0.1", 0},
			{"admin", config.RunAs, "team", "User:ann;host=10.0.0.1", protocol.InvalidConfig},
			{"admin", config.RunAs, "Group:team", "Group:team", 0},
			{"admin", config.DelayTarget, "topic", "Group:team", 0},
			{"bob", config.DelayTarget, "two", "User:bob;host=10.0.0.1", 0},
			{"admin", config.RunAs, "user:ann", "User:bob;host=10.0.0.1", protocol.InvalidConfig},
			{"admin", config.RunAs, "User:ann", "User:ann", 0},
			{"admin", config.RunAs, "", "User:ann", 0},
		} {
			code, message := users[step.sender].change("timer", step.key, step.value)
			if got := withoutRequest(runas.Find(g.node.controller.Image(), metadata.ResourceTopic, "timer")); got != step.want || code != step.code {
				t.Errorf("%+v: %s, %v %s", step, got, code, message)
			}
		}
		g.admin.delete("timer")
		if left := g.node.controller.Image().Configs(metadata.ResourceTopicUser, "timer"); left != nil {
			t.Errorf("a deleted topic leaves %v", left)
		}

		g.admin.mustCreate("secret", 1, config.DelayTarget, "three")
		asked := kmsg.CreateTopicsRequestTopic{Topic: "three", NumPartitions: 1, ReplicationFactor: 1}
		asked.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: config.DelayTarget, Value: new("two")}}
		resp := ask[*kmsg.CreateTopicsResponse](users["ann"], 7, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{asked}, TimeoutMillis: 1000})
		if got := *resp.Topics[0].ErrorMessage; !strings.Contains(got, "the target of a topic that you may not describe") {
			t.Error(got)
		}
	})
}
