package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/delay/header"
	"ottla/internal/metadata"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/testkit/race"
)

func TestMirrorKeepsEveryByteWhileLeadersAreKilled(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		mirror.follow(source.addrs()...)
		x := source.producer()
		x.initialize()
		for round, victim := range []*site{source, mirror, source, mirror} {
			zipped := batchAt(record.BuilderOptions{Compression: record.Zstd, Level: record.DefaultLevel, Codecs: record.NewCodecs()}, "zipped")
			x.ok(x.retry(func() int16 {
				return ask[*kmsg.ProduceResponse](source.at("t"), 9, produceOf("t", 0, -1, zipped)).Topics[0].Partitions[0].ErrorCode
			}))
			x.ok(x.produce("t", fmt.Sprint(round)))
			n, _ := victim.lead("t")
			victim.kill(n.static.NodeID)
			x.ok(x.end(round%2 == 0))
			mirror.awaitCopy(source, "t")
			victim.start(n.static.NodeID)
		}
		mirror.awaitValues("t", "zipped", "0", "zipped", "zipped", "2", "zipped")
		mirror.awaitCurrent()
		verified, err := sites.VerifyMirror(t.Context(), mirror.admin, "m", []string{"t"})
		if err != nil || verified[0].Records != 12 || verified[0].Difference+verified[0].Error != "" {
			t.Errorf("verify: %+v, %v", verified[0], err)
		}
	})
}

func TestMirrorFollowsTopicsAndConfigsButNoDeletion(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a", "b")
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Exclude: []string{"tmp*"}}})
		mirror.awaitCopy(source, "t")
		mirror.set("t", "segment.ms", "5000000")
		source.at("").mustCreate("tmp1", 1)
		source.at("").mustCreate("new", 1)
		if _, err := kadm.NewClient(source.admin).CreatePartitions(t.Context(), 2, "t"); err != nil {
			t.Fatal(err)
		}
		source.set("t", "retention.ms", "1000", "max.message.bytes", "4000000", "segment.ms", "7000000")
		mirror.await("the changes", func() bool {
			img := mirror.image()
			return img.TopicByName("new") != nil && img.TopicByName("t").NumPartitions() == 3 && mirror.config("t", "max.message.bytes") == "4000000"
		})
		if got := mirror.config("t", "retention.ms") + " " + mirror.config("t", "segment.ms"); got != "604800000 5000000" || mirror.image().TopicByName("tmp1") != nil {
			t.Errorf("retention.ms and segment.ms are %s", got)
		}
		mirror.await("a notice", func() bool {
			return strings.Contains(fmt.Sprint(mirror.status().Sync.Notices), "retention.ms is 604800000 here and 1000")
		})
		_, p := source.lead("t")
		if _, err := p.DeleteRecords(-1); err != nil {
			t.Fatal(err)
		}
		source.set("t", "retention.ms", "-1")
		source.write("t", "c")
		mirror.await("the longer retention", func() bool { return mirror.config("t", "retention.ms") == "-1" })
		source.at("").delete("t")
		mirror.awaitProblem("the source no longer has the topic")
		mirror.awaitValues("t", "a", "b", "c")
	})
}

func TestMirrorLeavesTransactionsToTheSource(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		mirror.follow(source.addrs()...)
		mirror.producer().initialize() // so that a coordinator here can be asked
		x := source.producer()
		x.timeout = 5 * time.Minute
		x.initialize()
		x.ok(x.produce("t", "slow"))
		elapse(time.Minute)
		mirror.wantObstacle("has a transaction open at offset 0")
		x.ok(x.end(true))
		mirror.awaitValues("t", "slow")
		mirror.awaitCopy(source, "t")
	})
}

func TestMirroredTopicHasNoOtherWriter(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		mirror.follow(source.addrs()...)
		mirror.awaitCopy(source, "t")
		x, admin := mirror.producer(), kadm.NewClient(mirror.admin)
		x.initialize()
		_, produced := mirror.at("t").produce("t", 0, "x")
		n, p := mirror.lead("t")
		_, trimmed := p.DeleteRecords(1)
		letter := n.host.Write(t.Context(), service.Writer{}, mirror.image().TopicByName("t"), 0, batch(nil, "x"), time.Second)
		grown, _ := admin.CreatePartitions(t.Context(), 1, "t")
		for what, code := range map[string]protocol.Code{
			"produce": produced, "transaction": x.produce("t", "x"), "marker": x.abortIn("t", 0), "trim": protocol.CodeOf(trimmed), "dead letter": protocol.CodeOf(letter),
		} {
			if code != protocol.PolicyViolation {
				t.Errorf("%s: %v", what, code)
			}
		}
		if !strings.Contains(grown["t"].ErrMessage, "partitions of its source") {
			t.Errorf("more partitions: %+v", grown)
		}
		if code, _ := mirror.at("").change("t", config.MirrorState, ""); code != protocol.InvalidConfig {
			t.Errorf("the deletion of the config: %v", code)
		}
		x.ok(x.end(false))
		x.initialize() // the abort has ended without its marker
		source.write("t", "b")
		mirror.awaitCopy(source, "t")
	})
}

func TestMirroredOffsetsNeverPassTheRecordsOrReplaceLocalOnes(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a", "b")
		source.commit(1, 50)
		mirror.follow(source.addrs()...)
		mirror.awaitCommitted(1)
		if got := mirror.committed(); got.LeaderEpoch != -1 || *got.Metadata != "note" {
			t.Errorf("the offset is %+v", got)
		}
		source.commit(9, 50)
		mirror.awaitCommitted(2)
		source.write("t", "c")
		mirror.awaitCommitted(3)
		mirror.restartAll()
		source.commit(0, 50) // a reset
		mirror.awaitCommitted(0)
		mirror.commit(1, 0)
		source.commit(3, 50)
		mirror.awaitProblem("no longer follow the source")
		mirror.restartAll()
		mirror.awaitProblem("no longer follow the source")
		mirror.awaitCommitted(1)
		mirror.wantObstacle("--local-offsets")
		for _, action := range []mirrors.Action{mirrors.Promote, mirrors.Failover} {
			if r, err := mirror.try(mirrors.Command{Action: action, LocalOffsets: true, DryRun: true}); err != nil || !strings.Contains(fmt.Sprint(r.Notices), "no longer follow the source") {
				t.Errorf("the plan of %s does not name the group: %+v, %v", action, r, err)
			}
		}
	})
}

func TestPromotionWaitsForClientsAndLosesNothing(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		source.place("other", source.ids...)
		mirror.follow(source.addrs()...)
		mirror.awaitCurrent()
		member, _ := source.newClient(t.Context(), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		defer member.Close()
		source.write("t", "a", "b")
		mirror.wantObstacle("stop")
		if err := member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...); err != nil {
			t.Fatal(err)
		}
		mirror.wantObstacle("it has members in the source")
		member.Close()
		mirror.awaitCommitted(1)
		source.commit(2, 0) // only the promotion's own copy is in time for this
		mirror.promote(mirrors.Command{Action: mirrors.Promote, Topics: []string{"t"}})
		if got := mirror.committed().Offset; got != 2 || mirror.config("other", config.MirrorState) != "mirroring" {
			t.Errorf("the group is at %d: %+v", got, mirror.status())
		}
		mirror.awaitCopy(source, "t")
		mirror.write("t", "here")
		source.write("t", "late")
		mirror.awaitProblem("the source has offsets beyond the promotion (1 in all)")
		if from := mirror.status().Sync.LateFrom["t"][0]; from != 2 {
			t.Errorf("the late records begin at offset %d", from)
		}
		mirror.awaitValues("t", "a", "b", "here")
		if r, _ := mirror.try(mirrors.Command{Action: mirrors.Delete}); r.Done {
			t.Error("a mirror with topics was deleted")
		}
		for range 2 {
			mirror.promote(mirrors.Command{Action: mirrors.Promote})
		}
		source.place("later", source.ids...)
		source.write("later", "x")
		mirror.awaitProblem("topic later: the source has offsets beyond the promotion (1 in all)")
		source.at("").delete("later")
		source.at("").delete("t")
		source.place("t", source.ids...)
		source.write("t", "x", "y")
		mirror.awaitProblem("topic t: the source has offsets beyond the promotion (2 in all)")
		mirror.command(mirrors.Command{Action: mirrors.Delete})
		if len(mirror.nodes[1].mirrors.Describe()) > 0 || mirror.image().TopicByName("later") != nil || len(mirror.image().Configs(metadata.ResourceMirror, "m")) > 0 {
			t.Error("the mirror has gone on")
		}
	})
}

func TestPromotionGoesBackIfTheSourceHasMore(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		mirror.follow(source.addrs()...)
		mirror.awaitCurrent()
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		source.write("t", "late")
		// This is the state after a producer has written between the plan and its execution.
		stop := controller.MirrorTopic{Name: "t", ID: mirror.image().TopicByName("t").ID, Phase: config.Promoting}
		change := &controller.MirrorChange{Mirror: "m", Version: controller.MirrorVersion(mirror.image(), "m"), Topics: []controller.MirrorTopic{stop}}
		if _, err := mirror.nodes[1].controller.ChangeMirror(t.Context(), change); err != nil {
			t.Fatal(err)
		}
		if _, err := mirror.nodes[1].controller.ChangeMirror(t.Context(), change); !errors.Is(err, controller.ErrMirrorVersion) {
			t.Errorf("a stale change: %v", err)
		}
		mirror.awaitValues("t", "late")
	})
}

// Each link takes a millisecond, so the kills meet the steps of the failover.
func TestFailoverAbortsWhatIsOpenWhoeverIsKilledWhen(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		x, steps := source.producer(), race.Less(8, 2)
		x.timeout = 15 * time.Minute
		x.initialize()
		for i := range steps {
			source.place(fmt.Sprint("t", i), source.ids...)
			x.ok(x.produce(fmt.Sprint("t", i), "open"))
			source.write(fmt.Sprint("t", i), "committed")
		}
		mirror.follow(source.addrs()...)
		mirror.awaitCurrent()
		source.kill(source.ids...)
		mirror.net.SetLatency(func(string, string) time.Duration { return time.Millisecond })
		for i := range steps {
			topic := fmt.Sprint("t", i)
			c := mirrors.Command{Action: mirrors.Failover, Topics: []string{topic}}
			leader, _ := mirror.lead(topic)
			mirror.await("the command", func() bool { _, err := mirror.try(c); return err == nil })
			elapse(time.Duration(i/2) * 12 * time.Millisecond)
			victim := []int32{1, leader.static.NodeID}[i%2]
			mirror.kill(victim)
			mirror.await("the promotion", func() bool { return mirror.config(topic, config.MirrorName) == "" })
			mirror.start(victim)
			if _, p := mirror.lead(topic); len(p.OpenTransactions()) > 0 || p.Log().EndOffset() != 3 {
				t.Fatalf("%s ends at %d, with %v", topic, p.Log().EndOffset(), p.OpenTransactions())
			}
			mirror.write(topic, "here")
			mirror.awaitValues(topic, "committed", "here")
			if cut := mirror.promote(c).Promoted[0].Cuts[0]; cut.Offset != 2 || len(cut.Aborted) != 1 {
				t.Errorf("the cut is %+v", cut)
			}
		}
	})
}

func TestPromotionFencesProducerIDsThatThisClusterAlsoHas(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		id := ask[*kmsg.InitProducerIDResponse](mirror.at(""), 4, &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1}).ProducerID
		k.add(batchAt(record.BuilderOptions{Producer: &record.ProducerInfo{ID: id}}, "theirs"))
		k.add(batchAt(record.BuilderOptions{BaseOffset: 1, Producer: &record.ProducerInfo{ID: id + 1<<61}}, "far"))
		mirror.follow(oldAddr)
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
		for epoch, want := range []protocol.Code{protocol.InvalidProducerEpoch, protocol.None} {
			got := ask[*kmsg.ProduceResponse](mirror.at("t"), 9, produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: id, Epoch: int16(epoch)}, "ours"))).Topics[0].Partitions[0]
			wantCode(t, "the same id", got.ErrorCode, want)
			if want == protocol.None && got.BaseOffset != 3 {
				t.Errorf("the record is at %d, not behind one marker", got.BaseOffset)
			}
		}
		mirror.awaitValues("t", "theirs", "far", "ours")
	})
}

func TestMirrorTakesGapsForNoLoss(t *testing.T) {
	withOldKafka(t, 3, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.configs["segment.ms"] = "1" })
		k.add(valuesAt(0, "", "a"), valuesAt(10, "", ""), valuesAt(1<<31-5, "b"), valuesAt(1<<31+100, "c", ""), valuesAt(1<<33, "d"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a", "b", "c", "d")
		mirror.awaitCurrent()
		mirror.powerOff(1, 2, 3)
		k.add(valuesAt(1<<33+7, "e"))
		mirror.start(1, 2, 3)
		for _, id := range mirror.ids {
			mirror.await("all records on each replica", func() bool {
				got, err := mirror.serviceReads(id, "t", 0, -1, replica.ReadUncommitted)
				return err == nil && len(got) == 5
			})
			if p, _ := mirror.nodes[id].replicas.Partition("t", 0); len(p.Log().Damaged()) > 0 {
				t.Errorf("node %d: %v", id, p.Log().Damaged())
			}
		}
	})
}

// The next fetch is on its way while a response is appended. One append takes only the batches that fit a segment.
func TestFetchingAheadSkipsNothing(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.perFetch = 2 })
		k.add(valuesAt(0, "a"), valuesAt(1, "b"), valuesAt(2, "c"), valuesAt(1<<29+9, "d"), valuesAt(1<<29+10, "e"), valuesAt(1<<29+11, "f"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a", "b", "c", "d", "e", "f")
	})
}

func TestMirrorStopsWhereTombstonesMayBeGone(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.configs["cleanup.policy"], k.configs["delete.retention.ms"] = "compact", "40000" })
		k.add(valuesAt(3, "a"))
		mirror.follow(oldAddr)
		elapse(time.Minute) // it is idle, and stays current
		mirror.kill(1)
		k.add(valuesAt(9, "b"))
		mirror.start(1)
		mirror.awaitValues("t", "a", "b")
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		elapse(time.Minute)
		k.add(valuesAt(10, "", "c"))
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.awaitProblem("behind by more than delete.retention.ms")
		mirror.awaitValues("t", "a", "b")
		mirror.at("").delete("t") // a fresh copy
		mirror.awaitValues("t", "a", "b", "c")
	})
}

func TestMirrorStopsForGoodAtAnotherHistory(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.add(valuesAt(0, "a"), valuesAt(1, "b"), valuesAt(2, "c"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a", "b", "c")
		k.with(func() { k.log = k.log[:1] })
		mirror.awaitProblem("the source ends at offset 1, below the end here, 3")
		k.add(valuesAt(1, "other"), valuesAt(2, "c"), valuesAt(3, "d"))
		mirror.awaitProblem("other records at offset 1")
		elapse(5 * time.Second)
		k.with(func() { k.log = k.log[2:] }) // compaction hides the difference
		mirror.restartAll()
		elapse(5 * time.Second)
		mirror.wantObstacle("other records at offset 1")
		if r := mirror.command(mirrors.Command{Action: mirrors.Verify, Topics: []string{"t"}}); r.Verified.Difference == "" {
			t.Errorf("verify finds it equal: %+v", r.Verified)
		}
		mirror.promote(mirrors.Command{Action: mirrors.Failover, Topics: []string{"t"}})
		mirror.awaitValues("t", "a", "b", "c")
	})
}

func TestComparisonLooksBehindWhatCompactionHasRemoved(t *testing.T) {
	for first, problem := range map[string]string{"a": "", "other": "other records at offset 0"} {
		t.Run(first, func(t *testing.T) {
			withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
				k.add(valuesAt(0, "a", "b"), valuesAt(500, "c"))
				mirror.follow(oldAddr)
				mirror.awaitValues("t", "a", "b", "c")
				mirror.kill(1)
				k.with(func() { k.log = []record.Batch{valuesAt(0, first, ""), valuesAt(600, "d")} })
				mirror.start(1)
				if problem == "" {
					mirror.awaitValues("t", "a", "b", "c", "d")
				} else {
					mirror.awaitProblem(problem)
				}
			})
		})
	}
}

func TestMirrorBeginsAtTheLogStartAndNamesWhatItMissed(t *testing.T) {
	for name, log := range map[string][]record.Batch{"empty": nil, "inside a batch": {valuesAt(1<<40-1, "deleted", "a")}} {
		t.Run(name, func(t *testing.T) {
			withOldKafka(t, 3, func(t *testing.T, k *oldKafka, mirror *site) {
				const start = 1 << 40
				k.with(func() { k.start, k.log = start, log })
				mirror.follow(oldAddr)
				for _, id := range mirror.ids {
					mirror.await("the log start", func() bool {
						p, err := mirror.nodes[id].replicas.Partition("t", 0)
						return err == nil && p.Log().StartOffset() == start
					})
				}
				end := int64(start + len(log))
				k.add(batchAt(record.BuilderOptions{BaseOffset: end, Transactional: true, Producer: &record.ProducerInfo{ID: 5}}, "open"))
				mirror.await("the open transaction", func() bool { _, p := mirror.lead("t"); return p.HighWatermark() == end+1 })
				mirror.command(mirrors.Command{Action: mirrors.Pause})
				k.with(func() { k.start, k.log = end+10, []record.Batch{valuesAt(end+10, "b")} })
				mirror.command(mirrors.Command{Action: mirrors.Resume})
				mirror.awaitProblem(fmt.Sprintf("deleted the offsets %d to %d", end+1, end+9))
				mirror.command(mirrors.Command{Action: mirrors.Resume, Topics: []string{"t"}, AcceptLoss: true})
				mirror.awaitValues("t", append([]string{"deleted", "a"}[:2*len(log)], "b")...) // a reader gets whole batches
				mirror.awaitCurrent()
				elapse(5 * time.Second)
				k.with(func() { k.start, k.log = end+20, nil })
				mirror.awaitProblem(fmt.Sprintf("deleted the offsets %d to %d", end+11, end+19)) // the consent was for the first loss
			})
		})
	}
}

func TestArchiveNamesATopicThatItFoundTooLate(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.start, k.log = 40, []record.Batch{valuesAt(40, "a")} })
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: []string{oldAddr}, Configs: map[string]string{"retention.ms": "-1"}}})
		mirror.await("the notice", func() bool {
			return strings.Contains(fmt.Sprint(mirror.status().Sync), "before the mirror found it")
		})
	})
}

func TestMirrorNamesWhatAnEmptyPartitionMissed(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.with(func() { k.start, k.log = 0, nil })
		mirror.follow(oldAddr)
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		k.with(func() { k.start, k.log = 40, []record.Batch{valuesAt(40, "a")} })
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.awaitProblem("deleted the offsets 0 to 39")
		mirror.command(mirrors.Command{Action: mirrors.Resume, Topics: []string{"t"}, AcceptLoss: true})
		mirror.awaitValues("t", "a")
	})
}

func TestMirrorCopiesNothingOfARecreatedTopic(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		source.commit(1, 0)
		mirror.follow(source.addrs()...)
		mirror.awaitCommitted(1)
		mirror.command(mirrors.Command{Action: mirrors.Pause})
		source.at("").delete("t")
		source.place("t", 11)
		source.write("t", "x", "y", "z")
		source.commit(0, 0)
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.awaitProblem("deleted and created again")
		mirror.awaitValues("t", "a")
		mirror.awaitCommitted(1)
	})
}

func TestMirrorCopiesNothingOfAnotherCluster(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, k *oldKafka, mirror *site) {
		k.add(valuesAt(0, "a"))
		mirror.follow(oldAddr)
		mirror.awaitValues("t", "a")
		k.with(func() { k.cluster = "new" })
		mirror.awaitProblem("partition 0: another cluster answers")
		k.add(valuesAt(1, "b"))
		elapse(10 * time.Second)
		mirror.awaitValues("t", "a")
		k.with(func() { k.cluster = "old" })
		mirror.awaitValues("t", "a", "b")
		mirror.net.Cut("n1", "old")
		mirror.awaitProblem("partition 0: the source does not answer")
	})
}

func TestMirrorRefusesWhatWouldClashOrLeak(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		create := func(c mirrors.Command, want string) {
			t.Helper()
			c.Action = mirrors.Create
			if r, err := mirror.try(c); r.Done || !strings.Contains(fmt.Sprint(r.Obstacles, err), want) {
				t.Errorf("got %+v, %v, want %q", r, err, want)
			}
		}
		from := source.addrs()
		for _, s := range []*site{source, mirror} {
			s.at("").mustCreate(config.SchemasTopic, 1, "cleanup.policy", "compact")
		}
		create(mirrors.Command{Settings: &mirrors.Settings{From: from}}, "schemas of its own")
		create(mirrors.Command{Settings: &mirrors.Settings{From: from, NoSchemas: true, Topics: []string{"typo"}}}, "no such topic")
		create(mirrors.Command{Settings: &mirrors.Settings{From: mirror.addrs()}}, "the id of this cluster")
		own := &mirrors.Login{Settings: map[string]string{"security.protocol": "SSL", "ssl.truststore.location": "/data/meta.properties"}}
		create(mirrors.Command{Settings: &mirrors.Settings{From: from}, Login: own}, "was not sent with the login")
		if mirror.image().TopicByName("t") != nil {
			t.Fatal("a refused mirror has created a topic")
		}
		login := &mirrors.Login{Settings: map[string]string{"security.protocol": "PLAINTEXT", "sasl.password": "hunter2"}}
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: from, NoSchemas: true}, Login: login})
		create(mirrors.Command{Settings: &mirrors.Settings{From: from}}, "--replace")
		create(mirrors.Command{Settings: &mirrors.Settings{From: []string{"elsewhere:9092"}}, Replace: true}, "not sent to a new address")
		if stored := fmt.Sprint(mirror.image().Configs(metadata.ResourceMirror, "m")); strings.Contains(stored, "hunter2") {
			t.Errorf("the metadata has %s", stored)
		}
		mirror.awaitCurrent()
	}, "ottla.config.encryption.keys="+strings.Repeat("k", 32))
}

func TestMirrorNamesSelectionsWithoutEffect(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		mirror.follow(source.addrs()...)
		settings := &mirrors.Settings{From: source.addrs(), Exclude: []string{"t"}, Groups: []string{"typo"}}
		notices := fmt.Sprint(mirror.command(mirrors.Command{Action: mirrors.Create, Settings: settings, Replace: true}).Notices)
		if !strings.Contains(notices, "topic t: it is not selected, but stays mirrored") || !strings.Contains(notices, "group typo: no group") {
			t.Errorf("the notices are %s", notices)
		}
	})
}

func TestMirrorFollowsACLsAndTheirRevocation(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		reads := func(user string) *kadm.ACLBuilder {
			return kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow(user).AllowHosts("*")
		}
		must := func(_ any, err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		awaitUsers := func(want ...string) {
			t.Helper()
			mirror.await(fmt.Sprint(want), func() bool {
				var users []string
				for a := range mirror.image().ACLs() {
					users = append(users, a.Principal)
				}
				return slices.Equal(slices.Sorted(slices.Values(users)), want)
			})
		}
		there := kadm.NewClient(source.admin)
		must(there.CreateACLs(t.Context(), reads("User:1234").Clusters()))
		must(there.CreateACLs(t.Context(), reads("User:both")))
		must(kadm.NewClient(mirror.admin).CreateACLs(t.Context(), reads("User:both")))
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), ACLs: true, Principals: map[string]string{"User:1234": "User:ann"}}})
		awaitUsers("User:ann", "User:both")
		must(there.DeleteACLs(t.Context(), reads("User:both")))
		must(there.DeleteACLs(t.Context(), reads("User:1234")))
		awaitUsers("User:both")
	}, withACLs...)
}

func TestNewTopicIsMirroredTogetherWithItsDenial(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), ACLs: true}})
		mirror.awaitCurrent()
		denial := reading("User:eve", acl.Deny, "secret")
		source.changeACLs(commands.CreateACLs, denial)
		source.place("secret", source.ids...)
		mirror.await("the topic", func() bool { return mirror.image().TopicByName("secret") != nil })
		if !mirror.hasACL(denial) {
			t.Error("it has come before its ACL")
		}
	}, withACLs...)
}

func TestMirrorTellsAHiddenGroupFromADeletedOne(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		source.commit(1, 0)
		mirror.follow(source.addrs()...)
		noted := func() bool { return controller.MirrorNotes(mirror.image(), "m")["group/g"] != "" }
		mirror.await("the group in the notes", noted)
		everything := func(kind acl.ResourceType, name string) acl.Binding {
			return acl.Binding{Type: kind, Name: name, Pattern: acl.Literal, Principal: acl.Everyone, Host: acl.Wildcard, Operation: acl.Describe, Permission: acl.Deny}
		}
		hiding := []acl.Binding{everything(acl.Group, "g"), everything(acl.Cluster, acl.ClusterName)}
		mayAlter := everything(acl.Cluster, acl.ClusterName)
		mayAlter.Operation, mayAlter.Permission = acl.All, acl.Allow
		source.changeACLs(commands.CreateACLs, append(hiding, mayAlter)...)
		mirror.restartAll()
		mirror.awaitProblem("group g: its offsets are not copied")
		mirror.wantObstacle("group g: its offsets are not copied")
		source.changeACLs(commands.DeleteACLs, hiding...)
		if _, err := kadm.NewClient(source.admin).DeleteGroup(t.Context(), "g"); err != nil {
			t.Fatal(err)
		}
		mirror.await("the group to be forgotten", func() bool { return !noted() })
		mirror.awaitCurrent()
	}, withACLs[0], "allow.everyone.if.no.acl.found=true")
}

func TestPromotionNamesAGroupWhoseNextRecordIsGoneHere(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a", "b")
		source.commit(1, 0)
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Configs: map[string]string{"retention.bytes": "0"}}})
		mirror.wantObstacle("it is at offset 1 of t, partition 0, which begins at 2 here")
		source.commit(2, 0)
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
	}, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
}

func TestMirroredTopicHasTheReplicasOfItsSource(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		mirror.follow(source.addrs()...)
		if got := mirror.image().TopicByName("t").Partition(0).Replicas; len(got) != 3 {
			t.Errorf("the replicas are %v", got)
		}
	}, "default.replication.factor=1")
}

func TestMirrorKeepsToItsRate(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		for range 20 {
			source.write("t", strings.Repeat("x", 10_000))
		}
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Rate: 10_000}})
		elapse(10 * time.Second) // of the bubble
		if p := mirror.status().Topics[0].Partitions[0]; p.End < 8 || p.End > 12 || p.Lag() != 20-p.End || p.LagSeconds < 9 || p.Problem != "" {
			t.Errorf("the partition is %+v", p)
		}
		elapse(10 * time.Second)
		mirror.awaitCopy(source, "t")
	})
}

func TestMirroredDelayTopicDeliversOnlyOnRequest(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.at("").mustCreate("later", 1, config.DelayTarget, "t")
		source.settle()
		for _, ms := range []int{1000, 60_000} {
			if code, message := source.at("later").sendLater(fmt.Sprint(ms), header.DelayMs, ms); code != protocol.None {
				t.Fatal(message)
			}
		}
		mirror.follow(source.addrs()...)
		mirror.awaitValues("t", "1000")
		mirror.wantObstacle("still delivers its delayed records")
		mirror.await("an obstacle for the target alone", func() bool {
			r, _ := mirror.try(mirrors.Command{Action: mirrors.Promote, Topics: []string{"t"}, DryRun: true})
			return strings.Contains(fmt.Sprint(r.Obstacles), "the delayed records of later to it")
		})
		source.set("later", config.DelayPaused, "true")
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
		elapse(time.Minute)
		mirror.awaitValues("t", "1000")
		mirror.set("later", config.DelayPaused, "")
		mirror.awaitValues("t", "1000", "60000")
	})
}

func TestMirrorCommandsNeedAlterOnTheCluster(t *testing.T) {
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		answered := func(req kmsg.Request) (found bool) {
			switch resp := ask[kmsg.Response](g.as("User:alice", "PLAINTEXT"), 2, req).(type) {
			case *kmsg.DescribeLogDirsResponse:
				_, found = protocol.Tag(&resp.UnknownTags, protocol.MirrorTag)
			case *kmsg.AlterReplicaLogDirsResponse:
				_, found = protocol.Tag(&resp.UnknownTags, protocol.MirrorTag)
			}
			return found
		}
		status, command := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}, new(kmsg.AlterReplicaLogDirsRequest)
		status.UnknownTags.Set(protocol.MirrorTag, nil)
		command.UnknownTags.Set(protocol.MirrorTag, []byte(`{"action":"pause","name":"m"}`))
		for i, op := range []acl.Operation{acl.AlterConfigs, acl.Describe, acl.Alter} {
			g.admin.createACLs(forAlice(acl.Cluster, op))
			synctest.Wait()
			if sees, acts := answered(status), answered(command); sees != (i > 0) || acts != (i > 1) {
				t.Errorf("with %v: status %t, command %t", op, sees, acts)
			}
		}
	})
}

func TestTieredMirrorGoesOnAfterARestore(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		source := newSite(t, &site{cluster: r.cluster}, []int32{11})
		source.place("t", 11)
		mirror, want := &site{cluster: r.cluster, conns: r.conns}, []string{}
		tiered := map[string]string{"remote.storage.enable": "true", "internal.segment.bytes": "1100", "local.retention.bytes": "1"}
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Configs: tiered}})
		for i := range 10 {
			want = append(want, fmt.Sprintf("%400d", i))
			source.write("t", want[i])
		}
		x := source.producer()
		x.timeout = 10 * time.Minute
		x.initialize()
		source.commit(3, 0)
		mirror.awaitCommitted(3)
		x.ok(x.produce("t", "open"))
		mirror.await("the open transaction", func() bool { _, p := mirror.lead("t"); return p.HighWatermark() == 11 })
		r.awaitEvicted()
		name := r.awaitPoint()
		r.powerOff(1)
		restoration := r.plan(name, 1)
		restoration.net, restoration.outside = r.net, r.outside
		r = restoration.run()
		x.ok(x.end(true))
		source.commit(12, 0)
		mirror = &site{cluster: r.cluster, conns: r.conns}
		mirror.awaitValues("t", append(want, "open")...)
		mirror.awaitCommitted(12)
	})
}

// An eligible replica that is away may have records which its election would commit, beyond the cut.
func TestFailoverWaitsForEachReplicaThatCouldBeElected(t *testing.T) {
	withSites(t, 3, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		mirror.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Configs: map[string]string{"min.insync.replicas": "3"}}})
		mirror.awaitValues("t", "a")
		away := mirror.image().TopicByName("t").Partition(0).Replicas[2]
		mirror.kill(away)
		mirror.await("an eligible replica", func() bool { return len(mirror.image().TopicByName("t").Partition(0).ELR) == 1 })
		mirror.await("the command", func() bool {
			_, err := mirror.try(mirrors.Command{Action: mirrors.Failover})
			return err == nil
		})
		elapse(10 * time.Second)
		if got := mirror.config("t", config.MirrorState); got != string(config.FailingOver) {
			t.Errorf("the topic is in the state %q", got)
		}
		mirror.start(away)
		mirror.promote(mirrors.Command{Action: mirrors.Failover})
	})
}
