package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
)

func TestDownloadsOutliveTheirFetches(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		elapse(5 * time.Second) // the check reads a sample
		var seen sync.Map
		r.bucket.SetHook(func(_ context.Context, call objstore.Call) objstore.Fault {
			if _, again := seen.LoadOrStore(fmt.Sprint(call.Key, " at ", call.Pos), true); again && call.Op == objstore.OpGet && strings.Contains(call.Key, "/data/") {
				t.Errorf("loaded twice: %+v", call)
			}
			return objstore.Fault{Delay: 2 * time.Second}
		})
		r.wantAll(0)
	}, "ottla.bucket.page.refs=16")
}

func TestColdPartitionsAndAHotOneAllAdvance(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		const cold, maxBytes = 50, 5000
		c := r.to(1)
		c.mustCreate("t", cold+1, evictAll...)
		for i := range int32(3 * cold) {
			c.mustProduce("t", i%cold, strings.Repeat("v", 600))
		}
		time.Sleep(3 * time.Second)
		r.inject(objstore.OpGet, objstore.Fault{Delay: 100 * time.Millisecond})
		offsets := make([]int64, cold+1)
		for round := 0; slices.Min(offsets) < 3; round++ {
			c.mustProduce("t", cold, "hot")
			req, size, begin := coldFetch("t", offsets...), 0, time.Now()
			req.MaxBytes = maxBytes
			for _, p := range ask[*kmsg.FetchResponse](c, 12, req).Topics[0].Partitions {
				_, offsets[p.Partition] = committedOf(&p, offsets[p.Partition])
				size += len(p.RecordBatches)
			}
			if size > maxBytes || offsets[cold] != int64(round+1) || time.Since(begin) > 0 || round > 100 {
				t.Fatalf("round %d: %d bytes after %v of the bubble's time, offsets %v", round, size, time.Since(begin), offsets)
			}
			time.Sleep(50 * time.Millisecond)
		}
		if gets := r.bucket.Count(objstore.OpGet); gets < 2*cold {
			t.Errorf("only %d downloads", gets)
		}
	})
}

func TestColdReadersStayWithinTheCache(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ readers, cacheBytes int64 }{{500, 5000}, {20, 200}} { // the second is one block
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			withTiering(t, 1, func(t *testing.T, r *tierRig) {
				r.create()
				r.send(70)
				r.awaitEvicted()
				service := r.nodes[1].tier
				r.bucket.SetHook(func(context.Context, objstore.Call) objstore.Fault {
					if used := service.Counters().CacheBytes; used > tc.cacheBytes {
						t.Errorf("the cache has %d bytes", used)
					}
					return objstore.Fault{Delay: 10 * time.Millisecond}
				})
				var readers sync.WaitGroup
				for i := range tc.readers {
					c, from := r.connect(1), i*7%60
					readers.Go(func() {
						got, err := consumeRange(c, from, from+3)
						if err != nil || len(got) != 3 || string(got[2].Value) != r.sent[from+2] {
							t.Errorf("from %d: %d records, %v", from, len(got), err)
						}
					})
				}
				readers.Wait()
				r.await("an empty cache", func() bool { time.Sleep(time.Second); return service.Counters().CacheBytes == 0 })
			}, fmt.Sprint("ottla.bucket.cache.bytes=", tc.cacheBytes))
		})
	}
}

func TestAbortAcrossExtentsNeedsOneFooter(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		x := r.to(1).transactor()
		x.initialize()
		for _, commit := range []bool{false, true} {
			for range 13 {
				x.ok(x.produce("t", fmt.Sprintf("%-97v", commit)))
			}
			time.Sleep(2 * time.Second)
			if !commit && r.head().End > 0 {
				t.Error("an open transaction was uploaded")
			}
			x.ok(x.end(commit))
		}
		r.awaitEvicted()
		gets := r.countDownloads()
		if got, err := consumeRange(r.to(1), 5, 6); len(got) > 0 || err != nil {
			t.Errorf("%d aborted records, %v", len(got), err)
		}
		synctest.Wait()
		if gets.Load() != 2 {
			t.Errorf("a seek took %d requests, want a footer and a block", gets.Load())
		}
		for from := range int64(27) {
			if got := r.consume(from); int64(len(got)) != min(13, 27-from) || got[0].Offset != max(14, from) {
				t.Errorf("from offset %d: %d records", from, len(got))
			}
		}
	}, "ottla.bucket.page.refs=16")
}

func TestCompactionInTheBucketKeepsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create("cleanup.policy", "compact", "delete.retention.ms", "0", "min.cleanable.dirty.ratio", "0.01")
		x, state := r.to(1).transactor(), map[string]string{}
		x.initialize()
		for round := range 9 {
			commit, value := round%2 == 0, fmt.Sprintf("%-97d", round)
			for key := round; key < round+7; key++ {
				x.key = fmt.Append(nil, key)
				x.ok(x.produce("t", value))
				if commit {
					state[string(x.key)] = value
				}
			}
			x.ok(x.end(commit))
			time.Sleep(3 * time.Second)
			if n := r.wantState(state); n > len(state)+6 {
				t.Errorf("%d records for %d keys and one segment", n, len(state))
			}
		}
	}, "ottla.bucket.extent.bytes=1500")
}

func TestFetchesWaitForTheCatalog(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.configure(evictAll...)
		r.send(20)
		r.awaitEvicted()
		req := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 5000, AllowReplicationFactorChange: true, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: metadata.TierTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{3}}},
		}}}
		r.nodes[9].controller.AlterPartitionReassignments(context.Background(), req)
		r.await("the catalog on broker 3", func() bool {
			return slices.Equal(r.image().TopicByName(metadata.TierTopic).Partition(0).Replicas, []int32{3})
		})
		r.kill(3)
		r.restart(1)
		r.send(1)
		for range 5 {
			begin := time.Now()
			got := ask[*kmsg.FetchResponse](r.to(1), 12, coldFetch("t", 0)).Topics[0].Partitions[0]
			if got.ErrorCode != 0 || len(got.RecordBatches) > 0 || time.Since(begin) < 500*time.Millisecond {
				t.Fatalf("%+v after %v of the bubble's time", got, time.Since(begin))
			}
		}
		r.start(3)
		r.wantAll(0)
	}, "offsets.topic.replication.factor=1")
}

func TestTimesAreFoundInBothTiers(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create("retention.ms", "-1")
		random, times := rand.New(rand.NewPCG(5, 6)), []int64{}
		for i := range int64(80) {
			times = append(times, i+random.Int64N(30))
		}
		times[33], times[34], times[50] = 200, 150, 150
		for _, timestamp := range times {
			r.put("k", strings.Repeat("v", 97), timestamp)
		}
		r.awaitEvicted()
		for _, start := range []int{0, 34, 51} {
			r.deleteRecords(int64(start))
			for timestamp := replica.MaxTimestamp; timestamp < 210; timestamp += 3 {
				least := timestamp
				if timestamp == replica.MaxTimestamp {
					least = slices.Max(times[start:])
				}
				want := slices.IndexFunc(times[start:], func(at int64) bool { return at >= least })
				if want >= 0 {
					want += start
				}
				if got := r.offsetAt(timestamp); got.Offset != int64(want) || got.ErrorCode != 0 {
					t.Errorf("time %d from offset %d: %+v, want offset %d", timestamp, start, got, want)
				}
			}
		}
	})
}

func TestDamagedObjectIsNamedAndNeverServed(t *testing.T) {
	t.Parallel()
	flip := func(data []byte, pos int64) []byte {
		data = bytes.Clone(data)
		data[pos] ^= 1
		return data
	}
	for name, damage := range map[string]func(ref extent.Ref, data, other []byte) []byte{
		"missing":      func(extent.Ref, []byte, []byte) []byte { return nil },
		"short":        func(_ extent.Ref, data, _ []byte) []byte { return data[:100] },
		"foreign":      func(_ extent.Ref, _, other []byte) []byte { return other },
		"wrong offset": func(_ extent.Ref, data, _ []byte) []byte { return flip(data, 7) },
		"wrong footer": func(ref extent.Ref, data, _ []byte) []byte { return flip(data, ref.Index.Pos+30) },
	} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 1, func(t *testing.T, r *tierRig) {
				r.create()
				r.send(13)
				r.awaitEvicted()
				extents := r.extents()
				last := extents[len(extents)-1]
				key := r.keys(last.Name.String())[0]
				data, _ := r.mem.Bytes(key)
				other, _ := r.mem.Bytes(r.keys(extents[0].Name.String())[0])
				r.mem.Remove(key)
				if damage(last, data, other) != nil {
					r.mem.Set(key, damage(last, data, other))
				}
				r.restart(1)
				got, err := consumeRange(r.to(r.leader()), 0, 13)
				if int64(len(got)) != last.Base || !errors.Is(err, kerr.CorruptMessage) || !r.hasProblem(1, key) || !strings.Contains(r.world(1).log.String(), last.Name.String()) {
					t.Errorf("%d records, %v; problems %q", len(got), err, r.nodes[1].tier.Warnings())
				}
				r.send(12)
				r.awaitEvicted()
				r.mem.Set(key, data)
				time.Sleep(2 * time.Second)
				r.wantAll(0)
			})
		})
	}
}

// All sizes are a 256th of the defaults, so these are the requests for 1 GiB.
func TestRequestsOfABusyTopic(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.configure("internal.segment.bytes", "100000")
		r.head()
		synctest.Wait()
		puts := r.bucket.Count(objstore.OpPut)
		for range 1024 {
			r.put("k", strings.Repeat("v", 4025), time.Now().UnixMilli())
			time.Sleep(20 * time.Millisecond)
		}
		r.awaitEvicted()
		r.inject(objstore.OpGet, objstore.Fault{Delay: 50 * time.Millisecond})
		r.wantAll(0)
		if puts, gets := r.bucket.Count(objstore.OpPut)-puts, r.bucket.Count(objstore.OpGet); puts > 20 || gets > 150 {
			t.Errorf("%d PUTs and %d GETs", puts, gets)
		} else {
			t.Logf("%d PUTs and %d GETs", puts, gets)
		}
	}, "ottla.bucket.extent.bytes=262144", "ottla.bucket.page.refs=16", "ottla.bucket.cache.bytes=524288", "remote.log.manager.task.interval.ms=30000")
}

func TestRecentTimesAreFoundWithoutTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		r.send(1)
		now, p := time.Now(), r.replicaOn(1)
		r.inject(objstore.OpGet, objstore.Fault{Delay: time.Hour})
		go p.SearchOffset(t.Context(), 0, replica.ReadUncommitted, replica.NoEpoch) // takes the only reader
		synctest.Wait()
		for _, timestamp := range []int64{now.UnixMilli(), replica.MaxTimestamp} {
			if got := r.offsetAt(timestamp); got.Offset != 20 || time.Since(now) > 0 {
				t.Errorf("time %d: %+v after %v of the bubble's time", timestamp, got, time.Since(now))
			}
		}
	}, "remote.log.reader.threads=1")
}

// Evictions of other topics and the journal both mark the dir, but this topic has no tier file to lose.
func TestUntieredLogWithoutItsFirstSegmentStaysInUse(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*tierRig){"stop": func(r *tierRig) { r.stop(1) }, "power loss": func(r *tierRig) { r.powerOff(1) }} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 1, func(t *testing.T, r *tierRig) {
				r.evictTwelve()
				r.to(1).mustCreate("plain", 1, "internal.segment.bytes", "1100")
				for range 5 {
					r.to(1).mustProduce("plain", 0, strings.Repeat("v", 400))
				}
				r.world(1).must(r.nodes[1].storage.Log("plain", 0).IncrementStartOffset(1))
				elapse(2 * time.Minute) // for the checkpoints
				end(r)
				r.world(1).must(r.world(1).mem.Remove("/data/plain-0/00000000000000000000.log"))
				r.start(1)
				log := r.nodes[1].storage.Log("plain", 0)
				if log == nil {
					t.Fatal("the log is not open")
				}
				if d := log.Damaged(); log.StartOffset() != 1 || log.EndOffset() != 5 || len(d) != 1 || d[0].From != 1 || d[0].To != 2 {
					t.Errorf("the log has the offsets %d to %d, with the damage %v", log.StartOffset(), log.EndOffset(), d)
				}
			})
		})
	}
}

func TestCopyWithoutTheTierFile(t *testing.T) {
	t.Parallel()
	const file = "/data/t-0/.ottla_tier"
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.evictTwelve()
		letExpire()
		r.stop(1)
		w := r.world(1)
		w.must(w.mem.Rename(file, "/original"))
		for range 2 {
			r.start(1)
			r.awaitWarning(1, "copy it from the original folder")
			letExpire()
			r.stop(1)
		}
		w.must(w.mem.Rename("/original", file))
		r.start(1)
		r.wantAll(0)
		r.awaitNoWarnings()
	})
}
