package controller

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/quota"
)

type quotaPart = kmsg.AlterClientQuotasRequestEntryEntity

// limitPartitions sets the quota of partitions. 0 removes it.
func limitPartitions(c *Controller, limit float64, entity ...quotaPart) (protocol.Code, string) {
	got := c.AlterClientQuotas(context.Background(), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: entity, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: quota.PartitionsKey, Value: limit, Remove: limit == 0}},
	}}}).Entries[0]
	return protocol.Code(got.ErrorCode), deref(got.ErrorMessage)
}

func allowPrefix(principal, prefix string, op acl.Operation) acl.Binding {
	return acl.Binding{Type: acl.Topic, Pattern: acl.Prefixed, Name: prefix, Principal: principal, Host: acl.Wildcard, Operation: op, Permission: acl.Allow}
}

func allowOnCluster(principal string, op acl.Operation) acl.Binding {
	b := allowPrefix(principal, acl.ClusterName, op)
	b.Type, b.Pattern = acl.Cluster, acl.Literal
	return b
}

func TestWhosePartitionsCount(t *testing.T) {
	c, _ := oneNode(t)
	create(t, c, "shop.a", 3)
	create(t, c, "bank.a", 4)
	create(t, c, "__consumer_offsets", 50)
	limitPartitions(c, 1, quotaPart{Type: "user"})
	limitPartitions(c, 2, quotaPart{Type: "user", Name: new("root")})
	rights := &acl.Authorizer{SuperUsers: []string{"User:admin", "User:root"}}
	rights.Load(slices.Values([]acl.Binding{
		allowPrefix("User:writer", "shop.", acl.Write), allowPrefix("User:writer", "bank.", acl.Read),
		allowPrefix("User:creator", "shop.", acl.Create), allowPrefix("User:grower", "shop.", acl.Alter),
		allowPrefix("Group:shop", "shop.", acl.Write),
		allowOnCluster("User:connect", acl.Create), allowOnCluster("User:platform", acl.AlterConfigs),
	}))
	for user, want := range map[string]string{
		"writer": "has 3 partitions", "creator": "has 3 partitions", "grower": "has 3 partitions", "member": "has 3 partitions",
		"connect": "has 7 partitions", "root": "has 7 partitions", "ANONYMOUS": "has 7 partitions",
		"admin": "", "platform": "", "": "",
	} {
		s := Sender{Caller: acl.Caller{Principal: "User:" + user}, Authorizer: rights, User: user}
		switch user {
		case "member":
			s.Groups = acl.NewGroups("shop")
		case "ANONYMOUS":
			s.Authorizer = nil
		}
		req := createRequest("shop.b")
		req.ValidateOnly, req.Topics[0].NumPartitions = true, 2
		got := c.CreateTopics(WithSender(context.Background(), s), req).Topics[0]
		if text := deref(got.ErrorMessage); !strings.Contains(text, want) || want == "" && got.ErrorCode != 0 {
			t.Errorf("%s is told %q, want %q", user, text, want)
		}
	}
}

func TestQuotaOfPartitions(t *testing.T) {
	c, _ := oneNode(t)
	limitPartitions(c, 3, quotaPart{Type: "user", Name: new("shop")})
	ctx := WithSender(context.Background(), Sender{User: "shop"})
	req := createRequest("a", "b", "c")
	req.Topics[1].NumPartitions = 3
	for _, req.ValidateOnly = range []bool{true, false} {
		got := c.CreateTopics(ctx, req).Topics
		want := "User shop has 1 partitions, and 3 more would exceed its quota (ottla.quota.partitions=3). " +
			"Ask for fewer partitions, delete topics, or have the quota raised."
		if got[0].ErrorCode+got[2].ErrorCode != 0 || protocol.Code(got[1].ErrorCode) != protocol.PolicyViolation || deref(got[1].ErrorMessage) != want {
			t.Fatalf("validate only %t: %+v", req.ValidateOnly, got)
		}
	}
	grow := func(count int32, want protocol.Code) {
		t.Helper()
		req := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: count}}}
		if got := protocol.Code(c.CreatePartitions(ctx, req).Topics[0].ErrorCode); got != want {
			t.Errorf("%d partitions: %v, want %v", count, got, want)
		}
	}
	grow(2, protocol.None)
	grow(3, protocol.PolicyViolation)
	c.DeleteTopics(ctx, &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"c"}})
	grow(3, protocol.None)
}

func TestWhereTheQuotaOfPartitionsIsRefused(t *testing.T) {
	c, _ := oneNode(t)
	user := quotaPart{Type: "user", Name: new("shop")}
	refused := func(want string, limit float64, entity ...quotaPart) {
		t.Helper()
		if code, text := limitPartitions(c, limit, entity...); code != protocol.InvalidRequest || !strings.Contains(text, want) {
			t.Errorf("%v: %s; want %q", code, text, want)
		}
	}
	refused("without a client id", 1, user, quotaPart{Type: "client-id"})
	refused("Only a user", 1, quotaPart{Type: "ip"})
	refused("fractional", 1.5, user)
	refused("fractional", 1e-9, user)
	refused("too large", 1e10, user)
	limitPartitions(c, 1, user)
	if got := Extensions(c.Image()); !slices.Contains(got, quota.PartitionsKey) {
		t.Errorf("Kafka is said to ignore only %v", got)
	}
	start(t, c, 2)
	refused("Broker 2 runs Apache Kafka or a release before 0.8.0", 2, user)
	if c.viewOfNodes().checkQuotaSupport(kmsg.AlterClientQuotasRequestEntryOp{Key: quota.ConnectionsKey, Value: 1}) == nil {
		t.Error("an older broker would ignore a quota of connections")
	}
	if code, text := limitPartitions(c, 0, user); code != protocol.None {
		t.Errorf("the removal: %s", text)
	}
}
