package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/security"
)

func (s *site) awaitACLs(want ...acl.Binding) {
	s.Helper()
	s.await(fmt.Sprint(want), func() bool {
		count := 0
		for record := range s.image().ACLs() {
			count++
			if !slices.Contains(want, security.Binding(record)) {
				return false
			}
		}
		return count == len(want)
	})
}

func (s *site) followWithACLs(source *site) {
	s.Helper()
	s.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), ACLs: true}})
}

func TestCopiedRightsStayWithinTheCopiedTopics(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		ann := func(topic string) acl.Binding { return reading("User:ann", acl.Allow, topic) }
		mirror.place("theirs", mirror.ids...)
		source.changeACLs(commands.CreateACLs, ann("*"), ann("theirs"))
		mirror.followWithACLs(source)
		mirror.awaitACLs(ann("t"))
		source.place("new", source.ids...)
		mirror.awaitACLs(ann("t"), ann("new"))
		unclear := reading("User:ann", acl.Deny, "secret-*")
		source.changeACLs(commands.CreateACLs, unclear)
		mirror.wantObstacle("secret-*")
		source.changeACLs(commands.DeleteACLs, unclear, ann("*"))
		mirror.awaitACLs()
	}, withACLs...)
}

func TestFailoverNamesTheDenialOfAPersonThatWouldMiss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sso := func(claim string) []string {
			return append([]string{"ottla.sso.issuer=https://id.test", "ottla.sso.client.id=console", "ottla.sso.name.claim=" + claim}, withACLs...)
		}
		source := newSite(t, nil, []int32{11}, sso("email")...)
		source.place("t", 11)
		mirror := newSite(t, source, []int32{1}, sso("sub")...)
		mirror.followWithACLs(source)
		source.changeACLs(commands.CreateACLs, reading("User:sso/ann", acl.Deny, "t"))
		const cause = "sub here and email in the source"
		mirror.awaitProblem(cause)
		source.stop(11)
		mirror.restartAll()
		mirror.awaitPlan(mirrors.Failover, cause)
	})
}

func TestDrillChangesNoWideACLAtHome(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		wide, narrow := reading("User:ann", acl.Allow, "*"), reading("User:ann", acl.Allow, "t")
		a.changeACLs(commands.CreateACLs, wide)
		b.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: a.addrs(), ACLs: true, Topics: []string{"t"}}})
		b.awaitCurrent()
		a.reverse(b)
		a.staysWell(15)
		a.awaitACLs(wide)
		b.changeACLs(commands.DeleteACLs, narrow)
		a.awaitProblem("still has that effect")
		b.changeACLs(commands.CreateACLs, narrow)
		a.awaitCurrent()
		b.reverse(a)
		b.awaitACLs(narrow)
		a.changeACLs(commands.DeleteACLs, wide)
		b.awaitACLs()
	}, withACLs...)
}

func TestACLsWithoutAnAuthorizerAreNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source := newSite(t, nil, []int32{11}, withACLs...)
		source.place("t", 11)
		mirror := newSite(t, source, []int32{1})
		created := mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), ACLs: true}})
		elapse(5 * time.Second)
		plan := mirror.command(mirrors.Command{Action: mirrors.Promote, DryRun: true})
		for _, notices := range [][]string{created.Notices, mirror.status().Sync.Notices, plan.Notices} {
			if !strings.Contains(fmt.Sprint(notices), "no authorizer") {
				t.Errorf("the notices are %q", notices)
			}
		}
	})
}
