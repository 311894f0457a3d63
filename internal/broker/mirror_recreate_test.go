package broker

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	mirrors "ottla/internal/mirror/link"
)

// earlierRelease is a connection to a broker that does not know the command to truncate.
type earlierRelease struct {
	net.Conn
	before func(request []byte)
}

func (c earlierRelease) Write(request []byte) (int, error) {
	c.before(request)
	return c.Conn.Write(bytes.ReplaceAll(request, []byte(`"truncate"`), []byte(`"unknown!"`)))
}

// reversalWithoutTruncation fails over, and leaves a tail in "t".
func (s *site) reversalWithoutTruncation(to *site, before func(request []byte)) *sites.Reversal {
	s.write("t", "both")
	to.follow(s.addrs()...)
	to.fallBehind(s)
	s.write("t", "tail")
	to.promote(mirrors.Command{Action: mirrors.Failover})
	to.write("t", "new")
	old, err := kgo.NewClient(kgo.SeedBrokers(s.addrs()...), kgo.DisableClientMetrics(), kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := s.outside.Dial(ctx, network, host)
		return earlierRelease{conn, before}, err
	}))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(old.Close)
	r := s.reversal(to)
	r.Old = old
	return r
}

func TestReversalWithoutTruncationCopiesAnew(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		a.set("t", "retention.ms", "-1", "flush.messages", "7")
		r := a.reversalWithoutTruncation(b, func([]byte) {})
		b.set("t", "retention.ms", "40000000")
		for _, r.DryRun = range []bool{true, false} {
			out, err := r.Run(t.Context())
			if err != nil || out.Done == r.DryRun || !strings.Contains(fmt.Sprint(out.Notices), "copied anew") {
				t.Fatalf("%v, %+v", err, out.Result)
			}
			if out.Done {
				a.awaitValues(out.Saved[0].As, "tail")
			}
		}
		a.awaitValues("t", "both", "new")
		got, replicas := a.ownConfigs("t"), a.image().TopicByName("t").Partition(0).Replicas
		if got["retention.ms"] != "-1" || got["flush.messages"] != "7" || len(replicas) != 3 {
			t.Errorf("the topic has %v and the replicas %v", got, replicas)
		}
	})
}

func TestReversalSavesARecordThatARecreatedTopicHasTaken(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		holds := 0
		r := a.reversalWithoutTruncation(b, func(request []byte) {
			if !bytes.Contains(request, []byte(`"hold"`)) {
				return
			}
			holds++
			if holds == 2 {
				a.write("t", "stray")
			}
		})
		if _, err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "a producer") {
			t.Fatalf("the first attempt: %v", err)
		}
		out, err := r.Run(t.Context())
		if err != nil || !out.Done {
			t.Fatalf("%v, %+v", err, out.Result)
		}
		a.awaitValues(out.Saved[0].As, "stray")
		a.awaitValues("t", "both", "new")
	})
}

func TestSettingsOutliveAReversalThatEndsAfterTheDeletion(t *testing.T) {
	for _, autoCreated := range []bool{false, true} {
		t.Run(fmt.Sprint(autoCreated), func(t *testing.T) {
			withSites(t, 1, func(t *testing.T, a, b *site) {
				a.set("t", "retention.ms", "-1", "flush.messages", "7")
				ends := true
				r := a.reversalWithoutTruncation(b, func(request []byte) {
					if i := bytes.Index(request, []byte("flush.messages")); i >= 0 && ends && a.image().TopicByName("t") == nil {
						request[i] = '?' // the creation fails
					}
				})
				if _, err := r.Run(t.Context()); err == nil || a.image().TopicByName("t") != nil {
					t.Fatalf("the first attempt: %v", err)
				}
				if ends = false; autoCreated {
					a.place("t", a.ids...)
				}
				if out, err := r.Run(t.Context()); err != nil || !out.Done {
					t.Fatalf("%v, %+v", err, out.Result)
				}
				a.awaitValues("t", "both", "new")
				if got := a.ownConfigs("t"); got["retention.ms"] != "-1" || got["flush.messages"] != "7" {
					t.Errorf("the topic has %v", got)
				}
				for topic := range a.image().Topics() {
					if strings.Contains(topic.Name, "settings") {
						t.Errorf("%s is left", topic.Name)
					}
				}
			})
		})
	}
}

func TestReversalHoldsNothingIfATopicCannotBeRecreated(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		r := a.reversalWithoutTruncation(b, func([]byte) {})
		denial := reading("User:ANONYMOUS", acl.Deny, "t")
		denial.Operation = acl.Delete
		all := reading("User:ANONYMOUS", acl.Allow, "t")
		all.Operation = acl.All
		a.changeACLs(commands.CreateACLs, all, denial)
		if _, err := r.Run(t.Context()); err == nil {
			t.Error("the reversal is not refused")
		}
		if state := a.config("t", config.MirrorState); state != "" {
			t.Errorf("the topic is %s", state)
		}
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
}
