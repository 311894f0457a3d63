package broker

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/health"
	"ottla/internal/objstore"
	"ottla/internal/testkit/race"
	"ottla/internal/tier/extent"
)

// wantWholeRestores restores the point that health calls whole.
func (r *tierRig) wantWholeRestores(start int64) {
	r.Helper()
	r.awaitWhole()
	name, _ := point.ParseName(r.described().Points.Whole)
	n := r.plan(name, 1).run()
	n.wantAll(start)
	n.kill(1)
}

func TestLostObjectsOfABackupAreUploadedAgain(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]func(*tierRig) []string{
		"an extent":        func(r *tierRig) []string { return []string{r.objectOf(r.extents()[3])} },
		"the last extent":  func(r *tierRig) []string { return []string{r.objectOf(slices.MaxFunc(r.extents(), byEnd))} },
		"a page":           func(r *tierRig) []string { return []string{r.objectOf(r.pages()[0])} },
		"the packs":        func(r *tierRig) []string { return r.keys("/packs/") },
		"the first point":  func(r *tierRig) []string { return r.keys("/000000-") },
		"the newest point": func(r *tierRig) []string { return r.keys(r.awaitPoint().String()) },
		"the bucket":       func(r *tierRig) []string { return r.keys("") },
	} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, 1, func(t *testing.T, r *tierRig) {
				r.create(untiered...)
				r.send(45)
				elapse(3 * time.Second)
				r.awaitWhole()
				r.lose(lost(r)...)
				elapse(5*time.Second + 2*time.Second)
				r.wantWholeRestores(0)
				if b := r.described(); b.StoredBytes() < 45*168 {
					t.Errorf("%d bytes in the bucket", b.StoredBytes())
				}
				if name != "the newest point" {
					r.awaitAdvice("some older restore points")
				}
				r.send(1)
				r.restart(1)
				r.awaitNoAdvice() // they have expired
			}, checkOften, "ottla.backup.retention.ms=30000")
		})
	}
}

func TestIdleClusterNoticesAnEmptyBucket(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(_ *testing.T, r *tierRig) {
		r.create(untiered...)
		r.send(9)
		elapse(time.Minute)
		r.lose(r.keys("")...)
		elapse(2*time.Minute + 5*time.Second)
		r.wantWholeRestores(0)
	}, dailySweep)
}

func TestBackupIsCheckedBeforeItsRecordsAreEvicted(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(_ *testing.T, r *tierRig) {
		r.create(untiered...)
		r.send(25)
		elapse(time.Minute)
		r.lose(r.objectOf(r.extents()[1]))
		r.configure("remote.storage.enable", "true")
		r.awaitEvicted()
		r.wantAll(0)
	})
}

func byEnd(a, b extent.Ref) int { return int(a.End - b.End) }

func (r *tierRig) pages() []extent.Ref {
	return slices.DeleteFunc(r.refs(), func(ref extent.Ref) bool { return ref.Level == 0 })
}

func TestCompactedTopicIsUploadedAgain(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(_ *testing.T, r *tierRig) {
		r.create(append(untiered, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01")...)
		r.put("early", "kept", time.Now().UnixMilli())
		r.send(30)
		elapse(10 * time.Second)
		r.lose(r.keys("/data/")...)
		elapse(7 * time.Second)
		r.awaitWhole()
		r.rebuild(1).wantState(map[string]string{"early": "kept", "k": r.sent[30]})
	}, checkOften)
}

func TestDamageIsFoundBySamplesOrNamedByTheOperator(t *testing.T) {
	t.Parallel()
	for _, set := range []string{checkOften, "ottla.bucket.check.interval.ms=3600000"} {
		withBackup(t, 1, func(t *testing.T, r *tierRig) {
			r.create(untiered...)
			r.send(25)
			elapse(3 * time.Second)
			r.awaitWhole()
			bad := r.extents()[1]
			key := r.objectOf(bad)
			r.flip(key)
			if set != checkOften {
				wantErrorWith(t, r.command(health.Repair, "typo"), "is not an object")
				r.world(1).must(r.command(health.Repair, key))
			}
			r.await("another extent", func() bool { return r.extents()[1].Name != bad.Name })
			r.wantWholeRestores(0)
		}, set)
	}
}

var trimAdvice = regexp.MustCompile(`'ottla topic trim t -p 0 --before (\d+) --execute'`)

func (r *tierRig) awaitTrimAdvice() int64 {
	r.Helper()
	offset, _ := strconv.ParseInt(trimAdvice.FindStringSubmatch(r.awaitAdvice("ottla topic trim"))[1], 10, 64)
	return offset
}

// No point is whole then, so none may expire.
func TestEvictedRecordsThatAreLostAreNamed(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"put back", "trim"} {
		withBackup(t, 1, func(t *testing.T, r *tierRig) {
			r.create()
			r.send(25)
			r.awaitEvicted()
			elapse(20 * time.Second)
			r.awaitWhole()
			bad, oldest := r.extents()[1], r.points()[0]
			putBack := r.lose(r.objectOf(bad))
			end := r.awaitTrimAdvice()
			for range 20 {
				r.send(1)
				elapse(time.Second)
			}
			r.restart(1)
			r.awaitAdvice("the newest restore point cannot be restored whole")
			if p := r.described().Points; p.WholeKnown || end != bad.End || r.points()[0] != oldest {
				t.Fatalf("%+v; advised to trim to %d; the oldest point was %v and is %v", p, end, oldest, r.points()[0])
			}
			if remedy == "trim" {
				r.deleteRecords(end)
			} else {
				putBack()
				r.world(1).must(r.command(health.Repair))
				end = 0
			}
			r.wantWholeRestores(end)
			r.wantAll(end)
			r.awaitNoAdvice()
		}, checkOften, shortBackup)
	}
}

// A point has the new log start at once, and the head only after the next retention.
func TestRestoreNeedsNoObjectBelowTheLogStart(t *testing.T) {
	t.Parallel()
	for _, intoPage := range []bool{false, true} {
		withBackup(t, 1, func(t *testing.T, r *tierRig) {
			r.create()
			r.send(80)
			r.awaitEvicted()
			r.set = append(r.set, "remote.log.manager.task.interval.ms=3600000")
			r.restart(1)
			r.awaitWhole()
			bad := r.extents()[1]
			start := bad.End
			if intoPage {
				start = r.pages()[0].Base + 1
			}
			r.deleteRecords(start)
			r.lose(r.objectOf(bad))
			name := r.awaitPoint()
			if r.head().Start >= bad.End {
				t.Fatalf("the head starts at %d already", r.head().Start)
			}
			n := r.plan(name, 1).run()
			n.send(10)
			n.awaitEvicted()
			n.wantAll(start)
		})
	}
}

func TestLossInACompactedTopicIsTrimmedAsAdvised(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.create("cleanup.policy", "compact", "min.compaction.lag.ms", "3600000")
		r.send(25)
		r.awaitEvicted()
		r.lose(r.objectOf(r.extents()[0]))
		r.awaitAdvice("needs cleanup.policy=compact,delete and retention.ms=-1")
		end := r.awaitTrimAdvice()
		r.configure("cleanup.policy", "compact,delete", "retention.ms", "-1")
		r.deleteRecords(end)
		r.awaitNoAdvice()
		r.wantAll(end)
	}, checkOften)
}

func TestLostPageOfEvictedRecordsIsReplacedByItsExtents(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.create()
		r.send(80)
		r.awaitEvicted()
		var keys []string
		for _, page := range r.pages() {
			keys = append(keys, r.objectOf(page))
		}
		r.lose(keys...)
		elapse(time.Minute)
		r.wantAll(0)
		r.awaitNoAdvice()
	}, checkOften)
}

// The head then names two parts of the page.
func TestPageThatIsPutBackAfterAPartOfItWasReplaced(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.create()
		r.send(80)
		r.awaitEvicted()
		page := r.pages()[0]
		inner := extent.Between(r.extents(), page.Base, page.End)
		putBack := r.lose(r.objectOf(page), r.objectOf(inner[0]), r.objectOf(inner[len(inner)-1]))
		r.awaitTrimAdvice()
		putBack()
		r.wantAll(0)
	}, checkOften, "ottla.bucket.page.refs=4")
}

// The new bucket gets the local part at once, also that of an object which is partly evicted.
func TestNewBucketOfATieredTopic(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create("local.retention.bytes", "5000")
		r.send(80)
		elapse(10 * time.Second)
		local := r.logOn(1).LocalStartOffset()
		putBack := r.lose(r.keys("")...)
		if end := r.awaitTrimAdvice(); end != local || local == 0 {
			t.Fatalf("lost up to %d, and evicted up to %d", end, local)
		}
		r.configure("local.retention.bytes", "1")
		r.awaitEvicted()
		if got := r.consume(local); len(got) != 80-int(local) {
			t.Errorf("%d records from %d on", len(got), local)
		}
		putBack()
		r.world(1).must(r.command(health.Repair))
		r.awaitNoAdvice()
		r.wantAll(0)
	}, checkOften, "ottla.bucket.extent.bytes=1500")
}

func TestFollowerUploadsWhatTheLeaderHasNot(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(evictAll[:4]...)
		r.send(25)
		r.await("the uploads", func() bool { return r.head().End == 24 })
		r.world(1).must(r.logOn(1).Evict(18, func() bool { return true }))
		bad := r.extents()[1]
		r.lose(r.objectOf(bad))
		r.await("another extent", func() bool { return r.extents()[1].Name != bad.Name })
		r.wantAll(0)
		if r.leader() != 1 {
			t.Error("the leader has changed")
		}
	}, checkOften)
}

func TestBrokerWithAnotherBucketUploadsNothing(t *testing.T) {
	t.Parallel()
	for odd := int32(1); odd <= 3; odd++ {
		withBackup(t, 3, func(t *testing.T, r *tierRig) {
			r.awaitWhole()
			r.place("t", odd)
			other := objstore.NewMem()
			r.world(odd).bucket = other
			r.restart(odd)
			r.send(20)
			r.awaitAdvice(fmt.Sprintf("broker %d has a problem with the bucket: finding the cluster's bucket fails", odd))
			r.awaitAdvice("overdue")
			if objects := other.Objects(""); len(objects) > 0 {
				t.Errorf("the other bucket has %v", objects)
			}
			r.world(odd).bucket = r.bucket
			r.restart(odd)
			r.wantWholeRestores(0)
			r.awaitNoAdvice()
		})
	}
}

// A second stands for 100 s with the default settings. The cluster keeps its points for all the
// time in which it has taken a record for each point, and has made an extent every ten points.
// docs/development/bucket-requests.md has the counts of OTTLA_BENCH=check.
func TestRequestsOfChecks(t *testing.T) {
	t.Parallel()
	const hour, page = 36 * time.Second, 1000
	hours, measured := []int64{2, 6}, int64(1)
	if os.Getenv("OTTLA_BENCH") == "check" {
		hours, measured = []int64{24, 240}, 4
	} else {
		race.Skip(t)
	}
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create(append(untiered, "internal.segment.bytes", "1700")...)
		began, gets := time.Now(), []int64{}
		write := func(untilHour int64) {
			for time.Since(began) < time.Duration(untilHour)*hour {
				r.send(1)
				elapse(100 * time.Millisecond)
			}
		}
		for _, history := range hours {
			write(history)
			var get, list atomic.Int64
			r.bucket.SetHook(func(_ context.Context, call objstore.Call) objstore.Fault {
				if call.Op == objstore.OpGet && !strings.Contains(call.Key, "/marker/") {
					get.Add(1)
				} else if call.Op == objstore.OpList && !strings.Contains(call.Key, "/owners/") {
					list.Add(int64(1 + len(r.mem.Objects(call.Key))/page))
				}
				return objstore.Fault{}
			})
			write(history + measured)
			r.bucket.SetHook(nil)
			gets = append(gets, get.Load())
			t.Logf("%d hours, %d points, %d extents: %d GETs and %d LISTs a day",
				history, len(r.points()), len(r.extents()), get.Load()*24/measured, list.Load()*24/measured)
		}
		if gets[0] == 0 || gets[1] > gets[0]*3/2 || len(r.described().Warnings) > 0 {
			t.Errorf("GETs: %v; %v", gets, r.described().Warnings)
		}
	}, dailySweep, "ottla.bucket.page.refs=256", "ottla.bucket.extent.bytes=100000", "ottla.backup.interval.ms=100", "ottla.bucket.check.interval.ms=36000",
		"ottla.backup.retention.ms=100000000")
}
