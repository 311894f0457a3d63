package broker

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/raft"
	"ottla/internal/vfs"
)

func TestLoneVoterFoundsNoSecondCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "controller.quorum.voters=1@n1:9093", "ottla.http.listener=:9644", "ottla.bootstrap.peers=n1:9644,n2:9644")
		c.own[2] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}
		c.start(1, 2)
		c.stop(1)
		disk := c.world(1).mem
		c.setDisk(1, vfs.NewMem())
		waits := func(reason string, ids ...int32) {
			t.Helper()
			before := len(c.world(1).log.String())
			err := c.tryStart(ids...)
			log := c.world(1).log.String()[before:]
			if founded, _ := raft.Formatted(c.world(1).mem, "/data"); founded || !strings.Contains(log, reason) || !strings.Contains(log, "quorum recover") {
				t.Fatalf("want %q and the remedy; founded %t, %v", reason, founded, err)
			}
		}
		waits("may belong to a cluster", 1)
		c.kill(2)
		waits("no HTTP listener answers", 1)
		waits("may belong to a cluster", 1, 2)
		c.own[1] = []string{"ottla.bootstrap.peers=n1:9644"}
		waits("no other node", 1)
		c.setDisk(1, disk)
		c.start(1)
	})
}

func TestLoneVoterAsksOverHTTPS(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.own[1] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
		s.own[2] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}
		s.start(1, 2)
	}, "ottla.http.listener=:9644", "ottla.http.tls=true", "listener.name.http.ssl.client.auth=required", "ottla.bootstrap.peers=n2:9644")
}
