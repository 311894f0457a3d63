package broker

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/group"
	"ottla/internal/metadata"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

const (
	deliveryLimit = "share.delivery.count.limit"
	lockDuration  = "share.record.lock.duration.ms"
	deadLetters   = "errors.deadletterqueue.topic.name"
)

func (s *site) configureGroup(configs map[string]string) {
	s.Helper()
	wantCode(s, "group configs", int16(s.at("").setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", configs)), protocol.None)
	s.settle()
}

func (s *site) awaitGroupConfigs(want map[string]string) {
	s.Helper()
	s.await(fmt.Sprint("the configs ", want), func() bool { return maps.Equal(s.image().Configs(metadata.ResourceGroup, "g"), want) })
}

// setQuota removes the quota for 0.
func (s *site) setQuota(user string, rate float64) {
	s.Helper()
	op := kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: rate, Remove: rate == 0}
	if err := commands.AlterQuotas(s.Context(), s.admin, kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, op); err != nil {
		s.Fatal(err)
	}
	s.settle()
}

func (s *site) awaitQuotas(want string) {
	s.Helper()
	s.await("the quotas "+want, func() bool {
		rates := map[string]float64{}
		for q := range s.image().ClientQuotas() {
			rates[*q.Entity[0].EntityName] = q.Values["producer_byte_rate"]
		}
		return fmt.Sprint(rates) == want
	})
}

func TestGroupConfigsAndQuotasFollowButEachSiteKeepsItsOwn(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.configureGroup(map[string]string{deadLetters: "dlq.t", deliveryLimit: "3"})
		mirror.configureGroup(map[string]string{deliveryLimit: "7", lockDuration: "20000"})
		source.setQuota("old", 1000)
		source.setQuota("gone", 2000)
		mirror.setQuota("own", 3000)
		settings := &mirrors.Settings{From: source.addrs(), Quotas: true, Principals: map[string]string{"User:old": "User:CN=ann,O=a#b"}}
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: settings})
		mirror.awaitGroupConfigs(map[string]string{deadLetters: "dlq.t", config.DeadLetterCopy: "true", deliveryLimit: "7", lockDuration: "20000"})
		mirror.awaitQuotas("map[CN=ann,O=a#b:1000 gone:2000 own:3000]")

		// Release 0.4.0 writes the settings without the fields that it does not know.
		rewritten := strings.Replace(controller.MirrorNotes(mirror.image(), "m")["settings"], `"quotas":true,`, "", 1)
		mirror.await("the older settings", func() bool {
			change := &controller.MirrorChange{Mirror: "m", Version: controller.MirrorVersion(mirror.image(), "m"), Notes: map[string]string{"settings": rewritten}}
			_, err := mirror.nodes[1].controller.ChangeMirror(t.Context(), change)
			return err == nil
		})
		mirror.restartAll()
		source.configureGroup(map[string]string{deadLetters: "dlq.new", deliveryLimit: "4"})
		source.setQuota("gone", 0)
		mirror.awaitGroupConfigs(map[string]string{deadLetters: "dlq.new", config.DeadLetterCopy: "true", deliveryLimit: "7", lockDuration: "20000"})
		mirror.awaitQuotas("map[CN=ann,O=a#b:1000 own:3000]")
		mirror.awaitPlan(mirrors.Failover, deliveryLimit+" is 7 here and 4 in the source", "quota user=own: producer_byte_rate is 3000 here and not set in the source")

		r := &sites.Reversal{Name: "m", Old: source.admin, New: mirror.admin, ConnectOld: source.newClient, From: mirror.addrs(), Wait: time.Minute, Timeout: time.Minute}
		if out, err := r.Run(t.Context()); err != nil || !out.Done {
			t.Fatalf("%+v, %v", out, err)
		}
		mirror.setQuota("new", 4000)
		source.awaitQuotas("map[new:4000 old:1000]")
		source.awaitGroupConfigs(map[string]string{deadLetters: "dlq.new", config.DeadLetterCopy: "true", deliveryLimit: "4"})
	})
}

func TestPlansOfATakeoverListWhatDiffers(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		admin := kadm.NewClient(source.admin)
		if _, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}); err != nil {
			t.Fatal(err)
		}
		source.setQuota("ann", 1000)
		source.write("t", "a")
		source.commit(1, 0)
		mirror.follow(source.addrs()...)
		mirror.awaitCommitted(1)
		elapse(time.Second)
		if _, err := admin.DeleteGroup(t.Context(), "g"); err != nil {
			t.Fatal(err)
		}
		const deleted = "group g: the source no longer has it"
		want := []string{"user ann: when the sites were last compared, the user had a password for SCRAM-SHA-256", "producer_byte_rate is not set here and 1000", deleted, "Flink"}
		mirror.awaitPlan(mirrors.Promote, want...)
		mirror.awaitPlan(mirrors.Failover, want...)
		source.kill(source.ids...)
		mirror.restartAll()
		elapse(time.Minute)
		mirror.awaitPlan(mirrors.Failover, want...)
		mirror.awaitQuotas("map[]")

		source.start(source.ids...)
		if _, err := kadm.NewClient(mirror.admin).DeleteGroup(t.Context(), "g"); err != nil {
			t.Fatal(err)
		}
		mirror.await("the group to be forgotten", func() bool { return !strings.Contains(mirror.plan(mirrors.Failover), deleted) })
	})
}

// The plan asks the slow source several times, so some of the changes come between its view and its commit of the offsets.
func TestPlanBeginsAgainIfTheMirrorChangesMeanwhile(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		source.commit(1, 0)
		mirror.follow(source.addrs()...)
		mirror.awaitCommitted(1)
		elapse(time.Minute)
		mirror.net.SetLatency(func(string, string) time.Duration { return time.Millisecond })
		for i := range 8 {
			changed := make(chan error)
			time.AfterFunc(time.Duration(i)*4*time.Millisecond, func() {
				change := &controller.MirrorChange{Mirror: "m", Version: controller.MirrorVersion(mirror.image(), "m"), Notes: map[string]string{"test": fmt.Sprint(i)}}
				later, err := mirror.nodes[1].controller.ChangeMirror(t.Context(), change)
				if err == nil { // the group's coordinator learns of the version, as from the next round of the mirror
					_, err = mirror.nodes[1].groups.MirrorOffsets(t.Context(), &group.MirroredOffsets{Group: "g", Mirror: "m", Version: later.Version})
				}
				changed <- err
			})
			if r, err := mirror.try(mirrors.Command{Action: mirrors.Promote, DryRun: true}); err != nil || len(r.Obstacles) > 0 {
				t.Errorf("change %d: %+v, %v", i, r, err)
			}
			if err := <-changed; err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestPromotionSeesAGroupThatCommitsWithoutMembers(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a", "b", "c", "d")
		source.commit(1, 0)
		mirror.follow(source.addrs()...)
		mirror.awaitCommitted(1)
		source.commit(2, 0)
		mirror.awaitCommitted(2)
		mirror.wantObstacle("group g: it still commits in the source")
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
		elapse(5 * time.Second)
		if problems := mirror.status().Problems(); len(problems) > 0 {
			t.Fatal(problems)
		}
		source.commit(3, 0)
		const named = "group g: it has committed in the source since the promotion"
		mirror.awaitProblem(named)
		mirror.await("only a notice", func() bool {
			status := mirror.status()
			return len(status.Problems()) == 0 && strings.Contains(fmt.Sprint(status.Sync.Notices), named)
		})
	})
}
