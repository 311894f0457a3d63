package broker

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// A scan of the bucket also finds what failed uploads have left.

// Parallel uploads leave such a gap if only the first of them fails.
func TestGapOfARebuiltHeadIsNotEvictedBeforeItsRepair(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2, 3)
		r.configure(evictAll[:4]...)
		r.send(37)
		r.await("the uploads", func() bool { return r.head().End == 36 })
		gap := r.extents()[3]
		r.lose(r.objectOf(gap))
		r.bucket.SetHook(func(_ context.Context, call objstore.Call) objstore.Fault {
			if call.Op == objstore.OpList && strings.HasSuffix(call.Key, "/packs/") { // only the check lists them
				return objstore.Fault{Err: errSlowDown}
			}
			return objstore.Fault{}
		})
		r.loseFolders(metadata.TierTopic)
		r.send(12) // a commit, which makes pages
		elapse(5 * time.Second)
		r.configure(evictAll...)
		elapse(20 * time.Second)
		for id := int32(1); id <= 3; id++ {
			if local := r.logOn(id).LocalStartOffset(); local == 0 || local > gap.Base {
				t.Errorf("broker %d has the records from %d on, and the bucket lacks offset %d", id, local, gap.Base)
			}
		}
		r.bucket.SetHook(nil)
		r.awaitEvicted()
		r.wantAll(0)
	})
}

// Without its first object a partition looks as if it was trimmed.
func TestRebuiltHeadWithoutItsFirstObjectTrimsNothing(t *testing.T) {
	t.Parallel()
	for name, configs := range map[string][]string{"tiered": evictAll[:4], "only saved": evictAll[2:4]} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, 3, func(_ *testing.T, r *tierRig) {
				r.place("t", 1, 2, 3)
				r.configure(configs...)
				r.send(13)
				r.await("the uploads", func() bool { return r.head().End >= 12 })
				r.deleteRecords(1)
				r.awaitWhole()
				r.blockCheck()
				r.lose(r.objectOf(r.extents()[0]))
				r.stop(1)
				r.stop(2)
				r.stop(3)
				r.bucket.SetHook(nil)
				r.loseFolders(metadata.TierTopic)
				elapse(10 * time.Second)
				r.wantAll(1)
				r.wantWholeRestores(1)
				r.awaitSwept()
			}, shortBackup)
		})
	}
}

// failedUpload stores a second copy of an extent, which no head names.
func (r *tierRig) failedUpload(ref extent.Ref) (key string) {
	original, other := r.objectOf(ref), ref.Name
	other.Random++
	key = strings.Replace(original, ref.Name.String(), other.String(), 1)
	content, _ := r.mem.Bytes(original)
	r.mem.Set(key, content)
	return key
}

// The sweep judges by the heads of the oldest point, for which the object is garbage.
func TestFailedUploadThatARepairHasTakenStays(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(80)
		r.awaitEvicted()
		elapse(time.Minute) // the points without the page expire
		pages, before := r.pages(), r.head().Version
		page := pages[slices.IndexFunc(pages, func(p extent.Ref) bool { return p.Level == 1 })]
		inner := extent.Between(r.extents(), page.Base, page.End)[0]
		putBack := r.lose(r.objectOf(page))
		taken := r.failedUpload(inner)
		r.world(1).must(r.command(health.Repair))
		r.await("the repair", func() bool { return r.head().Version > before })
		if r.objectOf(extent.Between(r.extents(), page.Base, page.End)[0]) != taken {
			t.Fatal("the repair has not taken the newest object")
		}
		putBack()
		elapse(time.Minute)
		if len(r.keys(taken)) == 0 {
			t.Fatal("an object of the head was deleted")
		}
		r.awaitSwept()
		r.wantWholeRestores(0)
	}, "ottla.backup.retention.ms=20000")
}

// A sweep may delete a failed upload just when a repair takes it. The original is then the second copy.
func TestRepairTakesTheSecondCopy(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(25)
		r.awaitEvicted()
		first := r.extents()[0]
		second := r.failedUpload(first)
		r.lose(r.objectOf(first))
		r.world(1).must(r.command(health.Repair))
		r.await("the repair", func() bool { return strings.Contains(second, r.extents()[0].Name.String()) })
		elapse(time.Minute)
		if len(r.keys(second)) == 0 || r.extents()[0].End != first.End {
			t.Errorf("the head begins with %+v, was %+v", r.extents()[0], first)
		}
	})
}

func TestGarbageStaysWhileItsPartitionLacksAnObject(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(25)
		r.awaitEvicted()
		first := r.extents()[0]
		onlyCopy := r.failedUpload(first)
		putBack := r.lose(r.objectOf(first))
		elapse(time.Minute)
		if len(r.keys(onlyCopy)) == 0 {
			t.Fatal("the only copy of the records was deleted")
		}
		putBack()
		r.awaitSwept()
	})
}
