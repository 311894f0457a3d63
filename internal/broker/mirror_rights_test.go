package broker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/controller"
	mirrors "ottla/internal/mirror/link"
)

func annReads(topic string) acl.Binding { return reading("User:ann", acl.Allow, topic) }

// wantReadable does not wait: a right must be gone as soon as the topic exists.
func (s *site) wantReadable(topic string, want bool) {
	s.Helper()
	if got := s.nodes[s.ids[0]].security.Authorizer.Probe(acl.Caller{Principal: "User:ann"}, acl.Read, acl.Topic, topic); got != want {
		s.Errorf("ann may read %s: %t", topic, got)
	}
}

func withStandby(t *testing.T, test func(t *testing.T, a, b *site)) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.changeACLs(commands.CreateACLs, annReads("*"), annReads("theirs"))
		b.followWithACLs(a)
		b.awaitCurrent()
		test(t, a, b)
	}, withACLs...)
}

func TestCopiedRightsNeverOpenANewTopic(t *testing.T) {
	for name, before := range map[string]func(a, b *site){
		"paused":      func(_, b *site) { b.command(mirrors.Command{Action: mirrors.Pause}) },
		"source down": func(a, _ *site) { a.kill(a.ids...) },
		"after a drill": func(a, b *site) {
			a.reverse(b)
			a.awaitCurrent()
			b.reverse(a)
			a.awaitACLs(annReads("*"), annReads("theirs"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(_ *testing.T, a, b *site) {
				before(a, b)
				b.place("theirs", b.ids...)
				b.wantReadable("theirs", false)
				b.wantReadable("t", true)
			})
		})
	}
}

func TestCopiedRightsNeverOpenTheTopicOfAnotherMirror(t *testing.T) {
	withStandby(t, func(t *testing.T, a, b *site) {
		b.command(mirrors.Command{Action: mirrors.Pause})
		a.place("theirs", a.ids...)
		other := &mirrors.Command{Action: mirrors.Create, Name: "other", Settings: &mirrors.Settings{From: a.addrs(), Topics: []string{"theirs"}}}
		if _, err := b.nodes[1].mirrors.Do(t.Context(), other); err != nil {
			t.Fatal(err)
		}
		b.lead("theirs")
		b.wantReadable("theirs", false)
	})
}

func TestCopiedRightsOfAStandbyCoverTopicsAfterAFailover(t *testing.T) {
	withStandby(t, func(_ *testing.T, a, b *site) {
		a.kill(a.ids...)
		b.place("t"+mirrors.SavedInfix+"1", b.ids...) // as a consistent failover does
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.place("new", b.ids...)
		b.wantReadable("new", true)
	})
}

// promoteAsRelease040 leaves a right to all topics, and the notes that release 0.4.0 has of it.
func (s *site) promoteAsRelease040(source *site, topics ...string) {
	s.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), ACLs: true, Topics: topics}})
	s.awaitCurrent()
	s.promote(mirrors.Command{Action: mirrors.Promote})
	source.changeACLs(commands.CreateACLs, annReads("*"))
	change := &controller.MirrorChange{Mirror: "m", Version: controller.MirrorVersion(s.image(), "m"), CreateACLs: []acl.Binding{annReads("*")}}
	note, _ := json.Marshal(change.CreateACLs)
	change.Notes = map[string]string{"acls": string(note), "adopted-acls": ""}
	if _, err := s.nodes[1].controller.ChangeMirror(s.Context(), change); err != nil {
		s.Fatal(err)
	}
}

func TestCopiedRightsOfRelease040AreNamedOrNarrowed(t *testing.T) {
	for selection, narrowed := range map[string]bool{"t": true, "*": false} {
		t.Run(selection, func(t *testing.T) {
			withSites(t, 1, func(t *testing.T, a, b *site) {
				named := func(notices []string) bool { return strings.Contains(fmt.Sprint(notices), "such as other") }
				b.promoteAsRelease040(a, selection)
				b.place("other", b.ids...)
				elapse(5 * time.Second)
				b.wantReadable("other", true) // the application may have created it
				for _, notices := range [][]string{b.status().Sync.Notices, b.command(mirrors.Command{Action: mirrors.Delete, DryRun: true}).Notices} {
					if !named(notices) {
						t.Errorf("the notices are %q", notices)
					}
				}
				back := a.reversal(b)
				back.Exclude = []string{"other"}
				if done, err := back.Run(t.Context()); err != nil || !done.Done || !named(done.Notices) {
					t.Errorf("reverse: %+v, %v", done.Result, err)
				}
				a.awaitCurrent()
				b.reverse(a)
				b.staysWell(15)
				a.awaitACLs(annReads("*"))
				b.wantReadable("t", true)
				b.wantReadable("other", !narrowed)
				if notices := b.status().Sync.Notices; named(notices) == narrowed {
					t.Errorf("the notices of the standby are %q", notices)
				}
			}, withACLs...)
		})
	}
}

func TestCopiedRightsThatAreTooManyToNarrowRefuseTheTopic(t *testing.T) {
	withStandby(t, func(t *testing.T, a, b *site) {
		var rights []acl.Binding
		for i := range 2600 {
			rights = append(rights, reading(fmt.Sprint("User:", i), acl.Allow, "*"))
		}
		a.changeACLs(commands.CreateACLs, rights...)
		a.place("t2", a.ids...)
		a.place("t3", a.ids...)
		b.lead("t3")
		create := func() (kadm.CreateTopicResponse, error) {
			return kadm.NewClient(b.admin).CreateTopic(t.Context(), 1, 1, nil, "other")
		}
		if r, err := create(); !strings.Contains(r.ErrMessage, "too many of them to restrict") {
			t.Fatal(r, err)
		}
		b.command(mirrors.Command{Action: mirrors.Create, Replace: true, Settings: &mirrors.Settings{From: a.addrs(), ACLs: true, Topics: []string{"t*"}}})
		b.await("the narrowing", func() bool { return !b.hasACL(annReads("*")) })
		if _, err := create(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRightsOfTheStandbyStayThere(t *testing.T) {
	withStandby(t, func(t *testing.T, a, b *site) {
		own, live := reading("User:drill", acl.Allow, "*"), reading("User:new", acl.Allow, "t")
		b.changeACLs(commands.CreateACLs, own)
		for range 2 {
			b.staysWell(12)
			a.reverse(b)
			b.changeACLs(commands.CreateACLs, live)
			b.reverse(a)
			if a.hasACL(own) || !b.hasACL(own) || !a.hasACL(live) {
				t.Fatalf("the standby's right is at home: %t, still there: %t; the new one is at home: %t", a.hasACL(own), b.hasACL(own), a.hasACL(live))
			}
		}
	})
}

func TestCopiedRightToAllGroupsEndsWithTheFirstLocalTopic(t *testing.T) {
	withStandby(t, func(t *testing.T, a, b *site) {
		all, copied := annReads("*"), annReads("g")
		all.Type, copied.Type = acl.Group, acl.Group
		a.commit(0, 0)
		a.changeACLs(commands.CreateACLs, all)
		b.await("the right", func() bool { return b.hasACL(all) })
		a.kill(a.ids...)
		b.place("theirs", b.ids...)
		if b.hasACL(all) || !b.hasACL(copied) {
			t.Errorf("ann may read all groups: %t, and the copied one: %t", b.hasACL(all), b.hasACL(copied))
		}
	})
}
