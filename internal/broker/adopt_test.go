package broker

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const kafkaFolder = "/data/" + raft.TopicPartition

// kafkaQuorum writes on the disks of stopped nodes what controllers of Apache Kafka would.
// interop/migration has the real ones.
type kafkaQuorum struct {
	*cluster
	static bool
	voters metadata.VotersRecord
	acls   int // committed
}

// part is how many of the batches of an epoch a voter has in its log, and in a new snapshot.
type part struct{ log, snapshot int }

// Each epoch has committedBatches. The next one opens a transaction.
const committedBatches = 6

var (
	noSnapshots = map[int32]part{1: {log: 3}, 2: {log: 7}, 3: {log: 6}}
	uneven      = map[int32]part{1: {7, 2}, 2: {6, 5}, 3: {3, 1}}
)

func afterKafka(t *testing.T, test func(t *testing.T, k *kafkaQuorum)) {
	for name, static := range map[string]bool{"static": true, "dynamic": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newKafkaQuorum(t, static)) })
		})
	}
}

func newKafkaQuorum(t *testing.T, static bool) *kafkaQuorum {
	k := &kafkaQuorum{cluster: newCluster(t, "default.replication.factor=1", "request.timeout.ms=5000"), static: static}
	if !static { // the log has the other addresses
		k.set = append(k.set, "controller.quorum.voters=", "controller.quorum.bootstrap.servers=n1:9093,n2:9093")
	}
	for id := int32(1); id <= 3; id++ {
		w, dir := k.world(id), metadata.UUID{9, byte(id)}
		w.must(w.mem.MkdirAll(kafkaFolder, 0o755))
		w.must(w.mem.SyncDir("/"))
		w.must(logfile.WriteMetaProperties(w.mem, "/data", logfile.MetaProperties{ClusterID: "5L6g3nShT-eMCtK--X86sw", NodeID: id, DirectoryID: dir}))
		k.voters.Voters = append(k.voters.Voters, metadata.Voter{
			VoterID: id, VoterDirectoryID: dir, Endpoints: []metadata.VoterEndpoint{{Name: "CONTROLLER", Host: hostOf(id), Port: 9093}},
		})
	}
	return k
}

func (k *kafkaQuorum) inspect(id int32) *raft.Inspection {
	w := k.world(id)
	meta, err := logfile.ReadMetaProperties(w.mem, "/data")
	w.must(err)
	in, err := raft.Inspect(w.mem, "/data", raft.ReplicaKey{NodeID: id, DirectoryID: meta.DirectoryID}, record.NewCodecs())
	w.must(err)
	return in
}

// run adds an epoch to equal logs. It ends amid an election, so quorum-state names no leader.
func (k *kafkaQuorum) run(parts map[int32]part) {
	before := k.inspect(1)
	epoch := before.Epoch + 1
	for id, p := range parts {
		w, segment := k.world(id), metadataSegment
		for name := range w.files() {
			if strings.HasPrefix(name, kafkaFolder) && strings.HasSuffix(name, ".log") {
				segment = max(segment, name)
			}
		}
		state := metadata.QuorumState{LeaderID: -1, LeaderEpoch: epoch + 1, VotedID: -1, Version: 1}
		if k.static {
			state.Version, state.Voters = 0, []int32{1, 2, 3}[:len(k.voters.Voters)]
		}
		replacing(quorumStatePath, string(state.Append(nil)))(w)
		log := &kafkaFile{k: k, next: before.EndOffset, epoch: epoch}
		log.control(record.ControlLeaderChange, (&metadata.LeaderChangeMessage{LeaderID: 1}).AppendTo(nil, 0))
		for i := 1; i <= p.log; i++ {
			var first metadata.Message = &metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.MaxLevel}
			if i > committedBatches {
				first = &metadata.BeginTransactionRecord{}
			}
			log.data(first, &metadata.NoOpRecord{}, &metadata.AccessControlEntryRecord{ID: metadata.UUID{byte(epoch), byte(i)}})
			log.appendTo(w, segment)
			if i == p.snapshot {
				k.snapshot(id)
			}
		}
	}
	k.acls += committedBatches
}

func (k *kafkaQuorum) snapshot(id int32) {
	img := k.inspect(id).Image
	f := &kafkaFile{k: k, epoch: img.Epoch}
	f.control(record.ControlSnapshotHeader, (&metadata.SnapshotHeaderRecord{}).AppendTo(nil, 0))
	f.data(slices.Collect(img.Records())...)
	f.control(record.ControlSnapshotFooter, (&metadata.SnapshotFooterRecord{}).AppendTo(nil, 0))
	f.appendTo(k.world(id), fmt.Sprint(kafkaFolder, "/", raft.SnapshotID{EndOffset: img.Offset + 1, Epoch: img.Epoch}, ".checkpoint"))
}

// kafkaFile collects the batches of a segment or a snapshot.
type kafkaFile struct {
	k       *kafkaQuorum
	next    int64
	epoch   int32
	content []byte
}

func (f *kafkaFile) add(fill func(*record.Builder)) {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: f.next, LeaderEpoch: f.epoch})
	fill(b)
	batch, err := b.Build()
	f.k.world(1).must(err)
	f.content, f.next = append(f.content, batch...), batch.NextOffset()
}

func (f *kafkaFile) control(t record.ControlType, value []byte) {
	f.add(func(b *record.Builder) {
		b.AppendControl(1, t, value)
		if !f.k.static && t != record.ControlSnapshotFooter {
			b.AppendControl(1, record.ControlKRaftVersion, (&metadata.KRaftVersionRecord{KRaftVersion: 1}).AppendTo(nil, 0))
			b.AppendControl(1, record.ControlKRaftVoters, f.k.voters.AppendTo(nil, 0))
		}
	})
}

func (f *kafkaFile) data(records ...metadata.Message) {
	f.add(func(b *record.Builder) {
		for _, m := range records {
			b.Append(1, nil, metadata.AppendValue(nil, m))
		}
	})
}

func (f *kafkaFile) appendTo(w *world, name string) {
	replacing(name, "…"+string(f.content))(w)
	f.content = nil
}

// wantServed checks that each running node has what Kafka committed, and gets a new topic.
func (k *kafkaQuorum) wantServed(topic string) {
	k.Helper()
	k.connect(k.active()).mustCreate(topic, 1)
	k.wantTopics(topic)
	for id, n := range k.nodes {
		if got := len(slices.Collect(n.controller.Image().ACLs())); got != k.acls || (n.quorum.KRaftVersion() == 0) != k.static {
			k.Errorf("node %d has %d of %d ACLs, and kraft.version %d", id, got, k.acls, n.quorum.KRaftVersion())
		}
	}
}

// killAll leaves equal logs.
func (k *kafkaQuorum) killAll() {
	k.settle()
	synctest.Wait()
	k.kill(k.running()...)
}

func TestAdoptionRoundTrips(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(_ *testing.T, k *kafkaQuorum) {
		for trip, parts := range []map[int32]part{
			noSnapshots,
			uneven,
			noSnapshots,                           // all still have Ottla's
			{1: {log: 7}, 2: {log: 7}, 3: {4, 4}}, // two have; the shortest log has the newest
			{1: {6, 3}, 2: {7, 6}},                // Kafka did not run on one
			{1: {log: 6}, 3: {log: 6}},
			{1: {6, 6}, 2: {6, 6}, 3: {6, 6}},
		} {
			k.run(parts)
			k.start(1, 2, 3)
			k.wantServed(fmt.Sprint("adopted", trip))
			absent := k.active()
			majority := k.others(absent)
			k.powerOff(1, 2, 3)
			k.start(majority...)
			k.start(absent)
			k.wantServed(fmt.Sprint("restarted", trip))
			k.killAll()
		}
	})
}

func TestAdoptionWaitsForAllVoters(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(t *testing.T, k *kafkaQuorum) {
		for _, parts := range []map[int32]part{uneven, noSnapshots} {
			k.run(parts)
			replacing("/data/.lock", "")(k.world(1))
			before := k.world(1).files()
			if c := k.world(1).checkStopped(); len(c.Problems) > 0 || !c.Adopts {
				t.Errorf("the check finds %v, adopts: %t", c.Problems, c.Adopts)
			}
			if err := k.tryStart(1, 2); len(k.nodes) > 0 || !strings.Contains(err.Error(), "voter 3 at n3:9093") {
				t.Fatalf("two of three: %v", err)
			}
			k.awaitLog(1, "waits until all voters run Ottla")
			if !maps.Equal(before, k.world(1).files()) {
				t.Error("a waiting voter has changed its folder")
			}
			k.start(1, 2, 3)
			k.killAll()
		}
	})
}

// A controller of Kafka follows a leader of Ottla, and makes its own snapshots.
func TestAdoptionUnderALeader(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(_ *testing.T, k *kafkaQuorum) {
		k.run(uneven)
		k.start(1, 2, 3)
		k.wantServed("before")
		k.kill(3)
		k.snapshot(3)
		k.start(3)
		k.kill(1)
		k.wantServed("after")
	})
}

func TestAdoptionOfAShrunkQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, false)
		for left := 3; left > 0; left-- {
			k.voters.Voters = k.voters.Voters[:left]
			k.run(map[int32]part{1: {log: 6}})
		}
		k.start(1)
		k.wantServed("alone")
	})
}

func TestNewBrokerJoinsASingleAdoptedVoter(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(_ *testing.T, k *kafkaQuorum) {
		k.voters.Voters, k.own[4] = k.voters.Voters[:1], brokerOnly
		k.set = append(k.set, "controller.quorum.voters=1@n1:9093")
		for trip, p := range []part{{log: 7}, {6, 3}} {
			k.run(map[int32]part{1: p})
			k.setDisk(4, vfs.NewMem())
			k.start(1, 4)
			k.wantServed(fmt.Sprint("t", trip))
			k.killAll()
		}
	})
}

func TestNoSnapshotWithinKafkasTransaction(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(t *testing.T, k *kafkaQuorum) {
		k.set = append(k.set, "metadata.log.max.record.bytes.between.snapshots=1")
		k.run(map[int32]part{1: {log: 7}, 2: {log: 7}, 3: {log: 7}})
		k.start(1, 2, 3)
		k.wantServed("aborted")
		k.killAll()
		uncommitted := metadata.UUID{1, committedBatches + 1}
		for name, content := range k.world(1).files() {
			if strings.HasSuffix(name, ".checkpoint") && strings.Contains(content, string(uncommitted[:])) {
				t.Errorf("%s has a record of the transaction", name)
			}
		}
	})
}

// A broker of Kafka may have its rights from ACLs, and ends if its Fetch is refused.
func TestControllerRefusesNobodyBeforeItHasTheACLs(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1, 2, 3)
		s.kill(1, 2, 3)
		ended := make(chan error)
		go func() { ended <- s.tryStart(1) }()
		synctest.Wait()
		c := s.open("n1:9093", "ssl.keystore.location="+s.ca.KeyStore("alice", 20))
		if resp, err := c.try(&kmsg.FetchRequest{Version: 17}); !errors.Is(err, io.EOF) {
			t.Errorf("got %+v, %v", resp, err)
		}
		if <-ended == nil {
			t.Error("one of three voters has started")
		}
	}, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "inter.broker.listener.name=SSL")
}

func TestRefusedAdoptionChangesNothing(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(_ *testing.T, k *kafkaQuorum) {
		k.run(uneven)
		w := k.world(1)
		w.wantRefusal("no controller listener")
		w.wantRefusal("process.roles", onlyBroker...)
		if k.static {
			w.wantRefusal("list exactly these", append(k.set, "controller.quorum.voters=1@n1:9093,2@n2:9093")...)
		}
		within := raft.SnapshotID{EndOffset: k.inspect(1).EndOffset - 1, Epoch: 1}
		snapshot := fmt.Sprint(kafkaFolder, "/", within, ".checkpoint")
		replacing(snapshot, string(newestSnapshot(k, w.mem)))(w)
		w.wantRefusal("no batch of epoch 1 that ends there", k.set...)
		w.must(w.mem.Remove(snapshot))
		k.start(1, 2, 3) // with the settings of Kafka, as advised
		k.wantServed("adopted")
	})
}

// All machines lose power before each I/O in a metadata folder, up to that voter's first election.
func TestCrashDuringAdoption(t *testing.T) {
	t.Parallel()
	for _, static := range []bool{true, false} {
		var crashes map[string][3]*vfs.Mem
		synctest.Test(t, func(t *testing.T) { crashes = newKafkaQuorum(t, static).crashes() })
		t.Logf("%d distinct states", len(crashes))
		if len(crashes) < 30 {
			t.Error("too few to be true")
		}
		for _, state := range sample(slices.Sorted(maps.Keys(crashes))) {
			synctest.Test(t, func(t *testing.T) {
				k := newKafkaQuorum(t, static)
				for i, disk := range crashes[state] {
					k.setDisk(int32(i+1), disk)
				}
				for _, id := range []int32{1, 2} {
					if len(slices.Collect(k.inspect(id).Image.ACLs())) != committedBatches {
						t.Errorf("voter %d has lost what it acknowledged to Kafka", id)
					}
				}
				k.acls = committedBatches
				k.start(1, 2, 3)
				k.wantServed("after")
			})
		}
	}
}

// crashes returns the disks of the voters by the content of their metadata folders.
func (k *kafkaQuorum) crashes() map[string][3]*vfs.Mem {
	k.run(uneven)
	crashes := map[string][3]*vfs.Mem{}
	var mu sync.Mutex
	crash := func() {
		mu.Lock()
		defer mu.Unlock()
		for _, kept := range []float64{0, 0.5, 1} {
			var disks [3]*vfs.Mem
			var content []map[string]string
			for i := range disks {
				disks[i] = k.worlds[int32(i+1)].mem.CrashClone(vfs.CrashOptions{Seed: uint64(len(crashes)), KeepProbability: kept})
				files := (&world{TB: k.T, mem: disks[i]}).files()
				maps.DeleteFunc(files, func(name, _ string) bool { return !strings.HasPrefix(name, kafkaFolder) })
				content = append(content, files)
			}
			crashes[fmt.Sprint(content)] = disks
		}
	}
	for _, w := range k.worlds {
		var elects atomic.Bool
		w.faults.Add(vfs.Rule{Op: vfs.OpRename, Path: quorumStatePath, Skip: 1, Hook: func(vfs.Event) { elects.Store(true) }})
		w.faults.Add(vfs.Rule{Op: vfs.OpChange, Path: kafkaFolder, Hook: func(vfs.Event) {
			if !elects.Load() {
				crash()
			}
		}})
	}
	k.start(1, 2, 3)
	return crashes
}

// fetchAsKafka asks the leader as a broker of Kafka whose log ends at an offset and epoch.
func (c *cluster) fetchAsKafka(leader int32, offset int64, epoch int32) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchRequestTopicPartition()
	_, p.CurrentLeaderEpoch = c.nodes[leader].quorum.Leader()
	p.FetchOffset, p.LastFetchedEpoch = offset, epoch
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.Topics = 500, []kmsg.FetchRequestTopic{{TopicID: [16]byte{15: 1}, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return ask[*kmsg.FetchResponse](c.dial(hostOf(leader)+":9093"), 17, req).Topics[0].Partitions[0]
}

func TestEmptyObserverGetsTheVoters(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		if p := c.fetchAsKafka(c.active(), 0, 0); p.SnapshotID.EndOffset <= 1 || len(p.RecordBatches) > 0 {
			t.Errorf("got %+v, want a snapshot", p)
		}
	})
}

func TestObserverThatIsAheadDiverges(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(t *testing.T, k *kafkaQuorum) {
		k.run(map[int32]part{1: {6, 2}, 2: {6, 2}, 3: {6, 2}})
		end := k.inspect(1).EndOffset
		k.start(1, 2, 3)
		for offset, epoch := range map[int64]int32{end + 1: 1, end + 1000: 1, end - 3: 2} {
			if p := k.fetchAsKafka(k.active(), offset, epoch); p.ErrorCode != 0 || p.DivergingEpoch.Epoch != 1 || p.DivergingEpoch.EndOffset != end {
				t.Errorf("at offset %d of epoch %d: %+v", offset, epoch, p)
			}
		}
	})
}

// A new leader may know less to be committed than the last one has told.
func TestHighWatermarkOfObserversNeverFalls(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old, img := c.active(), c.image()
		for _, id := range c.others(old) {
			c.world(id).faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: metadataSegment, Count: 1, Delay: 3 * time.Second})
		}
		c.kill(old)
		var leader int32
		c.await("a new leader", func() bool {
			leader, _ = c.nodes[c.running()[0]].quorum.Leader()
			return leader >= 0 && leader != old
		})
		if p := c.fetchAsKafka(leader, img.Offset+1, img.Epoch); p.ErrorCode != 0 || p.HighWatermark != -1 {
			t.Errorf("before the first commit of the epoch: %+v", p)
		}
	})
}
