package broker

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/group"
	"ottla/internal/health"
)

// findingOf returns the text of a node's first finding with a code, or "".
func findingOf(n *Node, code health.Code) string {
	all := n.findings()
	if i := slices.IndexFunc(all, func(f health.Finding) bool { return f.Code == code }); i >= 0 {
		return all[i].String()
	}
	return ""
}

func TestABlockedWayIsNamed(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.stop(3)
		c.net.Isolate("n3")
		c.await("the finding", func() bool {
			return strings.Contains(findingOf(c.nodes[1], health.PeerUnreachable), "node 1 cannot reach n3:9093, because the connection fails")
		})
		if err := c.tryStart(3); err == nil {
			t.Fatal("the node has started without a quorum")
		}
		if log := c.world(3).log.String(); strings.Contains(log, "quorum recover") || !strings.Contains(log, "the connection for n1:9093 fails") {
			t.Error("the log suggests a recovery, or does not name the address and the step")
		}
		c.net.HealAll()
		c.start(3)
		c.await("the end of the finding", func() bool { return findingOf(c.nodes[1], health.PeerUnreachable) == "" })
	})
}

func TestAnInternalTopicThatCannotBeCreated(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		if got := findingOf(c.nodes[1], health.InternalTopicRefused); !strings.Contains(got, "offsets.topic.segment.bytes is too small") {
			t.Errorf("before any client has asked: %q", got)
		}
	}, "offsets.topic.segment.bytes=4096")
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		c.nodes[1].handler.CreateInternalTopic(t.Context(), group.Topic)
		if got := findingOf(c.nodes[1], health.InternalTopicRefused); !strings.Contains(got, "lower offsets.topic.replication.factor") {
			t.Errorf("with too few brokers: %q", got)
		}
		c.start(2, 3)
		c.await("the end of the finding, without a client", func() bool { return findingOf(c.nodes[1], health.InternalTopicRefused) == "" })
	}, "offsets.topic.replication.factor=3")
}
