package broker

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
)

// tryDraft lets the first node complete the plan, which then travels as text.
func (n *restoration) tryDraft() (*restore.Report, error) {
	w := n.world(n.plan.First)
	report, err := restore.Node(n.Context(), restore.Options{
		Plan: n.plan, Draft: true, DryRun: true, Source: n.source, Target: n.bucket, Config: n.configOf(n.plan.First), FS: w.faults, Now: time.Now, Log: slog.New(w.log),
	})
	if err == nil {
		n.plan, err = restore.ParsePlan(report.Plan.String())
	}
	return report, err
}

func (n *restoration) draft() *restore.Report {
	n.Helper()
	report, err := n.tryDraft()
	n.world(1).must(err)
	return report
}

func (n *restoration) allowLoss() []restore.Loss {
	n.Helper()
	n.plan.AllowLoss = true
	return n.draft().Lost
}

// wantAllBut checks that t has all that was sent, except the lost offsets.
func (r *tierRig) wantAllBut(lost []restore.Loss) {
	r.Helper()
	var got, want []string
	for offset, value := range r.sent {
		if !slices.ContainsFunc(lost, func(l restore.Loss) bool { return l.First <= int64(offset) && int64(offset) <= l.Last }) {
			want = append(want, fmt.Sprint(offset, " ", strings.TrimSpace(value)))
		}
	}
	for _, rec := range r.consume(0) {
		got = append(got, fmt.Sprint(rec.Offset, " ", strings.TrimSpace(string(rec.Value))))
	}
	if !slices.Equal(got, want) {
		r.Fatalf("without %v: got %q, want %q", lost, got, want)
	}
}

func (r *tierRig) readPoint(name point.Name) *point.Point {
	r.Helper()
	p, err := point.Read(r.Context(), r.root(), r.points(), name)
	r.world(1).must(err)
	return p
}

func bytesOf(t testing.TB, log *storage.Log) (all []byte) {
	for b, err := range log.Batches(log.LocalStartOffset(), log.EndOffset()) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

func TestRestorePastEachLostObject(t *testing.T) {
	t.Parallel()
	for _, tiered := range []string{"true", "false"} {
		withBackup(t, 1, func(t *testing.T, r *tierRig) {
			r.create("remote.storage.enable", tiered)
			r.send(32)
			elapse(3 * time.Second)
			r.send(1)
			name, refs := r.awaitPoint(), r.refs()
			r.powerOff(1)
			p := r.readPoint(name)
			lost := map[string]restore.Loss{}
			for _, ref := range refs {
				lost[ref.Name.String()] = restore.Loss{Topic: "t", First: ref.Base, Last: ref.End - 1}
			}
			part := p.Partitions[p.KeysOf("t")[0]]
			for _, piece := range part.Pieces {
				lost[name.Series.PackKey(piece.Pack)] = restore.Loss{Topic: "t", First: max(piece.Base, part.Tail), Last: piece.End - 1}
			}
			if len(part.Pieces) < 2 || !slices.ContainsFunc(refs, func(ref extent.Ref) bool { return ref.Level > 0 }) {
				t.Fatalf("too few kinds of objects: %v", lost)
			}
			for i, object := range slices.Sorted(maps.Keys(lost)) {
				key := r.keys(object)[0]
				good, _ := r.mem.Bytes(key)
				r.mem.Remove(key)
				if i%2 == 0 {
					r.mem.Set(key, make([]byte, len(good)))
				}
				n := r.plan(name, 1, backupEachSecond...)
				got := n.allowLoss()
				if !slices.Equal(got, []restore.Loss{lost[object]}) {
					t.Fatalf("without %s: lost %v, want %v", key, got, lost[object])
				}
				n.run().send(7)
				n.restart(1)
				n.wantAllBut(got)
				n.awaitPoint()
				n.wantIntact()
				if damaged, _ := n.nodes[1].storage.Damaged(); damaged > 0 {
					t.Fatalf("without %s the log counts as damaged", key)
				}
				n.kill(1)
				clear(n.worlds)
				r.mem.Set(key, good)
			}
		})
	}
}

func TestReplicasAreEqualAlsoIfALostObjectComesBack(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		r.create(untiered...)
		r.send(20)
		elapse(3 * time.Second)
		name, key := r.awaitPoint(), r.keys(r.extents()[1].Name.String())[0]
		r.powerOff(r.running()...)
		good, _ := r.mem.Bytes(key)
		r.mem.Remove(key)
		n := r.plan(name, 3)
		_, err := n.tryDraft()
		wantErrorWith(t, err, "is missing")
		lost := n.allowLoss()
		for _, id := range []int32{9, 1, 2, 3} {
			n.world(id).must(n.restore(id))
			if id == 1 {
				r.mem.Set(key, good)
			}
		}
		n.start(9, 1, 2, 3)
		n.awaitISR(1, 2, 3)
		n.wantAllBut(lost)
		if first := bytesOf(t, n.logOn(1)); !bytes.Equal(first, bytesOf(t, n.logOn(2))) || !bytes.Equal(first, bytesOf(t, n.logOn(3))) {
			t.Error("the replicas differ")
		}
	})
}

// transacting gives one node the topics a and b, and a producer.
func (r *tierRig) transacting(configs ...string) *transactor {
	r.to(1).mustCreate("a", 1, configs...)
	r.to(1).mustCreate("b", 1)
	x := r.to(1).transactor()
	x.initialize()
	return x
}

// damage changes the piece of a topic's partition 0 that has an offset.
func (r *tierRig) damage(name point.Name, topic string, offset int64) {
	p := r.readPoint(name)
	for _, piece := range p.Partitions[p.KeysOf(topic)[0]].Pieces {
		if piece.Base <= offset && offset < piece.End {
			key := r.keys(name.Series.PackKey(piece.Pack))[0]
			data, _ := r.mem.Bytes(key)
			data = bytes.Clone(data)
			data[piece.Pos]++
			r.mem.Set(key, data)
		}
	}
}

func TestALostMarkerAbortsItsTransaction(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		x := r.transacting()
		x.work(1)
		r.awaitPoint()
		x.ok(x.end(false))
		x.wantDone("")
		r.awaitPoint()
		x.work(2)
		x.ok(x.end(true))
		x.wantDone("2")
		name := r.awaitPoint()
		r.damage(name, "a", 1)
		n := r.plan(name, 1)
		if lost := n.allowLoss(); !slices.Equal(lost, []restore.Loss{{Topic: "a", First: 1, Last: 1}}) {
			t.Fatalf("lost %v", lost)
		}
		n.run().to(1).transactor().wantDone("2")
	})
}

// setBack adds a point after now in which partition 0 of a topic is as in an earlier one.
func (r *tierRig) setBack(now, earlier point.Name, topic string) point.Name {
	old, next := r.readPoint(earlier), now
	next.Number++
	k := old.KeysOf(topic)[0]
	data := (&point.Change{Name: next, Partitions: map[extent.Key]point.Partition{k: old.Partitions[k]}, Stale: map[extent.Key]int64{k: earlier.Time}}).Encode()
	r.world(1).must(r.root().Put(r.Context(), next.Key(), bytes.NewReader(data), int64(len(data))))
	return next
}

func TestNoTransactionHangsAfterAStalePartition(t *testing.T) {
	t.Parallel()
	for topic, want := range map[string][]string{"a": {"9"}, txn.Topic: {"1", "2", "3", "9"}} {
		withBackup(t, 1, func(t *testing.T, r *tierRig) {
			x := r.transacting()
			if topic != txn.Topic {
				x.work(1)
			}
			earlier := r.awaitPoint()
			for i := range int64(3) {
				if topic == txn.Topic || i > 0 {
					x.work(i + 1)
				}
				x.ok(x.end(true))
			}
			if topic == txn.Topic {
				x.work(4)
			}
			now := r.awaitPoint()
			r.powerOff(1)
			n := r.plan(r.setBack(now, earlier, topic), 1)
			if report := n.draft(); len(report.Stale) != 1 || report.Stale[0].Topic != topic {
				t.Fatalf("%+v", report)
			}
			x = n.run().to(1).transactor()
			x.read("a", 0)
			x.initialize()
			x.work(9)
			x.ok(x.end(true))
			if got := x.read("a", 0); !slices.Equal(got, want) {
				t.Errorf("with a stale %s: %v, want %v", topic, got, want)
			}
		})
	}
}

// planScan prepares a restore without a point.
func (r *tierRig) planScan(brokers int32) *restoration {
	n := r.plan(point.Name{Time: time.Now().UnixMilli()}, brokers)
	n.plan.Scanned = "old"
	return n
}

func (r *tierRig) removeAll(part string) {
	for _, key := range r.keys(part) {
		r.mem.Remove(key)
	}
}

func TestRestoreWithoutPoints(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.create("max.message.bytes", "54321")
		r.send(20)
		r.restart(r.leader())
		r.send(20)
		r.awaitEvicted()
		extents, end, epoch := r.extents(), r.head().End, r.replicaOn(r.leader()).LeaderEpoch()
		r.powerOff(r.running()...)
		r.sent = r.sent[:end]
		n := r.planScan(3)
		if report := n.draft(); strings.Contains(fmt.Sprint(report.Warnings), "guessed") {
			t.Errorf("%q", report.Warnings)
		}
		n.run().awaitISR(1, 2, 3)
		n.send(10)
		n.wantAll(0)
		if got := n.logOn(1).Config().MaxMessageBytes; got != 54321 || n.replicaOn(n.leader()).LeaderEpoch() <= epoch {
			t.Errorf("max.message.bytes is %d, the leader epoch %d", got, n.replicaOn(n.leader()).LeaderEpoch())
		}

		late := r.planScan(1)
		late.draft()
		last := extents[len(extents)-1]
		r.mem.Set(r.keys(last.Name.String())[0], []byte("no extent"))
		wantErrorWith(t, late.restore(1), "have changed")
		_, err := r.planScan(1).tryDraft()
		wantErrorWith(t, err, last.Name.String()+" is damaged")
		r.removeAll(extents[2].Name.String())
		n = r.planScan(1)
		n.sent = n.sent[:last.Base]
		lost := n.allowLoss()
		if !slices.Equal(lost, []restore.Loss{{Topic: "t", First: extents[2].Base, Last: extents[2].End - 1}}) {
			t.Fatalf("lost %v", lost)
		}
		n.run().wantAllBut(lost)
	})
}

// awaitHead waits until partition 0 of a topic has uploaded an offset.
func (r *tierRig) awaitHead(topic string, offset int64) (h extent.Head) {
	r.await("an upload", func() bool {
		p, _ := r.nodes[1].replicas.Partition(topic, 0)
		h, _ = r.nodes[1].tier.Head(p)
		return h.End > offset
	})
	return h
}

// Each batch has a segment, so the marker of the last transaction stays on the disk.
func TestTransactionsOpenAtTheTieredEndAreEndedAsDecided(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool][]string{true: {"1"}, false: nil} {
		withTiering(t, 1, func(t *testing.T, r *tierRig) {
			x := r.transacting("remote.storage.enable", "true", "internal.segment.bytes", "100")
			x.work(1)
			x.ok(x.end(commit))
			head := r.awaitHead("a", 0)
			r.world(1).must(extent.WriteAside(t.Context(), r.root(), &head))
			r.to(1).mustCreate("other", 1, "ottla.restore.from", extent.Asides+extent.AsideName(&head))
			r.awaitRestored("other")
			if got := x.read("other", 0); head.End != 1 || !slices.Equal(got, want) {
				t.Errorf("set aside up to %d: %v, want %v", head.End, got, want)
			}
			r.powerOff(1)
			n := r.planScan(1)
			n.draft()
			restored := n.run().to(1).transactor()
			if got := restored.read("a", 0); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			restored.initialize()
			if restored.ID <= x.ID {
				t.Errorf("producer id %d after %d", restored.ID, x.ID)
			}
			restored.want(restored.produce("a", "2"), protocol.None)
		})
	}
}

func TestTopicsWithOneNameAreBothRestored(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.inject(objstore.OpDelete, objstore.Fault{Err: errSlowDown})
		r.create()
		r.send(7)
		r.awaitEvicted()
		r.to(1).delete("t")
		r.create()
		r.send(7)
		r.awaitEvicted()
		r.powerOff(1)
		if got := r.planScan(1).draft(); len(got.Tiered) != 2 || got.Tiered[0] != "t" {
			t.Errorf("with a description: %+v", got)
		}
		r.removeAll(point.Descriptions)
		n := r.planScan(1)
		got := n.draft()
		if said := fmt.Sprint(got.Warnings); len(got.Tiered) != 2 || got.Tiered[0] == "t" || !strings.Contains(said, "guessed") || !strings.Contains(said, `had the name "t"`) {
			t.Fatalf("without one: %+v", got)
		}
		n.run()
		if p, _ := n.nodes[1].replicas.Partition(got.Tiered[0], 0); p.Log().Config().RetentionMs != -1 || p.Log().EndOffset() != 6 {
			t.Errorf("retention %d, end %d", p.Log().Config().RetentionMs, p.Log().EndOffset())
		}
	})
}

func TestDescriptionFollowsTheTopicsAndIsPutBack(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		await := func(part string) string {
			t.Helper()
			r.await("one description with "+part, func() bool {
				keys := r.keys(point.Descriptions)
				data, _ := r.mem.Bytes(strings.Join(keys, " "))
				return bytes.Contains(data, []byte(part))
			})
			return r.keys(point.Descriptions)[0]
		}
		r.create()
		await(`"name":"t"`)
		r.configure("retention.ms", "987654321")
		key, puts := await("987654321"), r.faultOn(point.Descriptions, objstore.Fault{})
		r.to(1).mustCreate("untiered", 1)
		r.restart(1)
		elapse(2 * time.Minute)
		if puts.Load() > 0 {
			t.Error("the description was written again")
		}
		r.mem.Set(key, []byte("[]"))
		r.mem.Remove(await("987654321"))
		await("987654321")
	})
}
