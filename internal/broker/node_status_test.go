package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	admin "ottla/internal/client"
	"ottla/internal/health"
	"ottla/internal/protocol"
)

// checkHealth does what 'ottla cluster health' does, with a new client.
func (c *cluster) checkHealth(bootstrap, node int32) health.Report {
	c.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(hostOf(bootstrap)+":9092"), kgo.Dialer(c.outside.Dial), kgo.DisableClientMetrics())
	c.world(bootstrap).must(err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 15*time.Second)
	defer cancel()
	report, err := admin.CheckHealth(ctx, cl, node)
	if err != nil {
		return health.Unknown(err)
	}
	return report
}

// wantProblem requires that a report has only this problem, and this state of its node.
func (c *cluster) wantProblem(r health.Report, code health.Code, node int32, state health.State) {
	c.Helper()
	hasState := slices.ContainsFunc(r.Nodes, func(n health.Node) bool { return n.ID == node && n.State == state })
	if len(r.Problems) != 1 || !r.Problems[0].Same(health.Finding{Code: code, Node: &node}) || !hasState {
		c.Errorf("want %s and the state %s of node %d: %v", code, state, node, r)
	}
}

func TestHealthFailsWhileABrokerDoesNotAnswer(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.await("health", func() bool { return c.checkHealth(1, health.AnyNode).Err() == nil })
		check := func(silent int32) {
			other := c.others(silent)[0]
			c.wantProblem(c.checkHealth(other, health.AnyNode), health.NodeNotAnswering, silent, health.StateUnknown)
			c.wantProblem(c.checkHealth(other, other), health.NodeNotAnswering, silent, health.StateUnknown)
			if err := c.checkHealth(other, silent).Err(); err != nil {
				c.Errorf("the silent broker %d may not stop: %v", silent, err)
			}
		}
		for _, id := range c.running() { // one of them leads the quorum
			c.net.Cut("outside", hostOf(id))
			check(id)
			c.net.HealAll()
		}

		limit := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "3",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.connections.per.ip.overrides", Value: new("outside:0")}},
		}}}
		wantCode(t, "the limit", ask[*kmsg.IncrementalAlterConfigsResponse](c.connect(3), 1, limit).Resources[0].ErrorCode, protocol.None)
		c.settle()
		check(3)
	}, "min.insync.replicas=2")
}

func TestHealthAsksDedicatedControllers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.own = map[int32][]string{1: controllerOnly, 2: controllerOnly, 3: controllerOnly, 4: brokerOnly}
		c.start(1, 2, 3, 4)
		c.await("four nodes that are ok", func() bool {
			return fmt.Sprint(c.checkHealth(4, health.AnyNode).Nodes) == "[{1 ok []} {2 ok []} {3 ok []} {4 ok []}]"
		})
		follower := c.others(c.active())[0]
		c.nodes[follower].SetWarnings("test", []health.Finding{{Code: health.DiskFull, Node: &follower, RefusesWrites: true}})
		c.wantProblem(c.checkHealth(4, health.AnyNode), health.DiskFull, follower, health.StateProblem)
		c.net.Cut(hostOf(4), hostOf(follower))
		c.wantProblem(c.checkHealth(4, health.AnyNode), health.NodeNotAnswering, follower, health.StateUnknown)
		c.net.HealAll()
	})
}
