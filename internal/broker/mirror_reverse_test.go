package broker

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

// reversal does not ask where the clients are. Tests write to the old side after a failover in place of records
// that were not copied in time, and the new side takes that for a producer if it looks between two writes.
func (s *site) reversal(to *site) *sites.Reversal {
	return &sites.Reversal{Name: "m", Old: s.admin, New: to.admin, ConnectOld: s.newClient, ConnectNew: to.newClient, From: to.addrs(), ActiveClients: true, Wait: 2 * time.Minute, Timeout: 10 * time.Second}
}

func (s *site) reverse(to *site) *sites.Reversed {
	s.Helper()
	done, err := s.reversal(to).Run(s.Context())
	if err != nil || !done.Done {
		s.Fatalf("reverse: %v, %+v", err, done)
	}
	return done
}

func TestReversalChangesSidesAndBack(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		transact := func(s *site, value string) {
			x := s.producer()
			x.initialize()
			x.ok(x.produce("t", value))
			x.ok(x.end(true))
		}
		transact(a, "a")
		a.commit(1, 0)
		b.follow(a.addrs()...)
		id := a.image().TopicByName("t").ID
		for range 2 {
			a.reverse(b)
		}
		if _, code := a.at("t").produce("t", 0, "x"); code != protocol.PolicyViolation || a.image().TopicByName("t").ID != id {
			t.Errorf("the old side answers %v", code)
		}
		transact(b, "b")
		b.commit(3, 0)
		a.awaitCommitted(3)
		b.reverse(a)
		transact(a, "again") // with the producer id that the log has from before
		b.awaitValues("t", "a", "b", "again")
		b.awaitCurrent()
	})
}

func TestReversalKeepsWhatOnlyTheOldSideHad(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.write("t", "both")
		x := a.producer()
		x.initialize()
		x.ok(x.produce("t", "aborted on the new side"))
		b.follow(a.addrs()...)
		b.awaitCopy(a, "t")
		b.command(mirrors.Command{Action: mirrors.Pause})
		x.ok(x.end(true))
		a.write("t", "not copied")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.write("t", "new")
		saved := a.reverse(b).Saved
		if len(saved) != 1 || saved[0].Records != 2 {
			t.Fatalf("saved: %+v", saved)
		}
		a.awaitValues(saved[0].As, "aborted on the new side", "not copied")
		a.awaitValues("t", "both", "new")
	})
}

func TestReversalSavesTopicsThatOnlyShareTheirName(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.write("t", "first")
		b.follow(a.addrs()...)
		b.awaitCopy(a, "t")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.at("").delete("t")
		for _, topic := range []string{"t", "both"} {
			b.place(topic, b.ids...)
			b.write(topic, "of b")
		}
		for _, topic := range []string{"alone", "both"} {
			a.place(topic, a.ids...)
			a.write(topic, "of a")
		}
		done := a.reverse(b)
		if len(done.Saved) != 2 || !strings.Contains(fmt.Sprint(done.Notices), "topic alone: only this cluster has it") {
			t.Fatalf("saved: %+v; notices: %q", done.Saved, done.Notices)
		}
		a.awaitValues(done.Saved[0].As, "of a")
		a.awaitValues(done.Saved[1].As, "first")
		a.awaitValues("t", "of b")
		a.awaitValues("both", "of b")
		a.awaitValues("alone", "of a")
	})
}

func TestReversalFollowsConfigsButNotThoseOfTheStandby(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		own := map[string]string{"retention.bytes": "-1"}
		a.set("t", "retention.ms", "20000000", "retention.bytes", "5000000000")
		b.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: a.addrs(), Configs: own, Replicas: 1}})
		b.awaitCurrent()
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.set("t", "retention.ms", "-1", "max.message.bytes", "4000000", "delete.retention.ms", "1")
		a.reverse(b)
		a.settle()
		for name, want := range map[string]string{"retention.ms": "-1", "max.message.bytes": "4000000", "retention.bytes": "5000000000", "delete.retention.ms": "999999999"} {
			if got := a.config("t", name); got != want {
				t.Errorf("%s is %q on the old side, want %s", name, got, want)
			}
		}
		b.reverse(a)
		if got := b.status(); !maps.Equal(got.Configs, own) || got.Replicas != 1 {
			t.Errorf("the standby has the settings %+v", got.Settings)
		}
	}, "log.cleaner.delete.retention.ms=999999999")
}

func TestReversalGivesNobodyNewRights(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		revoked, later := reading("User:bob", acl.Allow, "t"), reading("User:ann", acl.Allow, "t")
		byPrefix := reading("User:joe", acl.Allow, "_saved.")
		byPrefix.Pattern = acl.Prefixed
		a.changeACLs(commands.CreateACLs, revoked, later, byPrefix, reading("User:eve", acl.Allow, "*"), reading("User:eve", acl.Deny, "t"))
		b.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: a.addrs(), ACLs: true}})
		b.awaitCurrent()
		b.command(mirrors.Command{Action: mirrors.Pause})
		a.write("t", "secret")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.changeACLs(commands.DeleteACLs, revoked)
		r := a.reversal(b)
		r.Wait = time.Second
		if out, err := r.Run(t.Context()); err != nil || out.Done || len(out.Obstacles) != 1 || !strings.Contains(out.Obstacles[0], "User:bob") {
			t.Fatalf("with a revoked ACL: %+v, %v", out.Result, err)
		}
		a.changeACLs(commands.DeleteACLs, revoked)
		saved := a.reverse(b).Saved[0].As
		for _, want := range []acl.Binding{reading("User:eve", acl.Deny, saved), reading("User:joe", acl.Deny, saved), reading("User:ann", acl.Allow, saved)} {
			if !a.hasACL(want) {
				t.Errorf("%v is missing", want)
			}
		}
		b.changeACLs(commands.DeleteACLs, later)
		a.await("the later revocation", func() bool { return !a.hasACL(later) })
	}, withACLs...)
}

func TestHeldTopicIsAProblem(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		b.place("t", b.ids...)
		a.command(mirrors.Command{Action: mirrors.Hold, Topics: []string{"t"}, Settings: &mirrors.Settings{From: b.addrs()}})
		if got := fmt.Sprint(a.status().Problems()); !strings.Contains(got, "held for a reversal") {
			t.Errorf("the problems are %s", got)
		}
	})
}
