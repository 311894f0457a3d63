package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/vfs"
)

// replaceDisks gives brokers empty disks, and follows health's advice for some topics.
func (r *tierRig) replaceDisks(ids []int32, topics ...string) {
	r.Helper()
	r.kill(ids...)
	for _, id := range ids {
		r.setDisk(id, vfs.NewMem())
	}
	r.start(ids...)
	elapse(5 * time.Second)
	for _, topic := range topics {
		r.to(ids[0]).electUnclean(topic)
	}
	r.settle()
}

// wantObjects checks that no extent is deleted for a while.
func (r *tierRig) wantObjects(before []extent.Ref) {
	r.Helper()
	elapse(time.Minute)
	for _, ref := range before {
		if len(r.keys(ref.Name.String())) == 0 {
			r.Fatalf("the offsets %d to %d were deleted", ref.Base, ref.End)
		}
	}
}

func TestEmptyOrStaleLeaderContinuesBehindTheBucket(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*tierRig){
		"empty": func(r *tierRig) { r.replaceDisks([]int32{1, 2}, "t") },
		"stale": func(r *tierRig) {
			r.kill(1)
			r.start(2)
			elapse(15 * time.Second)
			r.to(2).electUnclean("t")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 3, func(t *testing.T, r *tierRig) {
				r.place("t", 1, 2)
				r.configure(evictAll...)
				r.send(8)
				if name == "stale" {
					r.stop(2)
				}
				r.send(19)
				r.awaitEvicted()
				before := r.extents()
				fail(r)
				r.sent = r.sent[:24]
				r.send(20) // at once, and at the offset 24
				r.wantAll(0)
				r.wantObjects(before)
				if r.nodes[1] == nil {
					r.start(1)
				}
				r.awaitISR(1, 2)
				r.stop(r.leader())
				r.wantAll(0)
				r.awaitNoAdvice()
			})
		})
	}
}

// The markers were not uploaded yet.
func TestEmptyLeaderEndsTheTransactionsThatAreOpenInTheBucket(t *testing.T) {
	t.Parallel()
	for _, commit := range []bool{true, false} {
		withTiering(t, 3, func(t *testing.T, r *tierRig) {
			r.place("t", 1)
			r.configure(evictAll...)
			x := r.transactor()
			x.initialize()
			for range 8 {
				x.ok(x.produce("t", strings.Repeat("v", 97)))
			}
			x.ok(x.end(commit))
			r.await("an upload", func() bool { return r.head().End > 0 })
			elapse(5 * time.Second)
			end := r.head().End
			r.replaceDisks([]int32{1}, "t")
			r.leader()
			got, want := len(r.consume(0)), map[bool]int{true: int(end)}[commit]
			if p := r.replicaOn(1); got != want || end >= 8 || p.LastStableOffset() != end+1 {
				t.Errorf("%d records of %d, stable up to %d, uploaded up to %d", got, want, p.LastStableOffset(), end)
			}
		})
	}
}

func TestOtherHistoryIsSetAsideUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	for _, tiered := range []string{"true", "false"} {
		withBackup(t, 3, func(t *testing.T, r *tierRig) {
			r.place("t", 1)
			r.configure(append(slices.Clone(evictAll[2:]), "remote.storage.enable", tiered)...)
			r.send(25)
			r.await("the uploads", func() bool { return r.head().End == 24 })
			before, old := r.extents(), r.sent[:24]
			r.inject(objstore.OpGet, objstore.Fault{Err: errSlowDown}) // so the leader gives up waiting
			r.replaceDisks([]int32{1}, "t")
			r.sent = nil
			r.send(13)
			r.bucket.SetHook(nil)
			r.wantObjects(before)
			if _, values := r.awaitAside(); !slices.Equal(values, old) {
				t.Errorf("%d records are set aside", len(values))
			}
			r.wantAll(0)
			wantErrorWith(t, r.command(health.DeleteSetAside, "typo"), "no history")
			r.deleteAside()
			r.awaitSwept()
			r.wantWholeRestores(0)
		}, shortBackup)
	}
}

// The newest records are only in packs. Broker 1 may lead the catalog, which is lost later.
func TestPointWithLostRecordsIsSetAsideUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.configure(evictAll[2:4]...)
		r.send(15)
		elapse(3 * time.Second)
		r.awaitPoint()
		old := r.sent
		r.replaceDisks([]int32{1}, "t")
		r.sent = nil
		wantKept := func() point.Name {
			for range 30 {
				r.send(1)
				elapse(time.Second)
			}
			advice := r.awaitAdvice("so that point is set aside and does not expire (t)")
			name, _ := point.ParseName(r.described().Points.SetAside[0])
			if !strings.Contains(advice, "--topic t --at "+name.UTC().Format("2006-01-02T15:04:05.000Z")) || !slices.Contains(r.points(), name) {
				t.Fatalf("%s; the points are %v", advice, r.points())
			}
			n := r.plan(name, 1)
			n.sent = old
			n.run().wantAll(0)
			n.kill(1)
			return name
		}
		wantKept()
		r.loseFolders(metadata.TierTopic)
		name := wantKept()
		putBack := r.lose(r.keys("/packs/" + name.Series.String())...)
		r.awaitAdvice("the bucket has lost some of its objects")
		putBack()
		r.deleteAside()
		r.await("its end", func() bool { return len(r.keys(name.Series.String())) == 0 })
		r.awaitSwept()
	}, shortBackup, checkOften)
}

func TestLostCatalogIsRebuilt(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string][]string{"alone": {metadata.TierTopic}, "with the topic": {metadata.TierTopic, "t"}} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, 3, func(t *testing.T, r *tierRig) {
				r.place("t", 1, 2, 3)
				r.configure(evictAll...)
				r.send(40)
				r.restart(1)
				r.send(40)
				r.awaitEvicted()
				r.deleteRecords(9)
				first, before := r.awaitPoint(), r.extents()
				r.await("the new start", func() bool { return r.head().Start == 9 })
				end := r.head().End
				r.loseFolders(lost...)
				start := int64(9)
				if len(lost) > 1 {
					r.sent = r.sent[:end]
					start = r.offsetAt(-2).Offset // the trim was only on the disks
				}
				r.send(20)
				r.wantAll(start)
				if start > 9 {
					t.Errorf("the log starts at %d", start)
				}
				r.wantObjects(before[3:])
				r.wantWholeRestores(start)
				r.wantIntact()
				if len(lost) > 1 {
					r.deleteAside() // the point with the records that were not uploaded
				}
				r.awaitNoAdvice()
				if !slices.Contains(r.points(), first) {
					t.Error("an earlier point is gone")
				}
			})
		})
	}
}

func TestObjectThatIsPutBackAfterARebuildIsFound(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.place("t", 1, 2, 3)
		r.configure(evictAll...)
		r.send(25)
		r.awaitEvicted()
		putBack := r.lose(r.objectOf(r.extents()[1]))
		r.loseFolders(metadata.TierTopic)
		r.awaitTrimAdvice()
		putBack()
		elapse(time.Minute) // some sweeps
		r.world(1).must(r.command(health.Repair))
		r.awaitNoAdvice()
		r.wantAll(0)
	})
}

// loseFolders removes partition 0 of topics from all brokers, and follows health's advice.
func (r *tierRig) loseFolders(topics ...string) {
	r.Helper()
	for id := int32(1); id <= 3; id++ {
		if r.nodes[id] != nil {
			r.stop(id)
		}
		for _, topic := range topics {
			r.world(id).must(r.world(id).mem.RemoveAll("/data/" + topic + "-0"))
		}
	}
	r.start(1, 2, 3)
	elapse(5 * time.Second)
	for _, topic := range topics {
		if r.image().TopicByName(topic).Partition(0).Leader == metadata.NoLeader {
			r.to(1).electUnclean(topic)
		}
	}
	r.settle()
}

// The replica that is elected lacks the commits of records that the leader of t has evicted.
func TestStaleCatalogLosesNoEvictedRecord(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.place("t", 3)
		r.configure(evictAll...)
		r.send(13)
		r.awaitEvicted()
		r.stop(2)
		r.send(30)
		r.awaitEvicted()
		elapse(5 * time.Second) // the bucket gets a new owner's name
		for _, id := range []int32{1, 3} {
			r.stop(id)
			r.world(id).must(r.world(id).mem.RemoveAll("/data/" + metadata.TierTopic + "-0"))
		}
		r.start(2)
		elapse(15 * time.Second)
		r.to(2).electUnclean(metadata.TierTopic)
		r.start(1, 3)
		r.wantAll(0)
		r.awaitAdvice("'ottla bucket adopt --execute'")
		r.world(1).must(r.command(health.Adopt))
		r.awaitNoAdvice()
		r.send(13)
		r.awaitSwept()
		r.wantAll(0)
	})
}

// The image was taken in the middle of a series, and no head has changed since.
func TestOldDiskImageHidesNoNewerPoint(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		r.send(2)
		elapse(3 * time.Second)
		wantErrorWith(t, r.command(health.Adopt), "nothing to adopt")
		image := r.world(1).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
		r.send(2)
		newest := r.awaitPoint()
		r.kill(1)
		r.setDisk(1, image)
		for range 2 {
			r.start(1)
			r.awaitAdvice("stop this cluster and use 'ottla restore'")
			elapse(time.Minute)
			r.kill(1)
		}
		if names := r.points(); names[len(names)-1] != newest {
			t.Fatalf("the newest point is %v", names[len(names)-1])
		}
		r.plan(newest, 1).run().wantAll(0)

		r.start(1)
		r.sent = r.sent[:2]
		r.awaitAdvice("'ottla bucket adopt --execute'")
		r.world(1).must(r.command(health.Adopt))
		r.wantWholeRestores(0)
		r.deleteAside()
		if !slices.Contains(r.points(), newest) {
			t.Error("the other's point is gone")
		}
	})
}

func TestAdoptionSetsTheNewerTieredRecordsAside(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(13)
		r.awaitEvicted()
		image := r.world(1).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
		r.restart(1)
		r.send(30)
		r.awaitEvicted()
		elapse(3 * time.Second)
		before, newer := r.extents(), r.sent[:r.head().End]
		r.kill(1)
		r.setDisk(1, image)
		r.start(1)
		r.awaitAdvice("'ottla bucket adopt --execute'")
		r.world(1).must(r.command(health.Adopt))
		r.sent = slices.Clone(r.sent[:13])
		r.send(13)
		r.wantObjects(before)
		if _, values := r.awaitAside(); !slices.Equal(values, newer) {
			t.Errorf("%d records are set aside, want %d", len(values), len(newer))
		}
		r.wantAll(0)
	})
}

func TestOfflinePartitionDoesNotStopTheBackup(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.place("scratch", 2)
		r.to(2).mustProduce("scratch", 0, "saved")
		current := r.awaitPoint()
		r.stop(2)
		for range 30 { // through several series
			r.send(1)
			elapse(time.Second)
		}
		r.restart(1)
		r.send(1)
		elapse(10 * time.Second)
		warnings, names := r.awaitAdvice("only an earlier state of 1 of the partitions (scratch)"), r.points()
		p, err := point.Read(t.Context(), r.root(), names, names[len(names)-1])
		r.world(1).must(err)
		if stale := fmt.Sprint(p.Change.Stale); len(p.Change.Stale) != 1 || !strings.Contains(stale, fmt.Sprint(current.Time)) || slices.Contains(names, current) {
			t.Errorf("the point has the stale partitions %s; %s", stale, warnings)
		}
		n := r.plan(p.Name, 1).run()
		n.wantAll(0)
		if got, _ := n.to(1).fetch("scratch", 0); !slices.Equal(got, []string{"saved"}) {
			t.Errorf("the offline partition has %q", got)
		}
		r.start(2)
		r.awaitNoAdvice()
		r.wantWholeRestores(0)
		r.wantIntact()
	}, shortBackup)
}

// The clock stays wrong for longer than any doubt of it lasts.
func TestPointsExpireOnlyByTheTimeThatTheClusterHasRun(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		r.send(1)
		first := r.awaitPoint()
		r.restart(1)
		r.awaitPoint()
		r.stop(1)
		elapse(10 * time.Minute) // as a clock that is so far ahead
		r.start(1)
		elapse(40 * time.Second)
		if !slices.Contains(r.points(), first) {
			t.Error("the point has expired early")
		}
		r.await("its expiry", func() bool { return !slices.Contains(r.points(), first) })
	}, "ottla.backup.retention.ms=60000")
}
