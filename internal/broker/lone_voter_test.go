package broker

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/raft"
)

func TestBothLogsSayHowToJoinALoneVoter(t *testing.T) {
	t.Parallel()
	for _, voters := range [][]string{nil, {"controller.quorum.voters=1@n1:9093"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.set = []string{"listeners=PLAINTEXT://:9092"}
			c.own[1], c.own[2] = voters, []string{"process.roles=broker", "controller.quorum.voters=1@n1:9093"}
			c.start(1)
			if c.tryStart(2) == nil {
				t.Fatal("the broker has joined")
			}
			for _, id := range []int32{1, 2} {
				if log := c.world(id).log.String(); !strings.Contains(log, raft.ListenerHint) {
					t.Errorf("node %d names no remedy:\n%s", id, log)
				}
			}
			c.stop(1)
			c.own[1] = append(c.own[1], "listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093")
			c.start(1)
			c.start(2)
		})
	}
}
