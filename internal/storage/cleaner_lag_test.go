package storage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const testLagMs = 500

// withSecret is a log of many short-lived producers that ends with the deletion of a key.
func withSecret(t *testing.T, set func(*Options)) *cleanTest {
	c := newCleanTest(t, func(o *Options) {
		o.Default.MaxCompactionLagMs, o.Default.MinCleanableRatio = testLagMs, 1
		set(o)
	})
	for id := range int64(40) {
		c.put(record.BuilderOptions{Producer: &record.ProducerInfo{ID: id}}, kv("user", "v"))
	}
	c.roll() // the rest is smaller than a snapshot
	for sequence := range int32(3) {
		c.put(txn(50, sequence), kv("user", "aborted"))
	}
	c.end(50, 0, false)
	c.put(record.BuilderOptions{}, kv("ann", "secret"))
	c.put(record.BuilderOptions{}, kv("ann", ""))
	c.commit()
	return c
}

func (c *cleanTest) commit() {
	c.t.Helper()
	c.check(c.Flush())
	c.SetHighWatermark(c.EndOffset())
}

func (c *cleanTest) wantSecret(want bool) {
	c.t.Helper()
	found := false
	for b, err := range c.Batches(0, c.EndOffset()) {
		c.check(err)
		for r, err := range b.Records(c.o.Codecs) {
			c.check(err)
			found = found || string(r.Value) == "secret"
		}
	}
	if found != want {
		c.t.Fatalf("the deleted value is there: %t", found)
	}
}

func TestMaxLagHoldsOnAQuietLog(t *testing.T) {
	for name, then := range map[string]func(*cleanTest){
		"no further write": func(*cleanTest) {},
		"clock in doubt":   func(c *cleanTest) { c.Log.env.expiry = func() (int64, bool) { return 0, true } },
		"restart": func(c *cleanTest) {
			c.reopen()
			c.UpdateConfig(c.Config())
			c.commit()
		},
		"small segments": func(c *cleanTest) {
			for range 2 {
				c.clock.ms += testLagMs + 1
				c.settled()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := withSecret(t, func(*Options) {})
			c.clock.ms += testLagMs
			c.clean(0)
			then(c)
			c.clock.ms += testLagMs + 1
			c.clean(1)
			c.wantSecret(false)
			segments := len(c.Log.segments)
			c.clock.ms += 10 * testLagMs
			c.clean(0)
			if len(c.Log.segments) != segments {
				t.Errorf("%d segments became %d without a write", segments, len(c.Log.segments))
			}
			c.close()
		})
	}
}

func TestMaxLagHoldsBehindAFutureTimestamp(t *testing.T) {
	for name, then := range map[string]func(*cleanTest){
		"active segment":   func(*cleanTest) {},
		"finished segment": func(c *cleanTest) { c.roll() },
	} {
		t.Run(name, func(t *testing.T) {
			c := withSecret(t, func(*Options) {})
			c.clock.ms += testLagMs + 1
			c.clean(1)
			c.clock.ms += 10 * testLagMs // the time of an empty segment does not count
			future := record.NewBuilder(record.BuilderOptions{})
			future.Append(c.clock.ms+time.Hour.Milliseconds(), []byte("user"), []byte("v"))
			b, err := future.Build()
			c.check(err)
			c.appendBatch(b, record.Client)
			c.put(record.BuilderOptions{}, kv("ann", "secret"))
			c.put(record.BuilderOptions{}, kv("ann", ""))
			then(c)
			c.commit()
			c.clock.ms += testLagMs
			c.clean(0)
			c.clock.ms++
			c.clean(1)
			c.wantSecret(false)
			c.close()
		})
	}
}

func TestMaxLagWaitsForTheCommit(t *testing.T) {
	c := withSecret(t, func(*Options) {})
	committed := c.EndOffset()
	c.put(record.BuilderOptions{}, kv("user", "not committed"))
	c.clock.ms += testLagMs + 1
	c.clean(1)
	c.wantSecret(true)
	c.check(c.TruncateTo(committed))
	c.clean(1)
	c.wantSecret(false)
	c.close()
}

// Otherwise a producer of old timestamps would have the whole log rewritten in each round.
func TestOldTimestampsAreCompactedOncePerLag(t *testing.T) {
	c := withSecret(t, func(*Options) {})
	c.clock.ms += testLagMs + 1
	c.clean(1)
	old := time.Hour.Milliseconds()
	c.clock.ms -= old
	c.settled()
	c.clock.ms += old
	c.clean(0)
	c.clock.ms += testLagMs + 1
	c.clean(1)
	c.close()
}

// TestCrashWhileTheLastSegmentIsCompacted demands the same producers, and aborted records that
// stay hidden, after a crash before each I/O and after the pass.
func TestCrashWhileTheLastSegmentIsCompacted(t *testing.T) {
	for name, set := range map[string]func(*Options){
		"no index entry": func(o *Options) { o.Default.IndexIntervalBytes = 1 << 20 },
		"index entries":  func(o *Options) { o.Default.IndexIntervalBytes = 64 },
		"journal":        func(o *Options) { o.JournalBytes = 1 << 20 },
	} {
		t.Run(name, func(t *testing.T) {
			c := withSecret(t, set)
			values, producers, crashes := committed(t, c.Log, c.o.Codecs), c.Log.producers.Sorted(), uint64(0)
			crash := func(what string) {
				for _, keep := range survivals {
					crashes++
					o := c.o
					o.FS = c.mem.CrashClone(vfs.CrashOptions{Seed: crashes, KeepProbability: keep})
					m := openManager(t, o)
					l := m.Log("t", 0)
					if got := committed(t, l, o.Codecs); got != values || len(m.KeptJournals()) > 0 {
						t.Fatalf("%s: readers find %s, not %s; kept journals: %v", what, got, values, m.KeptJournals())
					}
					if got := l.producers.Sorted(); !slices.EqualFunc(got, producers, sameSequences) {
						t.Fatalf("%s: the producers are %+v, not %+v", what, got, producers)
					}
					m.abandon()
				}
			}
			c.fs.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(e vfs.Event) { crash(fmt.Sprintf("before %v of %s", e.Op, e.Path)) }})
			c.clock.ms += testLagMs + 1
			c.clean(1)
			c.fs.Clear()
			crash("after the pass")
			c.close()
		})
	}
}

func sameSequences(a, b logfile.Producer) bool {
	return a.ID == b.ID && slices.Equal(a.Batches[:a.NumBatches], b.Batches[:b.NumBatches])
}
