package rest_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/budgets"
	"ottla/internal/client"
	"ottla/internal/health"
	"ottla/internal/metrics"
	"ottla/internal/rest"
	"ottla/internal/testkit/budgettest"
	"ottla/ottlatest"
)

func (u user) as(name string) user {
	u.base = strings.Replace(u.base, "//", "//"+name+":p@", 1)
	return u
}

// TestRights asks node 1 for a topic on the nodes 2 and 3.
func TestRights(t *testing.T) {
	t.Parallel()
	u := start(t, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:root",
		"ottla.bootstrap.scram": "SCRAM-SHA-256=[name=root,password=p],SCRAM-SHA-256=[name=ann,password=p]",
	}, ottlatest.Nodes(3))
	root, ann := u.as("root"), u.as("ann")
	_, admin := u.kafka()
	right := func(host string, op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:ann").AllowHosts(host).ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
	}
	read := right("*", kadm.OpRead).Topics("t")
	const write, withSchema = `POST /topics/t/partitions/0 {"records":[{"value":1}]}`, ` {"value_schema":"\"int\"","records":[{"value":1}]}`
	u.expect("GET /topics", 401, "40101")
	root.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2]},{"partition_id":1,"broker_ids":[3]}]}`, 201)
	root.fill("t", 2, 2)
	root.format("avro").await("POST /topics/secret"+withSchema, 200)
	ann.expect("GET /topics", 200, "[]")
	ann.expect("GET /topics/t/stream", 403, "40301")
	ann.expect("GET /topics/t/value?key=k", 403, "40301")

	u.check(admin.CreateACLs(t.Context(), right("192.0.2.1", kadm.OpWrite).Topics("t")))
	u.check(admin.CreateACLs(t.Context(), right("*", kadm.OpWrite).Topics("other"))) // for a producer id
	u.check(admin.CreateACLs(t.Context(), right("*", kadm.OpRead).Groups("g")))
	u.check(admin.CreateACLs(t.Context(), read))
	ann.await("GET /topics/t/records", 200, `"partition":0`, `"partition":1`)
	ann.await("GET /topics/t/value?key=k", 404, "40420")
	ann.expect(write, 403, "TOPIC_AUTHORIZATION_FAILED")
	ann.expect("DELETE ~/topics/t", 403)
	ann.expect("GET ~/consumer-groups/other/lags", 403)
	ann.format("avro").expect("POST /topics/t"+withSchema, 403, "t-value")
	u.check(admin.CreateACLs(t.Context(), right("127.0.0.1", kadm.OpWrite).Topics("t")))
	ann.await(write, 200)
	ann.format("avro").expect(`POST /topics/t {"value_schema_id":1,"records":[{"value":1}]}`, 403)
	ann.expect(`POST /consumers/other {"name":"a"}`, 200)
	ann.expect(`POST /consumers/other/instances/a/subscription {"topics":["t"]}`, 204)
	ann.await("GET /consumers/other/instances/a/records", 403, "GROUP_AUTHORIZATION_FAILED")

	in, s := ann.consumer("a", "json", ""), ann.stream("/topics/t/stream")
	in.expect(`POST /subscription {"topics":["t"]}`, 204)
	root.expect("DELETE /consumers/g/instances/a", 404)
	in.await("GET /records?max_bytes=1", 200, "value")
	u.check(admin.DeleteACLs(t.Context(), read))
	s.next("failure", "40301")
	in.await("GET /records", 403)
	in.expect("GET /records", 404)

	u.check(admin.CreateACLs(t.Context(), read))
	ann.await("GET /topics/t/records", 200)
	ann.consumer("a", "json", "")
	s = ann.stream("/topics/t/stream?partition=0")
	u.check(admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("ann")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}, {Key: "producer_byte_rate", Value: 1000}},
	}}))
	large := `POST /topics/t/partitions/1 {"records":[{"value":"` + strings.Repeat("x", 50_000) + `"}]}`
	ann.await(large, 429, "quota")
	ann.await("GET /topics/t/records?partition=1&offset=1", 429, "quota")
	root.expect(large, 200)
	root.expect("GET /topics/t/records", 200, "xxx")

	u.check(admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil))
	s.next("failure", "40101")
	u.await("GET /metrics", 200, "\nottla_rest_consumer_instances 0")
}

func TestOtherOrigins(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.fill("t", 1, 1)
	in := u.consumer("a", "json", "")
	in.expect("POST /assignments "+firstPartition, 204)
	for _, h := range [][2]string{{"Origin", "http://other.example"}, {"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}} {
		u.with(h[0], h[1]).expect("POST ~/topics/t/records {}", 403)
		in.with(h[0], h[1]).expect("GET /records", 403)
	}
	in.expect("HEAD /records", 405)
	browser := in.with("User-Agent", "Mozilla/5.0").with("Accept-Language", "en")
	browser.expect("GET /records", 403)
	browser.with("Referer", u.base+"/page").expect("GET /records", 200, `"offset":0}]`)
}

func TestDisabled(t *testing.T) {
	t.Parallel()
	u := start(t, map[string]string{"ottla.http.services": "console,registry"})
	u.expect(`POST /topics/t {"records":[{}]}`, 404, "add rest to ottla.http.services")
	u.expect("GET /subjects", 200)
}

// TestStreamsLeaveRoom opens as many streams as the listener has connections without them.
func TestStreamsLeaveRoom(t *testing.T) {
	t.Parallel()
	u := start(t, map[string]string{"ottla.http.connections.max": "64"})
	u.createTopic("t", 1)
	var all []events
	for range 64 {
		all = append(all, u.stream("/topics/t/stream"))
	}
	u.expect("GET /topics/t/stream", 429)
	u.expect("GET /readyz", 200)
	u.expect("GET /subjects", 200)
	u.expect("GET /metrics", 200, `ottla_rest_refusals_total{limit="streams"} 1`)
	u.expect("GET /metrics", 200, `ottla_budget_exhausted{budget="http_streams",key="ottla.open.files.max",unit="streams"} 1`, `{code="budget_exhausted",scope="node"} 1`)
	u.fill("t", 1, 1)
	for _, s := range all {
		s.next("", `"offset":0`)
	}
}

// limited serves the node of u with other limits. It believes every user name.
func (u user) limited(l rest.Limits, opts ...kgo.Opt) (user, *rest.Service) {
	s := rest.New(rest.Options{
		Limits: l, Metrics: new(metrics.REST), ClusterID: u.node.ClusterID(), MetadataOffset: func() int64 { return 0 },
		Connect: func(rest.Caller) client.Cluster {
			return client.Cluster{Options: append([]kgo.Opt{kgo.SeedBrokers(u.node.Addr())}, opts...)}
		},
		Authenticate: func(r *http.Request) (rest.Login, error) {
			name, _, _ := r.BasicAuth()
			return rest.Login{Caller: rest.Caller{Principal: name}, Revoked: func() bool { return false }}, nil
		},
	})
	server := httptest.NewServer(s)
	u.Cleanup(s.Close)
	u.Cleanup(server.Close)
	u.base = server.URL
	return u, s
}

// announce sends the head of a request whose body never comes, and expects a status.
func (u user) announce(bytes int, status string) net.Conn {
	u.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(u.base, "http://"))
	u.check(nil, err)
	u.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "POST /topics/t HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n", u.header.Get("Content-Type"), bytes)
	if line, _ := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, status) {
		u.Errorf("%d bytes: got %s, want %s", bytes, line, status)
	}
	return conn
}

// stalled is a caller who takes no response.
type stalled struct{ http.ResponseWriter }

func (stalled) Write([]byte) (int, error) { return 0, os.ErrDeadlineExceeded }

func TestLimits(t *testing.T) {
	t.Parallel()
	node := start(t, nil)
	u, service := node.limited(rest.Limits{Requests: 8, Bytes: 1 << 20, IdleInstance: time.Hour})
	u.fill("t", 1, 1)
	in := u.consumer("a", "json", "")
	in.expect("POST /assignments "+firstPartition, 204)
	service.ServeHTTP(stalled{httptest.NewRecorder()}, httptest.NewRequest(http.MethodGet, in.base+"/records", nil))
	in.expect("GET /records", 200, `"offset":0`)
	in.expect("DELETE ", 204)

	for _, name := range []string{"ann", "bob"} {
		for range 4 {
			u.as(name).expect("POST /consumers/g", 200)
		}
		u.as(name).expect("POST /consumers/g", 429, "consumer instances")
	}
	u.expect("POST /consumers/g", 429)
	monitor := budgettest.Monitor(service.Budgets)
	budgettest.Want(t, monitor, budgets.HTTPConsumers, health.StateProblem, "with 4 consumers")

	u.announce(4<<20+1, "413")
	large := u.announce(100_000, "100")
	u.announce(100_000, "429")
	for range 3 {
		u.announce(1, "100")
	}
	u.expect("GET /topics", 429, "requests at once")
	budgettest.Want(t, monitor, budgets.HTTPRequests, health.StateProblem, "with 4 requests")
	budgettest.Want(t, monitor, budgets.HTTPMemory, health.StateProblem, "the principal")
	u.as("ann").expect("GET /topics", 200)
	large.Close()
	u.await(`POST /topics/t {"records":[{}]}`+strings.Repeat(" ", 100_000), 200)

	u, service = node.limited(rest.Limits{Requests: 4, Bytes: 1 << 20, IdleInstance: time.Hour})
	u.stream("/topics/t/stream")
	budgettest.Want(t, budgettest.Monitor(service.Budgets), budgets.HTTPStreams, health.StateWarning, "with 1 streams")

	u, _ = node.limited(rest.Limits{Requests: 8, Bytes: 1 << 20, IdleInstance: time.Millisecond})
	for range 5 {
		u.await(`POST /consumers/g {"name":"idle"}`, 200)
	}
}
