package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/tier/extent"
)

// The tests of this file reach a warning about the bucket, do what it says, and see it end.

// copyFolder puts the objects of node 1's folder where the rig restores from.
func (r *tierRig) copyFolder(root string) {
	synctest.Wait()
	for name, content := range r.world(1).files() {
		if key, inside := strings.CutPrefix(name, root+"/"); inside && content != "dir" && key[0] != '.' {
			r.mem.Set(key, []byte(content))
		}
	}
}

func TestFolderOfTheBucketIsMountedOrBegunAnew(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"mount", "begin", "begin after a restart"} {
		synctest.Test(t, func(t *testing.T) {
			r := newTierRig(t, objstore.NewMem(), 1, backupEachSecond...)
			w := r.world(1)
			w.bucket = nil
			r.start(1)
			r.create(untiered...)
			r.send(25)
			elapse(3 * time.Second)
			r.awaitWhole()
			w.must(w.mem.Rename("/bucket", "/unmounted"))
			if strings.HasSuffix(remedy, "restart") {
				r.stop(1)
				r.start(1)
			}
			r.send(1)
			r.awaitAdvice("Mount its file system, or correct the URL or ottla.bucket.url. To start a new, empty bucket there, create the folder /bucket/.uploads")
			if remedy == "mount" {
				w.must(w.mem.Rename("/unmounted", "/bucket"))
			} else {
				w.must(w.mem.MkdirAll("/bucket/.uploads", 0o755))
				r.awaitLog(1, "the bucket counts as new") // until then a point may continue the lost series
			}
			r.awaitWhole()
			r.copyFolder("/bucket")
			name, _ := point.ParseName(r.described().Points.Whole)
			r.plan(name, 1).run().wantAll(0)
			r.send(1)
			r.stop(1) // it ends the series, whose first points may be broken and must expire
			r.set = append(r.set, checkOften, "ottla.backup.retention.ms=30000")
			r.start(1)
			r.awaitWhole()
			r.awaitNoAdvice()
		})
	}
}

func TestBucketCheckNamesWhatStopsTheClustersCheck(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.awaitWhole()
		r.bucket.SetHook(func(_ context.Context, call objstore.Call) (f objstore.Fault) {
			if call.Op == objstore.OpList {
				f.Err = errSlowDown
			}
			return f
		})
		r.awaitAdvice("cannot be checked")
		steps, _ := (&objstore.Bucket{Store: r.bucket}).Check(t.Context(), "check")
		for _, step := range steps {
			if (step.Err != nil) != (step.Op == objstore.OpList) {
				t.Errorf("%s: %v", step.Op, step.Err)
			}
		}
		r.bucket.SetHook(nil)
		r.awaitNoAdvice()
		r.awaitWhole()
	}, checkOften)
}

func TestVerifyNamesTheFaultsOfOlderPoints(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		r.send(3)
		r.awaitWhole()
		r.lose(r.keys("/packs/")...)
		r.awaitAdvice("'ottla bucket verify' to see their faults")
		if v := r.verify(); !strings.Contains(fmt.Sprint(v.Problems), "packs/") || v.Restorable == 0 || v.Restorable == v.Points {
			t.Errorf("verified: %+v", v)
		}
	}, checkOften)
}

func TestPointThatHealthNamesAfterALossRestores(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.evictTwelve()
		r.awaitWhole()
		r.send(18)
		r.awaitEvicted()
		r.awaitWhole()
		r.lose(r.objectOf(slices.MaxFunc(r.extents(), byEnd)))
		at, err := time.Parse(time.RFC3339, regexp.MustCompile(`--at (\S+Z)`).FindStringSubmatch(r.awaitAdvice("whole point, use --at"))[1])
		r.world(1).must(err)
		names := slices.DeleteFunc(r.points(), func(name point.Name) bool { return name.UTC().After(at) })
		n := r.plan(names[len(names)-1], 1).run()
		n.sent = n.sent[:max(13, n.logOn(n.leader()).EndOffset())]
		n.wantAll(0)
	}, checkOften)
}

func TestLateUploadsCatchUpWithAHigherQuota(t *testing.T) {
	t.Parallel()
	const quota = "remote.log.manager.copy.max.bytes.per.second"
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.alter(kmsg.ConfigResourceTypeBroker, "", quota, "1")
		r.create()
		r.send(40)
		elapse(15 * time.Minute)
		clear(r.conns) // the broker has closed them as idle
		r.awaitAdvice("see " + quota)
		r.alter(kmsg.ConfigResourceTypeBroker, "", quota, "1000000")
		r.awaitNoAdvice()
		r.awaitEvicted()
		r.wantAll(0)
	}, dailySweep)
}

func TestOverduePointsFollowALongerHold(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(_ *testing.T, r *tierRig) {
		x := r.transactorOn(2)
		// The log of the transactions changes many times while a broker answers.
		awaitUnderLoad := func(what string, holds func(*health.NodeStatus) bool) {
			r.net.SetLatency(func(from, to string) time.Duration {
				if from == "outside" || to == "outside" {
					return 0
				}
				return 50 * time.Millisecond
			})
			r.await(what, func() bool { x.initialize(); return holds(r.described()) })
		}
		awaitUnderLoad("the advice", func(b *health.NodeStatus) bool {
			return strings.Contains(fmt.Sprint(b.Warnings), "raise ottla.backup.hold.ms")
		})
		r.set = append(r.set, "ottla.backup.hold.ms=1000")
		for id := int32(1); id <= 3; id++ {
			r.stop(id)
			r.start(id)
		}
		x.initialize()
		since := time.Now()
		awaitUnderLoad("a point", func(b *health.NodeStatus) bool {
			return b.Backup.Known && b.Backup.AgeSeconds < time.Since(since).Seconds() && len(b.Warnings) == 0
		})
	}, "ottla.backup.hold.ms=1")
}

func TestMissingURLIsSet(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		own := r.own[3]
		r.own[3] = append(slices.Clone(own), "ottla.bucket.url=")
		r.restart(3)
		r.awaitAdvice("ottla.bucket.url is missing on broker 3. Set it on all brokers")
		r.own[3] = own
		r.restart(3)
		r.awaitNoAdvice()
		r.place("t", 3)
		r.configure(evictAll...)
		r.send(13)
		r.awaitEvicted()
	})
}

func TestURLIsRemovedAfterTieringIsOff(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.evictTwelve()
		r.stop(1)
		withBucket := r.set
		r.dropBucket()
		r.wantRefused(1, "or has remote.storage.enable=false")
		r.set = withBucket
		r.start(1)
		r.configure("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		r.await("the new start", func() bool { return !r.logOn(1).HasEvicted() })
		r.stop(1)
		r.dropBucket()
		r.start(1)
		r.wantAll(12)
	})
}

func TestPausedRetentionIsResumed(t *testing.T) {
	t.Parallel()
	pause := func(r *tierRig, advice string) {
		r.create("retention.ms", "1000")
		r.send(7)
		elapse(10 * time.Second)
		r.awaitAdvice(advice)
		r.wantAll(0)
	}
	awaitResumed := func(r *tierRig) {
		r.awaitNoAdvice()
		r.awaitNoWarnings()
		r.await("the expiry", func() bool { return r.logOn(1).StartOffset() == int64(len(r.sent)) })
	}
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.alter(kmsg.ConfigResourceTypeBroker, "", config.RetentionPaused, "true")
		pause(r, "'ottla config broker --delete ottla.retention.paused'")
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.RetentionPaused, Op: kmsg.IncrementalAlterConfigOpDelete}},
		}}}
		wantCode(t, "the deletion", ask[*kmsg.IncrementalAlterConfigsResponse](r.to(1), 1, req).Resources[0].ErrorCode, protocol.None)
		awaitResumed(r)
	})
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		pause(r, "'ottla config broker --set ottla.retention.paused=false', and remove the key")
		r.alter(kmsg.ConfigResourceTypeBroker, "", config.RetentionPaused, "false")
		awaitResumed(r)
		r.set = slices.DeleteFunc(r.set, func(s string) bool { return strings.HasPrefix(s, config.RetentionPaused) })
		r.restart(1)
		r.send(7)
		awaitResumed(r)
	}, config.RetentionPaused+"=true")
}

// The setting is dropped, which also pauses the expiry of points.
func TestEndedBackupIsContinuedOrDeleted(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"continue", "delete"} {
		withBackup(t, 1, func(_ *testing.T, r *tierRig) {
			r.create(untiered...)
			r.send(13)
			r.awaitWhole()
			r.set = slices.DeleteFunc(r.set, func(s string) bool { return strings.HasPrefix(s, config.BackupEnable) })
			r.restart(1)
			r.awaitAdvice("Set ottla.backup.enable=true to continue it, or delete it with")
			r.send(13)
			if remedy == "continue" {
				r.set = append(r.set, backupEachSecond...)
				r.restart(1)
				r.wantWholeRestores(0)
			} else {
				elapse(5 * time.Second) // a new leader of the catalog deletes nothing at first
				r.world(1).must(r.command(health.DeletePoints))
				r.await("an empty bucket", func() bool { return len(r.keys("/data/"))+len(r.keys("/packs/"))+len(r.points()) == 0 })
			}
			r.awaitNoAdvice()
		})
	}
}

func TestStuckRestoreGoesOnWithMorePartitions(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 2)
		r.send(3)
		r.to(1).mustProduce("t", 1, "second")
		r.bringBack(r.awaitPoint(), "t")
		r.awaitAdvice("has more partitions than t: add them")
		req := &kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}
		wantCode(t, "adding", ask[*kmsg.CreatePartitionsResponse](r.to(1), 3, req).Topics[0].ErrorCode, protocol.None)
		r.awaitRestored("t")
		r.awaitNoAdvice()
		r.wantAll(0)
		if got, code := r.to(1).fetch("t", 1); !slices.Equal(got, []string{"second"}) {
			t.Errorf("the added partition has %q, %v", got, code)
		}
	})
}

func TestBucketCommandsNeedAlterOnTheCluster(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		alice := g.as("User:alice", "PLAINTEXT")
		wantTaken := func(want bool) {
			for _, action := range []string{health.Repair, health.Adopt, health.DeletePoints, health.DeleteSetAside} {
				text, err := json.Marshal(health.BucketCommand{Action: action})
				g.must(err)
				req := kmsg.NewPtrAlterReplicaLogDirsRequest()
				req.UnknownTags.Set(protocol.BucketTag, text)
				resp := ask[*kmsg.AlterReplicaLogDirsResponse](alice, 2, req)
				if answer, taken := protocol.Tag(&resp.UnknownTags, protocol.BucketTag); taken != want {
					t.Errorf("%s is taken: %t, %s", action, taken, answer)
				}
			}
		}
		for _, op := range []acl.Operation{acl.Create, acl.Describe, acl.AlterConfigs} {
			g.admin.createACLs(forAlice(acl.Cluster, op))
		}
		wantTaken(false)
		g.admin.createACLs(forAlice(acl.Cluster, acl.Alter))
		wantTaken(true)
	}, "ottla.bucket.url=file:///bucket", "ottla.backup.enable=true")
}

// A listing shows an archived object like any other, and most samples miss it.
func TestArchivedObjectIsNamedUntilItIsRestored(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(80)
		r.awaitEvicted()
		r.awaitWhole()
		archived, sampled := r.objectOf(r.extents()[0]), new(atomic.Bool)
		r.bucket.SetHook(func(_ context.Context, call objstore.Call) (f objstore.Fault) {
			if call.Op == objstore.OpGet && call.Key == archived {
				sampled.Store(true)
				f.Err = errors.New("moved to an archive: restore it")
			}
			return f
		})
		for checks := 0; !sampled.Load() && checks < 1000; checks++ {
			elapse(5 * time.Second)
		}
		r.awaitAdvice("moved to an archive: restore it")
		r.restart(1)
		elapse(time.Minute)
		if r.described().Points.WholeKnown {
			t.Error("a point counts as whole")
		}
		r.bucket.SetHook(nil)
		r.awaitNoAdvice()
		r.wantWholeRestores(0)
	}, checkOften)
}

// A later release cannot run here. So the test turns its list into one that this release reads.
func TestPointsOfALaterReleaseStayUntilTheyCanBeRead(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(13)
		elapse(time.Minute) // the cluster becomes idle
		catalog, before := r.nodes[1].tier.Leading(), slices.Concat(r.keys("/points/"), r.keys("/data/"))
		list, err := catalog.Value(t.Context(), "backup")
		r.world(1).must(err)
		r.world(1).must(catalog.SetValue(t.Context(), "backup", slices.Concat([]byte{0, 99}, list[2:])))
		r.restart(1)
		r.awaitAdvice("use a newer Ottla")
		elapse(time.Minute)
		if after := slices.Concat(r.keys("/points/"), r.keys("/data/")); !slices.Equal(after, before) {
			t.Errorf("the bucket had %v, and has %v", before, after)
		}
		r.world(1).must(r.nodes[1].tier.Leading().SetValue(t.Context(), "backup", list))
		r.awaitNoAdvice()
		r.wantWholeRestores(0)
	}, shortBackup)
}

func TestHistoriesThatHealthOnlyCountsAreInTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(7)
		r.awaitEvicted()
		elapse(3 * time.Second) // the bucket gets an owner's name
		h := r.head()
		h.Refs = slices.Clone(h.Refs)
		for range 101 {
			h.Refs[len(h.Refs)-1].Name.Random++
			r.world(1).must(extent.WriteAside(t.Context(), r.root(), &h))
		}
		r.loseFolders(metadata.TierTopic) // the new catalog takes them
		r.awaitAdvice("further copies of lost records that are set aside in the bucket: 1. 'ottla bucket points' lists them")
		r.awaitCheck() // the catalog may be rebuilt before each broker has found its new marker
		named := r.described().Points.SetAside
		for _, key := range r.keys(extent.Asides) {
			if _, name, _ := strings.Cut(key, extent.Asides); !slices.Contains(named, name) {
				r.world(1).must(r.command(health.DeleteSetAside, name))
			}
		}
		r.awaitDescribed("only the named ones", func(b *health.NodeStatus) bool { return len(b.Warnings) == len(named) })
	})
}
