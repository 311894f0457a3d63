package console

import (
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/console"
	"ottla/internal/node"
)

// teamMember is bob. He owns the topic own, may read the topic read, and may only write to the topic sink.
func teamMember(t *testing.T) *browser {
	b := openConsole(t, secured)
	b.expect("POST login user=root&secret=p&next=/console/me", 200, "You are a super user")
	for _, topic := range []string{"own", "read", "sink", "foreign"} {
		b.expect("POST do/create-topic name="+topic, 200)
		b.expect("POST do/produce value=content&name="+topic, 200)
	}
	b.expect("POST do/reset-offsets name=billing&topic=own&goal=to-earliest&confirm=billing", 200)
	b.expect(`POST do/create-schema name=read-value&type=avro&schema="int"`, 200)
	allow := func(op acl.Operation, kind acl.ResourceType, name string) acl.Binding {
		return acl.Binding{Principal: "User:bob", Host: acl.Wildcard, Permission: acl.Allow, Pattern: acl.Literal, Operation: op, Type: kind, Name: name}
	}
	_, err := client.CreateACLs(t.Context(), b.client(kgo.SASL(scram.Auth{User: "root", Pass: "p"}.AsSha256Mechanism())), []acl.Binding{
		allow(acl.All, acl.Topic, "own"), allow(acl.Read, acl.Topic, "read"), allow(acl.DescribeConfigs, acl.Topic, "read"),
		allow(acl.Read, acl.Group, "billing"), allow(acl.Write, acl.TransactionalID, "own"), allow(acl.Write, acl.Topic, "sink"),
	})
	b.check(err)
	b.await("GET access", 200, "sink")
	b.expect("POST login user=bob&secret=p", 200)
	return b
}

func TestPagesFitAMemberOfATeam(t *testing.T) {
	t.Parallel()
	b := teamMember(t)
	b.expect("GET subject?name=read-value", 200, "Check compatibility", "!Register a schema", "!Set compatibility")
	b.expectNoLinkToARefusal()

	cluster := client.Cluster{Options: []kgo.Opt{kgo.SeedBrokers(b.kafka), kgo.SASL(scram.Auth{User: "bob", Pass: "p"}.AsSha256Mechanism())}}
	server := httptest.NewServer(console.New(console.Options{Connect: func(console.User) client.Cluster { return cluster }}))
	defer server.Close()
	alone := &browser{TB: t, base: server.URL + console.Path, prepare: func(*http.Request) {}}
	for _, b := range []*browser{b, alone} {
		b.await("GET ?", 200, "Topics 3")
		b.expect("GET ?", 200, "!On disk", "!Metadata quorum", "!Access", "!Mirrors")
		b.expect("GET topics", 200, "Create a topic", "!0 B", "!SIZE")
		b.expect("GET topic?name=read", 200, "1 shown", "!Produce")
		b.expect("GET topic?name=sink", 200, "Produce", "needs the right READ", "!Replay", "!Config")
		b.expect("GET topic/config?name=own", 200, "Save")
		b.expect("GET topic/config?name=read", 200, "retention.ms 7 days", "!Save", "!Change a config")
		b.expect("GET group?name=billing", 200, "Reset offsets", "!Delete the group")
		b.expect("GET me", 200, "NAME User:bob", "User:bob ALLOW WRITE TOPIC sink")
		b.expect("GET mirrors", 200, "needs the right DESCRIBE on the cluster")
		b.expect("POST do/produce name=read&value=1", 422, "AUTHORIZATION_FAILED")
	}

	// The authorized operations do not tell this right without Describe.
	_, err := client.CreateACLs(t.Context(), b.client(kgo.SASL(scram.Auth{User: "root", Pass: "p"}.AsSha256Mechanism())), []acl.Binding{{
		Principal: "User:bob", Host: acl.Wildcard, Permission: acl.Allow, Pattern: acl.Literal, Operation: acl.DescribeConfigs, Type: acl.Cluster, Name: acl.ClusterName,
	}})
	b.check(err)
	alone.await("GET access", 200, "Quotas")
	alone.expect("GET access", 200, "!SCRAM users", "!Set a quota")
}

func TestPersonIsToldOfUnknownGroups(t *testing.T) {
	t.Parallel()
	b, idp := openWithSSO(t, map[string]string{"authorizer.class.name": secured["authorizer.class.name"], "super.users": "User:ANONYMOUS", config.GroupsClaim: "teams"})
	idp.Down.Store(false)
	b.expect("GET sso/login", 200, "Overview · Ottla", "Your groups are unknown")
	b.expect("GET me", 200, "GROUPS unknown", "Your groups are unknown")
}

// No page asks for these without the right, but that is not what protects them.
func TestNodeChecksRightsItself(t *testing.T) {
	t.Parallel()
	started, err := start(t, secured)
	if err != nil {
		t.Fatal(err)
	}
	defer started.Close()
	view, bob := &nodeView{node: node.Node{Node: started}}, console.User{Principal: "User:bob"}
	errOf := func(_ any, err error) error { return err }
	for i, err := range []error{errOf(view.History(bob)), errOf(view.Clients(bob)), errOf(view.Disks(bob)), errOf(view.Budgets(bob)), errOf(view.Log(bob))} {
		if err == nil {
			t.Errorf("call %d was not refused", i)
		}
	}
}

func (b *browser) expectNoLinkToARefusal() {
	seen := map[string]bool{}
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		path := html.UnescapeString(queue[0])
		if seen[path] || strings.Contains(path, "sort=") || strings.Contains(path, "offset=") || strings.HasPrefix(path, "download") {
			continue
		}
		seen[path] = true
		page := b.expect("GET "+path, 200, "!This page needs")
		if failures := findAll(page, `class="error"[^>]*>([^<]*)`); failures != nil {
			b.Errorf("%s: %q", path, failures)
		}
		queue = append(queue, findAll(page, `<a href="/console/([^"]*)"`)...)
	}
}
