package broker

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/metadata"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// fallBehind pauses the mirror once it has all of "t".
func (s *site) fallBehind(source *site) {
	s.Helper()
	s.awaitCurrent()
	s.await("all of t", func() bool {
		_, here := s.lead("t")
		_, there := source.lead("t")
		return here.HighWatermark() == there.HighWatermark()
	})
	s.command(mirrors.Command{Action: mirrors.Pause})
}

// put writes a record with a key. An empty value is a tombstone.
func (s *site) put(key, value string) {
	s.Helper()
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), []byte(key), append([]byte(nil), value...))
	data, _ := b.Build()
	x := s.producer()
	x.ok(x.retry(func() int16 {
		return ask[*kmsg.ProduceResponse](s.at("t"), 9, produceOf("t", 0, -1, data)).Topics[0].Partitions[0].ErrorCode
	}))
}

// table returns the last value of each key of "t".
func (s *site) table() map[string]string {
	values := map[string]string{}
	for rest := s.bytesOf("t"); len(rest) > 0; {
		var b record.Batch
		b, rest, _ = record.Next(rest)
		for r := range b.Records(nil) {
			if values[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(values, string(r.Key))
			}
		}
	}
	return values
}

func (s *site) awaitTable(want map[string]string) {
	s.Helper()
	s.await(fmt.Sprint("the table ", want), func() bool { return maps.Equal(s.table(), want) })
}

func (s *site) ownConfigs(topic string) map[string]string {
	configs := maps.Clone(s.image().Configs(metadata.ResourceTopic, topic))
	delete(configs, config.FormerTopics)
	return configs
}

func TestReversalCutsOffTheTailOnEachReplica(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		a.write("t", fmt.Sprintf("%10000s", "old"))
		b.follow(a.addrs()...)
		b.fallBehind(a)
		a.write("t", "tail 1")
		a.write("t", "tail 2")
		a.commit(3, 0)
		id, away := a.image().TopicByName("t").ID, a.ids[2]
		a.kill(away)
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.write("t", "new")
		a.await("an ISR of two", func() bool { return len(a.image().TopicByName("t").Partition(0).ISR) == 2 })
		reversed := a.reverse(b)
		a.awaitValues(reversed.Saved[0].As, "tail 1", "tail 2")
		a.awaitCopy(b, "t")
		if got := a.committed().Offset; got != 0 || a.image().TopicByName("t").ID != id {
			t.Errorf("the group that only the old side has is at %d, or the topic is another: %q", got, reversed.Notices)
		}
		leader, _ := a.lead("t")
		if copied, _ := leader.mirrors.Copied("m"); copied > 100 {
			t.Errorf("%d bytes were copied for one small record", copied)
		}
		a.start(away)
		a.await("the whole ISR", func() bool { return len(a.image().TopicByName("t").Partition(0).ISR) == 3 })
		a.kill(a.ids[0], a.ids[1])
		a.start(a.ids[0], a.ids[1])
		for _, id := range a.ids {
			a.await("the new record on each replica", func() bool {
				p, err := a.nodes[id].replicas.Partition("t", 0)
				return err == nil && p.Log().EndOffset() == 2 && p.HighWatermark() == 2
			})
		}
		a.awaitCopy(b, "t")
	})
}

func TestReversalTakesExpiredMarkersOfThePromotionForNoLoss(t *testing.T) {
	for _, withRecord := range []bool{false, true} {
		t.Run(fmt.Sprint(withRecord), func(t *testing.T) {
			withSites(t, 1, func(_ *testing.T, a, b *site) {
				x := a.producer()
				x.initialize()
				x.ok(x.produce("t", "open"))
				b.follow(a.addrs()...)
				b.fallBehind(a)
				x.ok(x.end(false))
				b.promote(mirrors.Command{Action: mirrors.Failover})
				if withRecord {
					b.write("t", "missed")
				}
				b.set("t", "retention.ms", "1000")
				b.await("an empty log", func() bool {
					_, p := b.lead("t")
					start, end := p.Bounds()
					return start == end
				})
				b.set("t", "retention.ms", "-1")
				a.reverse(b)
				if withRecord {
					a.awaitProblem("before they were copied")
					return
				}
				b.write("t", "new")
				a.awaitValues("t", "new")
			}, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
		})
	}
}

func TestDrillWithABrokerThatLearnsLate(t *testing.T) {
	for late := range 3 {
		t.Run(fmt.Sprint(late), func(t *testing.T) {
			withSites(t, 3, func(_ *testing.T, a, b *site) {
				a.write("t", "both")
				a.commit(1, 0)
				b.follow(a.addrs()...)
				b.awaitCommitted(1)
				b.fallBehind(a)
				a.write("t", "tail")
				a.commit(2, 0)
				a.delayMetadata(a.ids[late], b.ids[late])
				b.promote(mirrors.Command{Action: mirrors.Failover})
				b.write("t", "new")
				a.awaitValues(a.reverse(b).Saved[0].As, "tail")
				b.reverse(a)
				a.write("t", "home")
				b.awaitValues("t", "both", "new", "home")
				a.wantCommitted(1)
			})
		})
	}
}

func TestDrillChangesNoSettingOfEitherSite(t *testing.T) {
	for _, morePartitions := range []bool{false, true} {
		t.Run(fmt.Sprint(morePartitions), func(t *testing.T) {
			withSites(t, 1, func(t *testing.T, a, b *site) {
				a.set("t", "retention.ms", "-1", "ottla.durability", "fsync", "flush.messages", "7")
				a.write("t", "both")
				b.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: a.addrs(), Configs: map[string]string{"retention.ms": "40000000"}}})
				b.fallBehind(a)
				b.set("t", "segment.bytes", "7000000", "retention.bytes", "9000000000")
				a.set("t", "max.message.bytes", "3000000")
				a.write("t", "tail")
				if morePartitions {
					if _, err := commands.AddPartitions(t.Context(), a.admin, "t", 2, false, false); err != nil {
						t.Fatal(err)
					}
				}
				home, standby := a.ownConfigs("t"), b.ownConfigs("t")
				b.promote(mirrors.Command{Action: mirrors.Failover})
				a.reverse(b)
				a.awaitValues("t", "both")
				b.reverse(a)
				a.settle()
				b.settle()
				if got := a.ownConfigs("t"); !maps.Equal(got, home) {
					t.Errorf("at home: %v, before: %v", got, home)
				}
				standby[config.MirrorState], standby[config.PruneKeep] = string(config.Mirroring), "true"
				if got := b.ownConfigs("t"); !maps.Equal(got, standby) {
					t.Errorf("on the standby: %v, before: %v", got, standby)
				}
			})
		})
	}
}

var compactsSoon = []string{"cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "4000"}

// The old side has lost records that were copied, and has taken another. So it ends before the cut.
func TestReversalComparesATopicWithoutATailBeforeItIsCopiedAnew(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.set("t", "cleanup.policy", "compact", "delete.retention.ms", "60000")
		a.put("ann", "deleted later")
		a.kill(11)
		older := a.world(11).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
		a.start(11)
		a.put("bob", "lost at home")
		a.put("eve", "lost at home")
		b.follow(a.addrs()...)
		b.fallBehind(a)
		a.kill(11)
		a.setDisk(11, older)
		a.start(11)
		a.put("joe", "only at home")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.put("ann", "")
		elapse(time.Minute)
		saved := a.reverse(b).Saved
		a.awaitTable(map[string]string{"bob": "lost at home", "eve": "lost at home"})
		if len(saved) != 1 {
			t.Fatal("the record that only the old side had is gone")
		}
		a.awaitValues(saved[0].As, "only at home")
	})
}

func TestReversalLosesNoKeyThatTheTailHasReplaced(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.set("t", append(slices.Clone(compactsSoon[:6]), "delete.retention.ms", "86400000")...)
		a.put("ann", "admin")
		a.put("bob", "guest")
		b.follow(a.addrs()...)
		b.fallBehind(a)
		a.await("the removal of the older value", func() bool {
			a.put("ann", "only at home")
			return record.Batch(a.bytesOf("t")).BaseOffset() > 0 || record.Batch(a.bytesOf("t")).Count() == 0
		})
		b.promote(mirrors.Command{Action: mirrors.Failover})
		a.reverse(b)
		a.awaitTable(map[string]string{"ann": "admin", "bob": "guest"})
	}, "log.cleaner.backoff.ms=500", "log.initial.task.delay.ms=0")
}

// The standby has deleted the old records, so only the bucket at home has them.
func TestReversalCutsOffATailInTheBucket(t *testing.T) {
	for _, brokers := range []int32{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			withTiering(t, brokers, func(t *testing.T, r *tierRig) {
				a := &site{cluster: r.cluster, ids: []int32{1, 2, 3}[:brokers], conns: r.conns}
				a.admin, _ = a.newClient(t.Context(), sites.MirrorOptions()...)
				defer a.admin.Close()
				b := newSite(t, a, []int32{11})
				r.create(evictAll...)
				r.send(22)
				b.follow(a.addrs()...)
				b.fallBehind(a)
				want := slices.Clone(r.sent)
				r.send(30)
				r.awaitEvicted()
				b.promote(mirrors.Command{Action: mirrors.Failover})
				b.write("t", "new")
				if _, p := b.lead("t"); p.RaiseStart(22) != nil {
					t.Fatal("the standby keeps its records")
				}
				if saved := a.reverse(b).Saved; len(saved) != 1 || saved[0].Records != 30 {
					t.Fatalf("saved: %+v", saved)
				}
				a.awaitValues("t", append(want, "new")...)
				b.reverse(a)
				r.sent = append(want, "new")
				r.send(20)
				r.awaitEvicted()
				r.restart(r.leader())
				r.wantAll(0)
			})
		})
	}
}

func TestReversalBringsBackDelayedRecordsThatTheOldSideHasDeleted(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		delays := map[string]string{config.DelayTarget: "t", config.DelayDefault: "60000"}
		later := commands.NewTopics{Names: []string{"later"}, Partitions: 1, ReplicationFactor: 1, Configs: delays, Timeout: time.Minute}
		if created, err := commands.CreateTopics(t.Context(), a.admin, later); err != nil || created[0].Error != nil {
			t.Fatal(created, err)
		}
		a.write("later", "pending")
		b.follow(a.addrs()...)
		b.awaitCopy(a, "later")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		a.await("the deletion of the delivered record", func() bool {
			_, p := a.lead("later")
			return p.Log().StartOffset() > 0
		})
		a.reverse(b)
		a.awaitValues("later", "pending")
		a.awaitValues("t")
	})
}
