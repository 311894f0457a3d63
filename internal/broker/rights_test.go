package broker

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/api"
	"ottla/internal/audit"
	"ottla/internal/protocol"
	"ottla/internal/testkit/securitytest"
)

// guarded is a node with an authorizer, its super user, and the topic "topic".
type guarded struct {
	*world
	node  *Node
	admin *client
	id    [16]byte
}

func withAuthorizer(t *testing.T, test func(t *testing.T, g *guarded), set ...string) {
	bubble(t, func(t *testing.T, w *world) {
		g := &guarded{world: w}
		g.startNode(set...)
		g.admin.mustCreate("topic", 1)
		g.id = g.node.controller.Image().TopicByName("topic").ID
		for kind := range int8(2) {
			ask[kmsg.Response](g.admin, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "x", CoordinatorType: kind})
		}
		time.Sleep(time.Second) // the coordinators load
		synctest.Wait()
		test(t, g)
	})
}

func (g *guarded) startNode(set ...string) {
	g.node = g.start(append([]string{
		"authorizer.class.name=StandardAuthorizer", "super.users=User:admin", "delegation.token.secret.key=hush",
		"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", "ottla.disk.reserve.bytes=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}, set...)...)
	g.admin = g.as("User:admin", "PLAINTEXT")
}

func (g *guarded) as(principal, listener string) *client {
	conn, err := g.node.server.Pipe(listener, acl.Caller{Principal: principal, Host: netip.MustParseAddr("10.0.0.1")})
	g.must(err)
	g.Cleanup(func() { conn.Close() })
	return &client{TB: g, conn: conn}
}

func (c *client) createACLs(acls ...kmsg.CreateACLsRequestCreation) {
	c.Helper()
	for _, r := range ask[*kmsg.CreateACLsResponse](c, 3, &kmsg.CreateACLsRequest{Creations: acls}).Results {
		wantCode(c, "CreateAcls", r.ErrorCode, protocol.None)
	}
}

func (c *client) revoke(principal string) []kmsg.DeleteACLsResponseResultMatchingACL {
	filter := kmsg.DeleteACLsRequestFilter{Principal: &principal, ResourceType: acl.Any, ResourcePatternType: acl.Any, Operation: acl.Any, PermissionType: acl.Any}
	return ask[*kmsg.DeleteACLsResponse](c, 3, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter, filter}}).Results[1].MatchingACLs
}

func forAlice(t acl.ResourceType, op acl.Operation) kmsg.CreateACLsRequestCreation {
	return securitytest.Right{Type: t, Operation: op}.ACL("User:alice")
}

// grants are ways to have a right, or to lack it.
var grants = []struct {
	name    string
	allowed bool
	change  func(*kmsg.CreateACLsRequestCreation)
}{
	{"literal", true, func(c *kmsg.CreateACLsRequestCreation) { c.Host = "10.0.0.1" }},
	{"wildcard", true, func(c *kmsg.CreateACLsRequestCreation) { c.ResourceName = "*" }},
	{"prefix", true, func(c *kmsg.CreateACLsRequestCreation) {
		c.ResourceName, c.ResourcePatternType = c.ResourceName[:2], acl.Prefixed
	}},
	{"none", false, func(c *kmsg.CreateACLsRequestCreation) { c.Host = "10.0.0.2" }},
	{"deny", false, func(c *kmsg.CreateACLsRequestCreation) { c.PermissionType = acl.Deny }},
}

// TestRightsMatrix sends every API in every version to every kind of listener. For
// each right that it needs, a principal has the other rights, and this one in each
// way of grants. A new row of the table fails until securitytest has its rights.
func TestRightsMatrix(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		type trial struct {
			key, version        int16
			listener, principal string
			want                protocol.Code
		}
		var trials []trial
		var acls []kmsg.CreateACLsRequestCreation
		granted := map[string]bool{}
		add := func(key, version int16, listener string) {
			rights, known := securitytest.Required(key, version)
			if !known {
				t.Errorf("securitytest.Required does not know %s", kmsg.NameForKey(key))
			}
			if op := map[int16]acl.Operation{1: acl.ClusterAction, 60: acl.Alter}[key]; op != 0 && listener == "CONTROLLER" {
				rights = []securitytest.Right{{Type: acl.Cluster, Operation: op}}
			}
			trials = append(trials, trial{key, version, listener, map[bool]string{true: "User:nobody", false: "User:admin"}[rights == nil], protocol.None})
			for _, tried := range rights {
				for _, grant := range grants {
					principal, want := fmt.Sprint("User:", key, rights, tried, grant.name), protocol.None
					if !grant.allowed {
						want = tried.Denial()
					}
					if trials = append(trials, trial{key, version, listener, principal, want}); granted[principal] {
						continue
					}
					granted[principal] = true
					for _, r := range rights {
						c := r.ACL(principal)
						if r == tried {
							grant.change(&c)
						}
						if r.Type == acl.Cluster {
							c.ResourceName = acl.ClusterName
						}
						if acls = append(acls, c); c.PermissionType == acl.Deny && key != 27 { // 27 takes Alter, too
							acls = append(acls, securitytest.Right{Type: r.Type, Operation: acl.All}.ACL(principal))
						}
					}
				}
			}
		}
		for _, e := range api.Table() {
			for version := e.Min; version <= min(e.Max, kmsg.RequestForKey(e.Key).MaxVersion()); version++ {
				if e.Listeners&api.OnBroker != 0 {
					add(e.Key, version, "PLAINTEXT")
				}
				if e.Listeners&api.OnController != 0 {
					add(e.Key, version, "CONTROLLER")
				}
			}
		}
		g.admin.createACLs(acls...)
		for _, x := range trials {
			c := g.as(x.principal, x.listener)
			if x.key == 79 {
				ask[kmsg.Response](c, x.version, securitytest.Request(78, x.version, g.id))
			}
			got := securitytest.Denials(ask[kmsg.Response](c, x.version, securitytest.Request(x.key, x.version, g.id)))
			if x.key == 35 && x.version < 3 { // it has no error code, and is empty instead
				x.want = protocol.None
			}
			if (len(got) == 0) != (x.want == protocol.None) || slices.ContainsFunc(got, func(d string) bool { return !strings.HasSuffix(d, fmt.Sprintf("=%d", x.want)) }) {
				t.Errorf("%s %d on %s by %s: %v, want %d", kmsg.NameForKey(x.key), x.version, x.listener, x.principal, got, x.want)
			}
			c.conn.Close()
			synctest.Wait()
		}
		t.Log(len(trials), "requests")
	})
}

// No answer names a topic, a group or a transactional id that its receiver may not
// describe. The super user's answer to the same request does.
func TestHiddenNames(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.admin.mustCreate("secret", 1)
		id := g.node.controller.Image().TopicByName("secret").ID
		g.admin.createACLs(forAlice(acl.Topic, acl.All), forAlice(acl.Group, acl.All), forAlice(acl.TransactionalID, acl.All))
		for _, group := range []string{"group", "secret"} {
			commit := securitytest.Request(8, 10, id).(*kmsg.OffsetCommitRequest)
			commit.Group, commit.MemberID = group, ""
			ask[kmsg.Response](g.admin, 10, commit)
		}
		for _, txn := range []string{"txn", "secret"} {
			p := ask[*kmsg.InitProducerIDResponse](g.admin, 2, &kmsg.InitProducerIDRequest{TransactionalID: &txn, TransactionTimeoutMillis: 60_000})
			ask[kmsg.Response](g.admin, 3, &kmsg.AddPartitionsToTxnRequest{TransactionalID: txn, ProducerID: p.ProducerID, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "secret", Partitions: []int32{0}}}})
		}
		alice := g.as("User:alice", "PLAINTEXT")
		join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "group", MemberID: "a", RebalanceTimeoutMillis: 1000, SubscribedTopicRegex: new(".*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		if a := ask[*kmsg.ConsumerGroupHeartbeatResponse](alice, 1, join).Assignment; a == nil || len(a.Topics) != 1 || a.Topics[0].TopicID != g.id {
			t.Errorf("the pattern .* gives alice %+v", a)
		}
		join.MemberID, join.SubscribedTopicRegex, join.SubscribedTopicNames = "b", nil, []string{"secret"}
		ask[kmsg.Response](g.admin, 1, join)
		all := []kmsg.OffsetFetchRequestGroup{{Group: "group", MemberEpoch: -1}}
		for _, req := range []kmsg.Request{
			&kmsg.MetadataRequest{Version: 0}, &kmsg.MetadataRequest{Version: 13},
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 100},
			&kmsg.OffsetFetchRequest{Version: 7, Group: "group"}, &kmsg.OffsetFetchRequest{Version: 9, Groups: all}, &kmsg.OffsetFetchRequest{Version: 10, Groups: all},
			&kmsg.ListGroupsRequest{}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"group"}},
			&kmsg.ListTransactionsRequest{}, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"txn"}},
			&kmsg.DescribeLogDirsRequest{Version: 2},
			// These give the id or the name, and must not get the other.
			&kmsg.MetadataRequest{Version: 13, Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}},
			&kmsg.MetadataRequest{Version: 13, Topics: []kmsg.MetadataRequestTopic{{Topic: new("secret")}}},
			&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}},
		} {
			for _, c := range []*client{alice, g.admin} {
				asked, answer := string(req.AppendTo(nil)), string(ask[kmsg.Response](c, req.GetVersion(), req).AppendTo(nil))
				told := slices.ContainsFunc([]string{"secret", string(id[:])}, func(s string) bool { return strings.Contains(answer, s) && !strings.Contains(asked, s) })
				if told != (c == g.admin) {
					t.Errorf("%T %d, super user %t: %q", req, req.GetVersion(), c == g.admin, answer)
				}
			}
		}
	})
}

// The allowed part of a request is done, and the denied part is not.
func TestDeniedHasNoEffect(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		own, seen := forAlice(acl.Topic, acl.Create), forAlice(acl.Topic, acl.Describe)
		own.ResourceName, own.ResourcePatternType, seen.ResourceName = "own", acl.Prefixed, "*"
		g.admin.createACLs(own, seen)
		alice := g.as("User:alice", "PLAINTEXT")
		create := &kmsg.CreateTopicsRequest{TimeoutMillis: 1000}
		for _, name := range []string{"other1", "own1", "other2"} {
			create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
		}
		var got []any
		for _, r := range ask[*kmsg.CreateTopicsResponse](alice, 7, create).Topics {
			got = append(got, r.Topic, r.ErrorCode, r.ConfigErrorCode, len(r.Configs))
		}
		for _, topics := range [][]kmsg.MetadataRequestTopic{{{Topic: new("other3")}, {Topic: new("own2")}}, {{Topic: new("other4"), TopicID: g.id}}} {
			for _, r := range ask[*kmsg.MetadataResponse](alice, 12, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, IncludeTopicAuthorizedOperations: true, Topics: topics}).Topics {
				got = append(got, *r.Topic, r.ErrorCode, max(r.AuthorizedOperations, 0))
			}
		}
		if want := "[own1 0 29 0 other1 29 0 0 other2 29 0 0 own2 0 288 other3 29 0 topic 0 256]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		for topic := range g.node.controller.Image().Topics() {
			if strings.HasPrefix(topic.Name, "other") {
				t.Errorf("%s was created", topic.Name)
			}
		}
		alice.produce("topic", 0, "denied")
		wantCode(t, "a producer id without Write", ask[*kmsg.InitProducerIDResponse](alice, 2, &kmsg.InitProducerIDRequest{}).ErrorCode, protocol.ClusterAuthorizationFailed)
		g.admin.createACLs(forAlice(acl.Topic, acl.Write), forAlice(acl.Topic, acl.Read), own)
		wantCode(t, "a producer id", ask[*kmsg.InitProducerIDResponse](alice, 2, &kmsg.InitProducerIDRequest{}).ErrorCode, protocol.None)
		alice.mustProduce("topic", 0, "allowed")
		if values, _ := alice.fetch("topic", 0); !slices.Equal(values, []string{"allowed"}) {
			t.Errorf("the topic has %q", values)
		}

		fetch := securitytest.Request(1, 17, g.id).(*kmsg.FetchRequest)
		refused := func(what string) {
			p := ask[*kmsg.FetchResponse](alice, 17, fetch).Topics[0].Partitions[0]
			if p.ErrorCode != int16(protocol.TopicAuthorizationFailed) || len(p.RecordBatches) > 0 || p.HighWatermark != -1 {
				t.Errorf("%s: %+v", what, p)
			}
		}
		fetch.ReplicaState.ID, fetch.ReplicaState.Epoch = 2, 1
		refused("a forged replica id")
		fetch.ReplicaState.ID, fetch.SessionEpoch = -1, 0
		fetch.SessionID = ask[*kmsg.FetchResponse](alice, 17, fetch).SessionID
		if n := len(g.admin.revoke("User:alice")); n != 4 {
			t.Errorf("%d ACLs were deleted, want 4", n)
		}
		fetch.SessionEpoch, fetch.Topics = 1, nil
		refused("a session after the right is gone")
	})
}

func TestActAs(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.admin.createACLs(forAlice(acl.Cluster, acl.All), forAlice(acl.User, acl.All))
		alice, admin := g.as("User:alice", "PLAINTEXT"), g.as("User:admin", "PLAINTEXT")
		for _, c := range []struct {
			sender    *client
			principal string
			want      protocol.Code
		}{
			{alice, "User:admin", protocol.ClusterAuthorizationFailed},
			{alice, acl.Internal, protocol.ClusterAuthorizationFailed},
			{admin, "Group:staff", protocol.ClusterAuthorizationFailed},
			{admin, "User:", protocol.ClusterAuthorizationFailed},
			{admin, "User:bob", protocol.None},
			{admin, "User:admin", protocol.IllegalSaslState},
		} {
			req := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("ottla-act-as ::1 " + c.principal)}
			wantCode(t, c.principal, ask[*kmsg.SASLAuthenticateResponse](c.sender, 1, req).ErrorCode, c.want)
		}
		wantCode(t, "a request as bob", int16(admin.create("new", 1)), protocol.TopicAuthorizationFailed)
	})
}

func TestAudit(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.admin.createACLs(forAlice(acl.Topic, acl.Write), forAlice(acl.Topic, acl.Create))
		alice := g.as("User:alice", "PLAINTEXT")
		for _, pause := range []time.Duration{0, time.Minute, 20 * time.Second} {
			alice.mustProduce("topic", 0, "v")
			alice.fetch("topic", 0)
			alice.create("topic", 1)
			time.Sleep(pause)
		}
		var got []string
		values, _ := g.admin.fetch("audit", 0)
		for _, value := range values {
			var e audit.Event
			g.must(json.Unmarshal([]byte(value), &e))
			if e.Principal == "User:alice" {
				got = append(got, fmt.Sprint(e.Request, "=", e.Allowed))
			}
		}
		if want := "Produce=true Fetch=false CreateTopics=true CreateTopics=true Produce=true Fetch=false CreateTopics=true"; strings.Join(got, " ") != want {
			t.Errorf("the topic has %q, want %s", got, want)
		}
		const line = "INFO access denied logger=kafka.authorizer.logger principal=User:alice host=10.0.0.1 request=Fetch operation=READ resource=TOPIC:topic rule=DefaultDeny"
		if log := g.log.String(); strings.Count(log, line) != 3 || strings.Count(log, "access denied") != 3 {
			t.Errorf("the log:\n%s", log)
		}
	}, "ottla.audit.topic=audit", "compression.type=uncompressed")
}

// A new cluster cannot create the audit topic before its brokers are there. The node
// tries again soon, and keeps the events meanwhile.
func TestAuditBeginsWithTheCluster(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		s.login(1, "alice").create("early", 1)
		s.own[2] = []string{"process.roles=broker", "listeners=SSL://:9094,SASL_SSL://:9095", "ottla.audit.topic="}
		s.start(2)
		time.Sleep(15 * time.Second)
		topic := s.image().TopicByName("audit")
		if topic == nil {
			t.Fatal("there is no audit topic")
		}
		if values, _ := s.login(topic.Partition(0).Leader, "admin").fetch("audit", 0); !strings.Contains(fmt.Sprint(values), `"resource":"early"`) {
			t.Errorf("the topic has %q", values)
		}
	}, "ottla.audit.topic=audit", "default.replication.factor=2", "inter.broker.listener.name=SSL", "compression.type=uncompressed")
}

// A leader that stops ends new connections at once. By default franz-go takes that for
// wrong settings, and fails its records.
func TestAuditOutlastsEndedConnections(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		s.await("node 1 leads the audit topic", func() bool { return s.image().TopicByName("audit") != nil })
		s.own[2] = []string{"process.roles=broker", "listeners=SSL://:9094,SASL_SSL://:9095"}
		s.world(2).hangsUp.Store("n1:9094")
		s.start(2)
		s.login(2, "alice").fetch("audit", 0)
		time.Sleep(15 * time.Second) // how long the fault lasts, in the bubble's time
		admin := s.login(1, "admin")
		written := func() bool {
			values, _ := admin.fetch("audit", 0)
			return strings.Contains(fmt.Sprint(values), "User:alice")
		}
		if written() {
			t.Fatal("node 2 has reached the leader")
		}
		s.world(2).hangsUp.Store("")
		s.await("the event is in the topic", written)
	}, "ottla.audit.topic=audit", "inter.broker.listener.name=SSL", "compression.type=uncompressed")
}
