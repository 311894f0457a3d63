package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

func TestChangesOfPartitionsShareALine(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		leader := c.active()
		victim := c.others(leader)[0]
		c.place("one", victim, leader)
		c.kill(victim)
		c.awaitLog(leader, fmt.Sprintf("topic=one partition=0 leader=%d isr=[%[1]d] former_leader=%d", leader, victim))
		c.start(victim)
		c.awaitLog(leader, fmt.Sprintf("former_isr=[%d]", leader))
		c.connect(leader).mustCreate("many", 30)
		c.stop(victim)
		c.awaitLog(leader, "new_leaders=10 without_leader=0 isr_shrinks=31 isr_expands=0")
		c.start(victim)
		c.awaitLog(leader, "new_leaders=0 without_leader=0 isr_shrinks=0 isr_expands=31")
		if n := strings.Count(c.world(leader).log.String(), " or ISR"); n != 4 {
			t.Errorf("%d lines", n)
		}
	})
}

func TestBrokerRegistersItsMemoryLimit(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		small := c.others(c.active())[0]
		c.stop(small)
		c.own[small] = []string{"ottla.memory.max=8388608"}
		c.start(small)
		admin := c.connect(small)
		wantCode(t, "creation", int16(admin.create("t", 5000)), protocol.PolicyViolation)
		auto := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
		wantCode(t, "automatic creation", ask[*kmsg.MetadataResponse](admin, 12, auto).Topics[0].ErrorCode, protocol.UnknownTopicOrPartition)
		c.awaitLog(small, "its ottla.memory.max is 8 MiB")
	}, "num.partitions=5000")
}
