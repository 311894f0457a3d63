package broker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/health"
	"ottla/internal/testkit/securitytest"
)

// A dedicated controller that is the only voter has peers too.
func TestHealthNamesCertificates(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.own[1] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
		s.own[2] = []string{"process.roles=broker", "listeners=SSL://:9094", "inter.broker.listener.name=SSL"}
		s.start(1, 2)
		for _, id := range s.running() {
			s.write(id, "/ca.pem", securitytest.NewAuthority().TrustStore())
		}
		time.Sleep(11 * time.Second)
		synctest.Wait()
		got := fmt.Sprint(s.nodes[2].findings(), s.nodes[2].askControllers(t.Context()).Sum().Warnings)
		for _, want := range []string{"refused on node 1 (CONTROLLER)", "refused on node 2 (SSL, CONTROLLER)", "soon on node 1", "soon on node 2"} {
			if !strings.Contains(got, want) {
				t.Errorf("want %q in %s", want, got)
			}
		}
	})
}

func TestWaitingNodeReadsRenewedFiles(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1, 2)
		s.stop(2)
		s.write(2, "/key.pem", s.ca.KeyStore("admin", -1, "n2"))
		time.AfterFunc(5*time.Second, func() { s.write(2, "/key.pem", s.ca.KeyStore("admin", 50, "n2")) })
		s.start(2)
	}, "controller.quorum.voters=1@n1:9093,2@n2:9093")
}

func TestNoStopWhileAuthoritiesDiffer(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1, 2, 3)
		next := securitytest.NewAuthority()
		mayStopAfter := func(ids ...int32) error {
			for _, id := range ids {
				s.write(id, "/key.pem", next.KeyStore("admin", 20, hostOf(id)))
				s.write(id, "/ca.pem", next.TrustStore())
			}
			time.Sleep(20 * time.Second)
			c := health.Cluster{Answers: health.Answers{1: {Status: s.nodes[1].describeHealth(nil)}}}
			return c.Check(3).Err()
		}
		if err := mayStopAfter(1); !strings.Contains(fmt.Sprint(err), "certificates_differ") {
			t.Errorf("with a new authority on one node: %v", err)
		}
		if err := mayStopAfter(2, 3); err != nil {
			t.Errorf("with it on all: %v", err)
		}
	}, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093")
}

func TestNodeThatRefusesItsPeersHaltsARoll(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.own[2] = []string{"process.roles=broker", "listeners=SSL://:9094", "inter.broker.listener.name=SSL", "super.users=User:other"}
		s.start(1, 2)
		if right, wrong := s.nodes[1].synced(), s.nodes[2].synced(); right != nil || !strings.Contains(fmt.Sprint(wrong), "super.users") {
			t.Errorf("synced: %v and %v", right, wrong)
		}
	})
}
