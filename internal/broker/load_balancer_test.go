package broker

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A load balancer accepts connections whether its broker runs or not.
func TestLoadBalancerHidesNoCrash(t *testing.T) {
	t.Parallel()
	for _, controller := range [][]string{controllerOnly, {"listeners=INSIDE://:9092,CONTROLLER://:9093"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, "controller.quorum.voters=1@n1:9093", "default.replication.factor=1", "inter.broker.listener.name=inside",
				"listener.security.protocol.map=CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT")
			front, err := c.outside.Listen("tcp", ":9094")
			if err != nil {
				t.Fatal(err)
			}
			defer front.Close()
			c.own[1] = controller
			c.own[2] = slices.Concat(brokerOnly[:1], []string{"listeners=OUTSIDE://:9094,INSIDE://:9092", "advertised.listeners=OUTSIDE://outside:9094,INSIDE://n2:9092"})
			c.start(1, 2)
			began := time.Now()
			c.kill(2)
			c.await("the fencing", func() bool { return c.image().Broker(2).Fenced })
			if took := time.Since(began); took > 2*probeDelay {
				t.Errorf("a killed broker counted as alive for %v of virtual time", took)
			}
		})
	}
}
