package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	mirrors "ottla/internal/mirror/link"
)

func TestMirrorAsksForANamedGroupThatIsNotListed(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		source.commit(1, 0)
		on := func(kind acl.ResourceType, name string, op acl.Operation, permission acl.Permission) acl.Binding {
			return acl.Binding{Type: kind, Name: name, Pattern: acl.Literal, Principal: acl.Everyone, Host: acl.Wildcard, Operation: op, Permission: permission}
		}
		source.changeACLs(commands.CreateACLs, on(acl.Group, "g", acl.Describe, acl.Deny), on(acl.Cluster, acl.ClusterName, acl.Describe, acl.Deny))
		r, err := mirror.try(mirrors.Command{Action: mirrors.Check, Settings: &mirrors.Settings{From: source.addrs(), Groups: []string{"g"}}})
		if err != nil || !strings.Contains(fmt.Sprint(r.Obstacles), "group g: its offsets are not copied") {
			t.Errorf("got %+v, %v", r, err)
		}
	}, withACLs[0], "allow.everyone.if.no.acl.found=true")
}

// staysWell looks at the status each second.
func (s *site) staysWell(seconds int) {
	s.Helper()
	for range seconds {
		elapse(time.Second)
		if len(s.status().Problems()) > 0 {
			s.Fatal(s.status().Problems())
		}
	}
}

func (s *site) verify(topic string) *sites.VerifiedPartition {
	s.Helper()
	all, err := sites.VerifyMirror(s.Context(), s.admin, "m", []string{topic})
	if err != nil {
		s.Fatal(err)
	}
	return all[0]
}

func TestMirrorGoesOnUnderAQuota(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.add(valuesAt(0, "a"), valuesAt(1, "b"), valuesAt(2, "c"))
		fetches, passes := 0, true
		k.with(func() {
			k.perFetch, k.fetched = 1, func(resp *kmsg.FetchResponse) {
				fetches++
				if fetches%2 == 1 || !passes {
					resp.Topics, resp.ThrottleMillis = nil, 11_000
				}
			}
		})
		mirror.follow(oldAddr)
		mirror.staysWell(40)
		mirror.awaitValues("t", "a", "b", "c")
		mirror.restartAll() // the comparison is throttled, too
		mirror.lead("t")
		mirror.staysWell(50)
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		elapse(12 * time.Second)
		if v := mirror.verify("t"); v.Records != 3 || v.Error != "" {
			t.Errorf("verify: %+v", v)
		}
		k.with(func() { passes = false })
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		elapse(30 * time.Second)
		mirror.awaitProblem("quota")
	})
}

// Ottla sends the records that exceed a quota, and then demands a pause.
func TestLongPauseForAQuotaIsAProblem(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.add(valuesAt(0, "a"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a")
		k.with(func() { k.fetched = func(resp *kmsg.FetchResponse) { resp.ThrottleMillis = 100_000 } })
		elapse(20 * time.Second)
		k.with(func() { k.fetched = func(*kmsg.FetchResponse) {} })
		k.add(valuesAt(1, "b"))
		mirror.awaitProblem("raise the quota")
		if _, seconds := mirror.status().Topic("t").Lag(); seconds < 15 {
			t.Errorf("the mirror has not asked the source for 20 s, and shows a lag of %.1f s", seconds)
		}
		elapse(80 * time.Second)
		mirror.awaitValues("t", "a", "b")
		mirror.staysWell(5)
	})
}

func TestPartitionThatDoesNotAdvanceIsAProblem(t *testing.T) {
	for problem, change := range map[string]func(*kmsg.FetchResponseTopicPartition){
		"returns no records": func(p *kmsg.FetchResponseTopicPartition) { p.RecordBatches = nil },
		"not written here":   func(p *kmsg.FetchResponseTopicPartition) { p.RecordBatches[len(p.RecordBatches)-1]++ },
	} {
		t.Run(problem, func(t *testing.T) {
			withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
				k.add(valuesAt(0, "a"), valuesAt(1, "stuck"))
				k.with(func() {
					k.perFetch, k.fetched = 1, func(resp *kmsg.FetchResponse) {
						if p := &resp.Topics[0].Partitions[0]; strings.Contains(string(p.RecordBatches), "stuck") {
							change(p)
						}
					}
				})
				mirror.follow(oldAddr)
				mirror.awaitProblem(problem)
				elapse(3 * time.Second)
				for range 100 {
					elapse(70 * time.Millisecond)
					if len(mirror.status().Problems()) == 0 {
						t.Fatal("a retry has ended the problem")
					}
				}
				k.with(func() { k.fetched = nil })
				mirror.awaitCurrent()
			})
		})
	}
}

func TestMirrorTakesTombstonesThatStayForEver(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.configs["cleanup.policy"], k.configs["delete.retention.ms"] = "compact", "-1" })
		k.add(valuesAt(3, "a"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a")
		if got := mirror.config("t", "delete.retention.ms"); got != "3153600000000" {
			t.Errorf("delete.retention.ms is %s", got)
		}
	})
}

func TestIdleMirrorStoresNothingAndStillFollows(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs()}})
		mirror.awaitCopy(source, "t")
		elapse(30 * time.Second)
		before := mirror.image().Offset
		elapse(35 * time.Second)
		if mirror.image().Offset != before {
			t.Errorf("the metadata has grown from %d to %d", before, mirror.image().Offset)
		}
		source.set("t", "retention.ms", "-1")
		elapse(15 * time.Second)
		if mirror.config("t", "retention.ms") != "-1" {
			t.Error("a change after a quiet time is not followed within a slow round")
		}
	})
}
