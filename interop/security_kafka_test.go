package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
	"ottla/interop/wire"
)

// rightSets are no right, each single right, and what each API needs, also with one
// right less.
func rightSets() [][]securitytest.Right {
	sets := [][]securitytest.Right{nil}
	add := func(set ...securitytest.Right) {
		if !slices.ContainsFunc(sets, func(other []securitytest.Right) bool { return slices.Equal(other, set) }) {
			sets = append(sets, set)
		}
	}
	add(securitytest.Right{Type: acl.Cluster, Operation: acl.Create})
	add(securitytest.Right{Type: acl.Cluster, Operation: acl.Delete})
	for _, r := range securitytest.Requirements {
		add(r.Right)
		for _, key := range r.Keys {
			all, _ := securitytest.Required(key, 3)
			add(all...)
			add(slices.DeleteFunc(slices.Clone(all), func(other securitytest.Right) bool { return other == r.Right })...)
		}
	}
	return sets
}

// holder is a user who has a set of rights in one way.
type holder struct {
	way string
	set []securitytest.Right
}

// holders lists the users. "u3" has the index 3.
var holders = sync.OnceValue(func() (all []holder) {
	for _, way := range []string{"literal", "prefix", "wildcard", "denied", "super"} {
		for _, set := range rightSets() {
			all = append(all, holder{way, set})
		}
	}
	return all
})

func (h holder) acls(principal string) (acls []kmsg.CreateACLsRequestCreation) {
	for i, right := range h.set {
		a := right.ACL(principal)
		switch {
		case h.way == "super":
			continue
		case h.way == "denied" && i == len(h.set)-1:
			acls = append(acls, a)
			a.PermissionType = kmsg.ACLPermissionTypeDeny
		case right.Type == acl.Cluster: // it has only one name
		case h.way == "prefix":
			a.ResourceName, a.ResourcePatternType = a.ResourceName[:2], kmsg.ACLResourcePatternTypePrefixed
		case h.way == "wildcard":
			a.ResourceName = acl.Wildcard
		}
		acls = append(acls, a)
	}
	return acls
}

// asks reports whether the user sends a request. Every version is sent without rights.
// The newest is sent with every literal set, and with the set that it needs in each way.
func (h holder) asks(key, version, newest int16) bool {
	if version < newest && (key != 24 || version != 3) {
		return h.way == "literal" && h.set == nil
	}
	needed, _ := securitytest.Required(key, 3)
	return h.way == "literal" || slices.Equal(h.set, needed)
}

// rightsSide is Kafka or Ottla with the holders.
type rightsSide struct {
	*testing.T
	plain, sasl string
	topicID     [16]byte
}

func startRightsSide(t *testing.T, kind target.Kind) *rightsSide {
	s, users, create := &rightsSide{T: t, sasl: freeAddr(t)}, "", &kmsg.CreateACLsRequest{Version: 3}
	super := "super.users=User:ANONYMOUS"
	for i, h := range holders() {
		users += fmt.Sprintf(" user_u%d=p", i)
		create.Creations = append(create.Creations, h.acls(fmt.Sprint("User:u", i))...)
		if h.way == "super" {
			super += fmt.Sprint(";User:u", i)
		}
	}
	s.plain = target.Start(t, target.Options{Kind: kind, Listeners: []string{"SASL_PLAINTEXT://" + s.sasl}, Set: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", super,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT", "delegation.token.secret.key=k",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain." + jaasOf + "plain.PlainLoginModule required" + users + ";",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "share.coordinator.state.topic.replication.factor=1",
		"transaction.state.log.min.isr=1", "share.coordinator.state.topic.min.isr=1",
	}}).Addr
	s.send(s.plain, create)
	withAdmin(t, s.plain, func(ctx context.Context, admin *kadm.Client) error {
		created, err := admin.CreateTopic(ctx, 1, 1, nil, "topic")
		s.topicID = created.ID
		return err
	})
	// The coordinator's topic comes later in the metadata log than the ACLs and the topic.
	for ctx := callContext(t); ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
		answers := s.send(s.plain, &kmsg.FindCoordinatorRequest{CoordinatorKey: "group"}, &kmsg.OffsetFetchRequest{Version: 5, Group: "group"})
		if answers[1].(*kmsg.OffsetFetchResponse).ErrorCode == 0 {
			return s
		}
	}
	t.Fatalf("%s has no group coordinator", kind)
	return nil
}

// send sends requests over a new connection. It returns the answers until that closes.
func (s *rightsSide) send(addr string, requests ...kmsg.Request) (answers []kmsg.Response) {
	conn, err := wire.Dial(addr)
	if err != nil {
		s.Fatal(err)
	}
	defer conn.Close()
	for _, req := range requests {
		answer, err := conn.Request(req)
		if err != nil {
			break
		}
		answers = append(answers, answer.Response)
	}
	return answers
}

func plainLogin(user int, password string, then ...kmsg.Request) []kmsg.Request {
	return append([]kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: fmt.Appendf(nil, "\x00u%d\x00%s", user, password)},
	}, then...)
}

func (s *rightsSide) denials(user int, key, version int16) []string {
	requests := plainLogin(user, "p")
	if key == 79 {
		requests = append(requests, securitytest.Request(78, version, s.topicID))
	}
	requests = append(requests, securitytest.Request(key, version, s.topicID))
	for _, req := range requests { // a share session ends some time after its connection
		member := new(fmt.Sprintf("%03d%02d%d%s", user, key, version, "AAAAAAAAAAAAAAAA"))
		switch req := req.(type) {
		case *kmsg.ShareFetchRequest:
			req.MemberID = member
		case *kmsg.ShareAcknowledgeRequest:
			req.MemberID = member
		case *kmsg.SyncGroupRequest:
			req.ProtocolType, req.Protocol = new("x"), new("x")
		case *kmsg.DeleteTopicsRequest: // Kafka checks the timeout first; without one nothing is deleted
			if h := holders()[user]; h.way == "denied" || !slices.ContainsFunc(h.set, func(r securitytest.Right) bool { return r.Operation == acl.Delete && r.Type != acl.Group }) {
				req.TimeoutMillis = 30_000
			}
		case *kmsg.CreateTopicsRequest:
			req.TimeoutMillis = 30_000
		case *kmsg.CreatePartitionsRequest:
			req.TimeoutMillis = 30_000
		}
	}
	answers := s.send(s.sasl, requests...)
	if len(answers) < len(requests) {
		return []string{"closed"}
	}
	last := answers[len(answers)-1]
	if resp, ok := last.(*kmsg.OffsetDeleteResponse); ok && resp.ErrorCode != 0 {
		resp.Topics = nil // Ottla also lists denied topics beside an error of the group
	}
	return securitytest.Denials(last)
}

// TestSecurityBesideKafka compares logins and their mistakes, and where each answer
// has which denial.
func TestSecurityBesideKafka(t *testing.T) {
	if !target.Full() {
		t.Skip("sends 2,300 requests to Apache Kafka; OTTLA_TEST=full runs it")
	}
	kafka, ottla := startRightsSide(t, target.Kafka), startRightsSide(t, target.Ottla)
	beat, login := &kmsg.HeartbeatRequest{Group: "g"}, plainLogin(0, "p")
	upsert := func(name string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("s"), SaltedPassword: []byte("p")}
	}
	alter := func(list ...kmsg.AlterUserSCRAMCredentialsRequestUpsertion) kmsg.Request {
		return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: list}
	}
	admin := slices.IndexFunc(rightSets(), func(set []securitytest.Right) bool {
		return slices.Contains(set, securitytest.Right{Type: acl.Cluster, Operation: acl.Alter})
	})
	for i, script := range [][]kmsg.Request{
		plainLogin(0, "p", login[0], login[1], beat), plainLogin(0, "wrong", beat), plainLogin(99, "p", beat),
		{beat}, {login[1]}, {login[0], beat, beat}, {&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"}, login[0]},
		plainLogin(admin, "p", alter(upsert("a", 1, 4096)), alter(upsert("", 1, 4096)), alter(upsert("a", 3, 4096)), alter(upsert("a", 1, 4095)),
			alter(upsert("a", 1, 16385)), alter(upsert("a", 1, 4096), upsert("a", 2, 4096)),
			&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "a", Mechanism: 2}}}),
	} {
		got, _ := json.Marshal(ottla.send(ottla.sasl, script...))
		if want, _ := json.Marshal(kafka.send(kafka.sasl, script...)); string(got) != string(want) {
			t.Errorf("script %d:\nOttla %s\nKafka %s", i, got, want)
		}
	}
	for _, api := range ottla.send(ottla.plain, &kmsg.ApiVersionsRequest{})[0].(*kmsg.ApiVersionsResponse).ApiKeys {
		key := api.ApiKey
		api.MaxVersion = min(api.MaxVersion, kmsg.RequestForKey(key).MaxVersion())
		for version := max(api.MinVersion, map[int16]int16{0: 3}[key]); version <= api.MaxVersion; version++ {
			for user, h := range holders() {
				if !h.asks(key, version, api.MaxVersion) {
					continue
				}
				if got, want := ottla.denials(user, key, version), kafka.denials(user, key, version); !slices.Equal(got, want) {
					t.Errorf("%s %d with %v: %v, Kafka has %v", kmsg.NameForKey(key), version, h, got, want)
				}
			}
		}
	}
}
