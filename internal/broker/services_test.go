package broker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/monitoring"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/testkit/copier"
)

// addCopier adds the two rows of a service. Its test must not be parallel.
func addCopier(t *testing.T) {
	topics, list := config.InternalTopics, services
	t.Cleanup(func() { config.InternalTopics, services = topics, list })
	config.InternalTopics = append(slices.Clip(topics), config.InternalTopic{
		Name: copier.Topic, Shape: config.OnePartition, Configs: [][2]string{{"cleanup.policy", "compact"}}, BrokersWrite: true, Protected: true, Flushed: true, Durable: true,
	})
	services = append(slices.Clip(list), func(n *Node) service.Service { return copier.Open(n.host) })
}

func TestNewServiceResumesAfterAFailover(t *testing.T) {
	addCopier(t)
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place(copier.Source, 1, 2, 3)
		r.place(copier.Target, 2, 3, 1)
		leaderOf := func(topic string) int32 { return r.image().TopicByName(topic).Partition(0).Leader }
		var want []string
		copyOne := func() {
			want = append(want, fmt.Sprint(len(want)))
			r.leaderOf(copier.Source).mustProduce(copier.Source, 0, want[len(want)-1])
			elapse(5 * time.Second)
			if got, _ := r.leaderOf(copier.Target).fetch(copier.Target, 0); !slices.Equal(got, want) {
				t.Fatalf("copied %q, want %q", got, want)
			}
		}
		copyOne()
		for _, topic := range []string{copier.Source, copier.Topic} {
			old := leaderOf(topic)
			r.kill(old)
			r.await("another leader", func() bool { return r.image().Broker(old).Fenced })
			r.settle()
			copyOne()
			r.start(old)
			elapse(5 * time.Second)
		}
		_, code := r.leaderOf(copier.Topic).produce(copier.Topic, 0, "x")
		wantCode(t, "a client's record", int16(code), protocol.InvalidTopicException)
	})
}

func TestNewServiceShowsItsFinding(t *testing.T) {
	addCopier(t)
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place(copier.Source, 2)
		c.connect(2).mustProduce(copier.Source, 0, "x")
		finding := health.Finding{Code: copier.Failing, Node: new(int32(2))}
		shown := func() bool { return slices.ContainsFunc(c.checkHealth(1, health.AnyNode).Warnings, finding.Same) }
		c.await("the finding", shown)

		metrics, err := monitoring.MetricsHandler(c.nodes[2].Inspect, c.nodes[2].env.Log)
		c.world(2).must(err)
		scrape := httptest.NewRecorder()
		metrics.ServeHTTP(scrape, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for _, line := range []string{
			`ottla_health_findings{code="copier_failing",scope="node"} 1`,
			`ottla_health_findings{code="disk_full",scope="node"} 0`,
			"ottla_node_warnings 1",
		} {
			if !strings.Contains(scrape.Body.String(), line+"\n") {
				t.Errorf("the metrics lack %s", line)
			}
		}

		c.place(copier.Target, 3)
		c.await("the end of the finding", func() bool { return !shown() })
	})
}

func TestRequestsThatANodeCannotServeAreRefused(t *testing.T) {
	addCopier(t)
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 2)
		for _, id := range []int32{1, 2} {
			call := service.Call{Topic: "t", Kind: -2, Request: new(copier.Position), Response: new(copier.Position)}
			wantErrorWith(t, c.nodes[id].router.Call(t.Context(), call), "node 2 does not serve the request -2")
			call.Kind, call.Version = -1, 1
			wantErrorWith(t, c.nodes[id].router.Call(t.Context(), call), "node 2 cannot read the request -1")
		}
	})
}

// serviceReads returns the values that a service on a node gets, with removed offsets in their place.
func (c *cluster) serviceReads(id int32, topic string, from, until int64, isolation replica.Isolation) (got []string, _ error) {
	span := service.Range{TopicID: c.image().TopicByName(topic).ID, From: from, Until: until, Isolation: isolation, MaxBytes: 200}
	for batch, err := range c.nodes[id].host.Read(context.Background(), span) {
		if removed, is := errors.AsType[*service.RemovedError](err); is {
			got = append(got, fmt.Sprint(*removed))
			continue
		} else if err != nil {
			return got, err
		}
		for rec := range batch.Records(c.nodes[id].codecs) {
			got = append(got, string(rec.Value))
		}
	}
	return got, nil
}

// Node 1 leads, node 2 follows, and node 3 has no replica.
func TestServiceReadsBothTiersOnEveryBroker(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(evictAll...)
		r.send(25)
		r.awaitEvicted()
		r.deleteRecords(4)
		for id := int32(1); id <= 3; id++ {
			want := append([]string{"{1 4}"}, r.sent[4:]...)
			if got, err := r.serviceReads(id, "t", 1, service.ToEnd, replica.ReadCommitted); err != nil || !slices.Equal(got, want) {
				t.Errorf("node %d reads %q, %v", id, got, err)
			}
			if got, err := r.serviceReads(id, "t", 5, 7, replica.ReadUncommitted); err != nil || !slices.Equal(got, r.sent[5:7]) {
				t.Errorf("node %d reads %q, %v", id, got, err)
			}
			if got, err := r.serviceReads(id, "t", 20, 26, replica.ReadUncommitted); !errors.Is(err, protocol.OffsetNotAvailable) {
				t.Errorf("beyond the end node %d reads %q, %v", id, got, err)
			}
		}
	})
}

func TestServiceReadsWithAnIsolation(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("a", 1, 2)
		r.place("b", 1)
		x := &transactor{TB: t, leader: r.leaderOf}
		r.nodes[1].createInternalTopic(t.Context(), config.TransactionsTopic)
		r.nodes[1].createInternalTopic(t.Context(), config.OffsetsTopic)
		r.settle()
		x.initialize()
		for n, commit := range []bool{true, false, true} {
			x.work(int64(n))
			x.ok(x.end(commit))
		}
		x.work(3)
		elapse(time.Second)
		for id := int32(1); id <= 3; id++ {
			for isolation, want := range map[replica.Isolation][]string{replica.ReadCommitted: {"0", "2"}, replica.ReadUncommitted: {"0", "1", "2", "3"}} {
				if got, err := r.serviceReads(id, "a", 0, service.ToEnd, isolation); err != nil || !slices.Equal(got, want) {
					t.Errorf("node %d reads %q with isolation %d, %v", id, got, isolation, err)
				}
			}
		}
	}, oneCoordinator...)
}
