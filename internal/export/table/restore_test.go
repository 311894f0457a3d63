package table

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/ottlatest"
)

func newRestartableRig(t *testing.T) *rig {
	return newRigWith(t, map[string]string{}, ottlatest.Nodes(1))
}

// copyDisk copies the files of the stopped node. A start from them repeats offsets and leader epochs.
func (r *rig) copyDisk() (restore func()) {
	saved := r.TempDir()
	replace := func(to, from string) {
		r.node.Kill(1)
		r.must(os.RemoveAll(to))
		r.must(os.CopyFS(to, os.DirFS(from)))
		r.node.Restart(1)
		r.client = r.newClient()
		r.admin = kadm.NewClient(r.client)
	}
	replace(saved, r.dir)
	return func() { replace(r.dir, saved) }
}

func (r *rig) newClient(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(r.client.Opts(), opts...)...)
	r.must(err)
	r.Cleanup(cl.Close)
	return cl
}

// backfillAfterRestore puts other records below the table's offset 3, with no later timestamps.
func (r *rig) backfillAfterRestore() {
	r.produceKey("kept", 1)
	r.write(r.options())
	restore := r.copyDisk()
	r.produceKey("lost", 1)
	r.produceKey("last", 1)
	r.write(r.options())
	restore()
	r.produceKey("unread", 1)
	r.produceKey("other", 1)
}

func (r *rig) deleteRecordsBefore(offset int64) {
	_, err := r.admin.DeleteRecords(r.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
	r.must(err)
}

func (r *rig) groups() []string {
	listed, err := r.admin.ListGroups(r.Context())
	r.must(err)
	return listed.Groups()
}

func (r *rig) deleteGroups() {
	deleted, err := r.admin.DeleteGroups(r.Context(), r.groups()...)
	r.must(err)
	r.must(deleted.Error())
}

func TestRestoreIsNoticedAfterCompaction(t *testing.T) {
	r := newRestartableRig(t)
	r.backfillAfterRestore()
	r.compactAway("other", 2)
	r.stops("no longer has the record that was read at offset 1")
}

func TestRestoreIsNoticedAfterRetention(t *testing.T) {
	r := newRestartableRig(t)
	r.backfillAfterRestore()
	r.deleteRecordsBefore(3)
	r.stops("older disks")
	accepting := r.options()
	accepting.AcceptUnverified = true // as a monthly job may always have it
	if _, err := Write(t.Context(), accepting); !isFinal(err) {
		t.Fatal(err)
	}
	for _, group := range r.groups() { // a reset to the end that keeps the metadata
		committed, err := r.admin.FetchOffsets(t.Context(), group)
		r.must(err)
		reset := committed["t"][0].Offset
		reset.At = 3
		r.must(r.admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: reset}}))
	}
	r.stops("older disks")
	r.deleteGroups()
	r.stops("older disks")
	r.produceKey("deleted", 1)
	r.deleteRecordsBefore(4)
	r.stops("--accept-gap")
}

// consumed gets a signal for each record that a client has polled.
type consumed chan struct{}

func (c consumed) OnFetchRecordUnbuffered(_ *kgo.Record, polled bool) {
	if polled {
		c <- struct{}{}
	}
}

func TestRestoreWithinABatchIsReadAgain(t *testing.T) {
	r := newRestartableRig(t)
	restore := r.copyDisk()
	r.produceJSON(0, "1 2")
	var outage sync.Mutex
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		outage.Lock()
		defer outage.Unlock()
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	o, polled := r.options(), make(consumed, 100)
	o.Client, o.UntilEnd = r.newClient(kgo.Dialer(dial), kgo.WithHooks(polled)), false
	s := r.resume(o)
	reading, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.run(t.Context(), reading) }()
	r.await(func() bool { return len(polled) == 2 })

	outage.Lock()
	restore()
	r.produceJSON(0, "3 4 5")
	outage.Unlock()
	r.await(func() bool { return len(polled) > 2 || len(ended) > 0 })
	stop()
	t.Log(<-ended)
	r.write(r.options())
	r.has("_kafka_json", "3 4 5")
}

// resume begins a session for partition 0, outside a group.
func (r *rig) resume(o Options) *session {
	s, err := r.writer(o).resume(r.Context(), []int32{0})
	r.must(err)
	return s
}

func TestCompactionAloneStopsNoWriter(t *testing.T) {
	r := newRestartableRig(t)
	r.produceKey("a", 1)
	killed, kill := context.WithCancel(t.Context())
	s := r.resume(r.intercept(withRows, func(deliver func()) bool {
		deliver()
		kill()
		return false
	}))
	s.first.bounds[0].End++ // it also reads a record beyond its first checkpoint
	r.produceKey("b", 1)
	t.Log(s.run(killed, killed))
	r.has("_kafka_offset", "0 1")

	r.copyDisk()() // a restore that loses nothing
	r.compactAway("b", 1)
	o := r.options()
	o.GroupPrefix = "another"
	r.write(o)
	r.has("_kafka_offset", "0 1 2 3")
}

func TestLostCheckpointMattersOnlyWithoutTheLastRecord(t *testing.T) {
	r := newRig(t)
	o := r.options()
	r.produceKey("a", 1)
	r.write(o)
	r.deleteGroups()
	r.write(o)
	r.deleteRecordsBefore(1)
	r.produceKey("b", 1)
	r.write(o)

	r.deleteGroups()
	r.compactAway("b", 1)
	r.stops("--accept-unverified")
	o.AcceptUnverified = true
	r.write(o)
	r.write(r.options())
	r.has("_kafka_offset", "0 1 2 3")
}

// fetchCount counts the Fetch requests of a client.
type fetchCount struct{ atomic.Int64 }

func (c *fetchCount) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		c.Add(1)
	}
}

// idleSession has no reader.
func (r *rig) idleSession(o Options) *session {
	s := r.resume(o)
	s.end, s.lastRead, s.batch = maps.Clone(s.start), maps.Clone(s.start), newBatch(time.Now())
	r.must(s.commit(r.Context()))
	return s
}

func TestIdleWriterRenewsItsCheckpointWithoutAFetch(t *testing.T) {
	r := newRig(t)
	r.produceKey("a", 1)
	o := r.options()
	r.write(o)
	var fetches fetchCount
	o.Client = r.newClient(kgo.WithHooks(&fetches))
	s := r.idleSession(o)
	r.deleteGroups()
	fetches.Store(0)
	r.must(s.commit(t.Context()))
	if groups := r.groups(); len(groups) != 1 || fetches.Load() != 0 {
		t.Fatalf("groups %q after %d fetches", groups, fetches.Load())
	}
}

func TestBufferedRecordsOfAnOldConnectionAreCompared(t *testing.T) {
	r := newRig(t)
	r.produceKey("new", 1)
	s := r.idleSession(r.options())
	s.connections.Add(1)
	old := kgo.KeyStringRecord("old", "1")
	polled := kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{{Records: []*kgo.Record{old}}}}}}}
	r.must(s.verifyPoll(t.Context(), polled))
	r.must(s.advance(old))
	if err := s.verifyPoll(t.Context(), nil); !errors.Is(err, errRewritten) {
		t.Fatal(err)
	}
}

func TestBatchOutlivesItsRecords(t *testing.T) {
	r := newRig(t)
	s := r.idleSession(r.options())
	read := kgo.StringRecord("1")
	r.must(r.client.ProduceSync(t.Context(), read).FirstErr())
	r.must(s.add(t.Context(), read))
	r.must(s.advance(read))
	r.deleteRecordsBefore(1)
	s.connections.Add(1)
	r.must(s.commit(t.Context()))
	r.has("_kafka_json", "1")
}

// Its own offset lies before the restore, so it finds nothing wrong with the topic.
func TestOvertakenWriterCommitsNoCheckpoint(t *testing.T) {
	r := newRestartableRig(t)
	paused := r.idleSession(r.options())
	r.backfillAfterRestore()
	r.deleteRecordsBefore(3)
	if err := paused.commit(t.Context()); !errors.Is(err, errMoved) {
		t.Fatal(err)
	}
	r.stops("older disks")
}
