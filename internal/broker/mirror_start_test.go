package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/config"
	"ottla/internal/delay/header"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/overdue"
	"ottla/internal/protocol"
)

func (s *site) startOf(topic string) int64 {
	_, p := s.lead(topic)
	return p.Log().StartOffset()
}

func (s *site) trim(topic string, before int64) {
	s.Helper()
	_, p := s.lead(topic)
	if _, err := p.DeleteRecords(before); err != nil {
		s.Fatal(err)
	}
}

func (s *site) delay(value string, ms int) {
	s.Helper()
	if code, message := s.at("later").sendLater(value, header.DelayMs, ms); code != protocol.None {
		s.Fatal(message)
	}
}

func (s *site) pauseRetention(value string) {
	s.Helper()
	done, err := kadm.NewClient(s.admin).AlterBrokerConfigs(s.Context(), []kadm.AlterConfig{{Name: config.RetentionPaused, Value: &value}})
	if err != nil || done[0].Err != nil {
		s.Fatal(done, err)
	}
	s.settle()
}

func TestMirroredDelayTopicFollowsTheStartOnceItsTargetIsCopied(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.at("").mustCreate("later", 1, config.DelayTarget, "t")
		source.settle()
		source.delay("first", 5000)
		mirror.follow(source.addrs()...)
		mirror.awaitValues("later", "first")
		mirror.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"later", "t"}})
		source.await("the trim", func() bool { return source.startOf("later") > 1 })
		source.delay("second", 100_000)
		mirror.command(mirrors.Command{Action: mirrors.Resume, Topics: []string{"later"}})
		mirror.staysWell(30)
		mirror.awaitValues("later", "first", "second") // this cluster has the first nowhere else
		mirror.command(mirrors.Command{Action: mirrors.Resume, Topics: []string{"t"}})
		mirror.awaitValues("later", "second")
		mirror.promote(mirrors.Command{Action: mirrors.Failover})
		mirror.set("later", config.DelayPaused, "")
		elapse(time.Minute)
		mirror.awaitValues("t", "first", "second")
	})
}

func TestTrimmingOutlastsADeletedTopicAndNamesAPausedOne(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.at("").mustCreate("later", 1, config.DelayTarget, "t")
		source.at("").mustCreate("scratch", 1)
		source.settle()
		source.delay("first", 5000)
		mirror.follow(source.addrs()...)
		mirror.awaitValues("later", "first")
		if _, err := kadm.NewClient(source.admin).DeleteTopic(t.Context(), "scratch"); err != nil {
			t.Fatal(err)
		}
		elapse(30 * time.Second)
		mirror.await("the trim", func() bool { return mirror.startOf("later") > 1 })

		mirror.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"t"}})
		source.delay("second", 1000)
		elapse(30 * time.Second)
		due := mirror.nodes[mirror.ids[0]].mirrors.Due()
		if len(due) != 1 || due[0].Work != overdue.Trim || due[0].Topic != "later" || due[0].Reason == "" {
			t.Errorf("due is %+v", due)
		}
	})
}

func TestWithdrawnRecordsAreNotDeliveredAfterAPromotion(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		source.at("").mustCreate("later", 1, config.DelayTarget, "t", config.DelayPaused, "true")
		source.settle()
		source.delay("withdrawn", 1)
		source.delay("kept", 1)
		mirror.follow(source.addrs()...)
		mirror.awaitValues("later", "withdrawn", "kept")
		source.trim("later", 1)
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
		mirror.restartAll()
		mirror.lead("later")
		mirror.set("later", config.DelayPaused, "")
		mirror.awaitValues("t", "kept")
	})
}

func TestRepartitionTopicGoesOnAndKeepsWhatAGroupNeeds(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		const topic = "app-count-repartition"
		source.at("").mustCreate(topic, 1, "retention.ms", "-1")
		source.settle()
		commit := func(offset int64) {
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, offset, -1)
			if err := kadm.NewClient(source.admin).CommitAllOffsets(t.Context(), "app", offsets); err != nil {
				t.Fatal(err)
			}
		}
		x := source.producer()
		x.timeout = 10 * time.Minute
		x.initialize()
		source.write(topic, "a", "b")
		x.ok(x.produce(topic, "open"))
		commit(1)
		mirror.follow(source.addrs()...)
		mirror.awaitCopy(source, topic)
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		x.ok(x.end(true))
		source.awaitValues(topic, "a", "b", "open")
		source.trim(topic, 4) // with the marker
		source.write(topic, "c")
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.staysWell(30)
		if _, p := mirror.lead(topic); p.Log().StartOffset() != 1 || p.LastStableOffset() != 5 {
			t.Fatalf("it reaches from %d to %d", p.Log().StartOffset(), p.LastStableOffset())
		}
		commit(4)
		mirror.await("the source's start", func() bool { return mirror.startOf(topic) == 4 })
		mirror.awaitValues(topic, "c")
	})
}

func TestCopyKeepsWhatItsSourceKeeps(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		source.pauseRetention("true")
		source.set("t", "retention.bytes", "0")
		source.write("t", "a", "b")
		mirror.follow(source.addrs()...)
		elapse(10 * time.Second)
		mirror.awaitValues("t", "a", "b")
		mirror.wantObstacle("retention is paused in the source")
		source.pauseRetention("false")
		for _, id := range mirror.ids {
			mirror.await("retention on each replica", func() bool {
				p, _ := mirror.nodes[id].replicas.Partition("t", 0)
				return p.Log().StartOffset() == 2
			})
		}
	}, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
}

func TestVerifyAndPromoteNameALaterStartAndOtherConfigs(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.set("t", "retention.ms", "-1")
		source.write("t", "a", "b")
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Configs: map[string]string{"retention.bytes": "0"}}})
		mirror.await("retention", func() bool { return mirror.startOf("t") == 2 })
		plan, err := mirror.try(mirrors.Command{Action: mirrors.Promote, DryRun: true})
		verified := mirror.verify("t")
		for _, said := range []string{fmt.Sprint(plan.Notices), fmt.Sprint(verified)} {
			if !strings.Contains(said, "begins at offset 2 here and at 0") || !strings.Contains(said, "retention.bytes is 0 here and -1") || err != nil {
				t.Errorf("got %s, %v", said, err)
			}
		}
		if verified.Difference != "" {
			t.Errorf("a retention that was asked for is a fault: %+v", verified)
		}
		mirror.set("t", "retention.bytes", "-1")
		if verified = mirror.verify("t"); !strings.Contains(verified.Difference, "begins at offset 2 here") {
			t.Errorf("an empty copy is equal: %+v", verified)
		}
	}, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
}

func TestCopyHasTheSourcesConfigsDespiteOtherDefaults(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		if _, err := kadm.NewClient(mirror.admin).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("5000")}}); err != nil {
			t.Fatal(err)
		}
		mirror.settle()
		mirror.follow(source.addrs()...)
		if got := mirror.config("t", "max.message.bytes"); got != "1048588" {
			t.Errorf("max.message.bytes is %q", got)
		}
	})
}

func TestMirroredDelayTopicFitsTheQuotaOfItsSource(t *testing.T) {
	withSites(t, 1, func(_ *testing.T, source, mirror *site) {
		source.at("").mustCreate("later", 1, config.DelayTarget, "t")
		source.delay("it keeps the log", 3_600_000)
		mirror.follow(source.addrs()...)
		mirror.set("later", "ottla.quota.storage.bytes", "10000")
		for range 4 {
			source.delay(strings.Repeat("x", 8000), 0)
			elapse(3 * time.Second)
		}
		mirror.awaitCopy(source, "later")
	})
}
