package raft

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// fakeLeader is node 9. It answers an observer as Kafka does, unless ottla is set.
type fakeLeader struct {
	*testing.T
	mu        sync.Mutex
	ottla     bool
	old       bool // Kafka 3.8
	conns     []net.Conn
	epoch     int32
	log       []record.Batch // of one record each
	committed int
	snapshot  Seed
	fetches   int
}

func (k *fakeLeader) must(err error) {
	k.Helper()
	if err != nil {
		k.Fatal(err)
	}
}

// change edits the leader, and lets two seconds of the bubble pass.
func (k *fakeLeader) change(edit func()) {
	k.mu.Lock()
	edit()
	k.mu.Unlock()
	time.Sleep(2 * time.Second)
	synctest.Wait()
}

func (k *fakeLeader) add(batch record.Batch, err error) {
	k.must(err)
	stamp(batch, int64(len(k.log)), k.epoch)
	k.log = append(k.log, batch)
}

// elect begins an epoch in a new process, without what was not committed.
func (k *fakeLeader) elect() {
	for _, conn := range k.conns {
		conn.Close()
	}
	k.epoch, k.log = k.epoch+1, k.log[:k.committed]
	k.add(newLeaderChangeBatch(anchor{}, k.epoch, 0, 9, nil, nil))
}

func (k *fakeLeader) propose(name string) {
	k.add(newDataBatch(0, metadata.MaxLevel, topics(name)))
}

func (k *fakeLeader) commit(names ...string) {
	for _, name := range names {
		k.propose(name)
	}
	k.committed = len(k.log)
}

// trim replaces the log by a snapshot.
func (k *fakeLeader) trim(m snapshotMeta, names ...string) {
	k.commit("trimmed")
	m.id = SnapshotID{int64(k.committed), k.epoch}
	mem := vfs.NewMem()
	k.must(writeSnapshot(mem, "/", m, 0, slices.Values(topics(names...))))
	content, err := vfs.ReadFile(mem, m.id.file("/"))
	k.must(err)
	k.snapshot = Seed{ID: m.id, Content: content}
}

func (k *fakeLeader) dial(context.Context, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.conns = append(k.conns, ours)
	go k.serve(ours)
	return theirs, nil
}

func (k *fakeLeader) serve(conn net.Conn) {
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		frame := make([]byte, size)
		_, _ = io.ReadFull(conn, frame)
		h, body, _ := protocol.ParseRequestHeader(frame)
		req, err := protocol.Decode(h.Key, h.Version, body)
		if err != nil || h.Version > k.maxFetch() {
			conn.Close()
			return
		}
		resp, wait := k.answer(req)
		time.Sleep(wait)
		resp.SetVersion(h.Version)
		out := resp.AppendTo(protocol.AppendResponseHeader(nil, h.Key, h.Version, h.CorrelationID))
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(out))), out...))
	}
}

func (k *fakeLeader) maxFetch() int16 {
	if k.old {
		return fetchVersion - 1
	}
	return fetchVersion
}

func (k *fakeLeader) answer(req kmsg.Request) (_ kmsg.Response, wait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		p := k.fetch(&req.Topics[0].Partitions[0])
		if len(p.RecordBatches) == 0 {
			wait = time.Duration(req.MaxWaitMillis) * time.Millisecond
		}
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, wait
	case *kmsg.FetchSnapshotRequest:
		p := kmsg.FetchSnapshotResponseTopicPartition{Size: int64(len(k.snapshot.Content)), Bytes: k.snapshot.Content}
		if req.Topics[0].Partitions[0].CurrentLeaderEpoch != k.epoch {
			p.ErrorCode = int16(protocol.UnknownServerError)
		}
		return &kmsg.FetchSnapshotResponse{Topics: []kmsg.FetchSnapshotResponseTopic{{Partitions: []kmsg.FetchSnapshotResponseTopicPartition{p}}}}, 0
	}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Fetch.Int16(), MaxVersion: k.maxFetch()}}}, 0
}

func (k *fakeLeader) fetch(asked *kmsg.FetchRequestTopicPartition) kmsg.FetchResponseTopicPartition {
	k.fetches++
	p := kmsg.NewFetchResponseTopicPartition()
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, p.HighWatermark = 9, k.epoch, int64(k.committed)
	switch {
	case asked.LastFetchedEpoch < 0 && k.ottla:
	case asked.LastFetchedEpoch < 0 || asked.LastFetchedEpoch > asked.CurrentLeaderEpoch:
		p.ErrorCode = int16(protocol.InvalidRequest)
	case asked.CurrentLeaderEpoch != k.epoch:
		p.ErrorCode = int16(protocol.FencedLeaderEpoch)
	case asked.FetchOffset < k.snapshot.ID.EndOffset:
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = k.snapshot.ID.EndOffset, k.snapshot.ID.Epoch
	default:
		const limit = 333 // inside a batch
		all := slices.Concat(k.log[asked.FetchOffset:]...)
		p.RecordBatches = all[:min(len(all), limit)]
	}
	return p
}

func (k *fakeLeader) transport() *Transport {
	return NewTransport(TransportOptions{NodeID: 1, Log: quiet, Dial: k.dial, Bootstrap: []string{"leader:1"}, RequestTimeout: time.Second, FetchTimeout: time.Second})
}

// observe runs broker 1 during a function. want compares its topics.
func (k *fakeLeader) observe(mem vfs.FS, during func(n *Node, want func(string))) {
	transport := k.transport()
	o, state := testOptions(mem), newOwner()
	o.Observe, o.BrokerOnly, o.Send, o.SnapshotSource, o.Tick = true, true, transport.Send, state.source, 10*time.Millisecond
	if k.ottla {
		o.Seed = &k.snapshot
	}
	n := startNode(k.T, o, state)
	transport.Start(n, "cluster")
	k.change(func() {})
	during(n, func(names string) {
		k.Helper()
		if got := strings.Join(state.list(), " "); got != names || transport.KafkaLeads() == k.ottla {
			k.Errorf("topics %q, want %q; Kafka leads: %t", got, names, transport.KafkaLeads())
		}
	})
	transport.Close()
	k.change(func() {})
	closeNode(k.T, n)
}

func votersWithIDs(ids ...int32) *metadata.VotersRecord {
	r := &metadata.VotersRecord{}
	for _, id := range ids {
		r.Voters = append(r.Voters, newVoter(ReplicaKey{id, testOptions(nil).DirectoryID}, nil))
	}
	return r
}

func TestBrokerFollowsKafka(t *testing.T) {
	for name, m := range map[string]snapshotMeta{"static": {private: true, static: true}, "dynamic": {private: true, voters: votersWithIDs(8, 9)}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				k, mem := &fakeLeader{T: t}, vfs.NewMem()
				k.elect()
				if !m.static { // the broker was the first voter
					k.add(newVotersBatch(0, votersWithIDs(1), false))
					k.commit()
					k.add(newVotersBatch(0, m.voters, false))
				}
				k.observe(mem, func(n *Node, want func(string)) {
					k.change(func() { k.commit("a", "b", "c", "d", "e") })
					k.change(func() { k.propose("lost"); k.fetches = 0 })
					k.change(func() {
						if k.fetches > 30 {
							t.Errorf("%d fetches of a batch that is not committed", k.fetches)
						}
						k.elect()
						k.commit("f")
					})
					want("a b c d e f")
					if (n.KRaftVersion() == 0) != m.static {
						t.Errorf("kraft.version %d", n.KRaftVersion())
					}
				})
				k.observe(mem, func(_ *Node, want func(string)) {
					want("a b c d e f")
					k.change(func() { k.trim(m, "g"); k.commit("h") })
					want("g h")
				})
				for _, disk := range []*vfs.Mem{mem, vfs.NewMem()} {
					k.observe(disk, func(_ *Node, want func(string)) { want("g h") })
				}
			})
		})
	}
}

// The broker fetches from its applied offset, which a slow disk holds back. The leader may then offer
// a snapshot that is older than the batches that the broker has already taken.
func TestBrokerOnASlowDiskTakesNoOlderSnapshot(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k, disk := &fakeLeader{T: t}, vfs.NewFault(vfs.NewMem())
		k.elect()
		k.commit("a")
		k.observe(disk, func(_ *Node, want func(string)) {
			k.change(func() {
				k.trim(snapshotMeta{private: true, static: true}, "only-in-the-snapshot")
				older := k.snapshot
				k.snapshot = Seed{}
				k.commit("b")
				disk.Add(vfs.Rule{Op: vfs.OpSync, Path: ".log", Count: 1, Hook: func(vfs.Event) {
					k.mu.Lock()
					k.snapshot = older
					k.mu.Unlock()
					time.Sleep(time.Second)
				}})
			})
			k.change(func() {})
			want("a trimmed b")
		})
	})
}

func TestBrokerDropsTheUncommittedEndOfKafkasFolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k, mem, folder := &fakeLeader{T: t}, vfs.NewMem(), filepath.Join("data", TopicPartition)
		k.elect()
		k.commit("a")
		k.propose("lost")
		k.must(mem.MkdirAll(folder, 0o700))
		k.must(vfs.WriteFileAtomic(mem, filepath.Join(folder, "00000000000000000000.log"), slices.Concat(k.log...), 0o600))
		state := metadata.QuorumState{LeaderID: 9, LeaderEpoch: 1, VotedID: -1, Voters: []int32{9}}
		k.must(vfs.WriteFileAtomic(mem, filepath.Join(folder, quorumStateFile), state.Append(nil), 0o600))
		for _, kafkaLast := range []bool{true, false} {
			if f, _ := SurveyBroker(mem, "data", ReplicaKey{NodeID: 1}, record.NewCodecs()); f.Err != nil || f.KafkaLast != kafkaLast {
				t.Errorf("%+v", f)
			}
			k.observe(mem, func(_ *Node, want func(string)) { want("a") })
		}
		k.change(func() { k.elect(); k.commit("b") })
		k.observe(mem, func(_ *Node, want func(string)) { want("a b") })
	})
}

func TestBrokerStoresNoPrivateIndex(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k, mem, voters := &fakeLeader{T: t, ottla: true}, vfs.NewMem(), votersWithIDs(9)
		k.elect()
		k.trim(snapshotMeta{index: 100, voters: voters}, "a")
		k.observe(mem, func(n *Node, want func(string)) {
			wantTag := func(index uint64) {
				t.Helper()
				if s, err := loadSnapshot(mem, n.store.folder, n.store.newestSnapshot().id, n.store.codecs); err != nil || s.index != index {
					t.Errorf("the newest snapshot is %+v, %v; want the tag %d", s, err, index)
				}
			}
			k.change(func() { k.trim(snapshotMeta{index: 101, voters: voters}, "b") })
			want("b")
			if n.store.private.Load() {
				t.Error("a broker of Ottla's controllers numbers privately")
			}
			k.change(func() { k.ottla = false; k.elect(); k.commit("c") })
			want("b c")
			wantTag(0)
			k.change(func() { k.trim(snapshotMeta{index: 200, voters: voters}, "d"); k.commit("e") })
			want("d e")
			wantTag(0)
			k.change(func() { k.ottla = true; k.elect(); k.trim(snapshotMeta{index: 5, voters: voters}, "f"); k.commit("g") })
			want("f g")
			wantTag(5)
		})
		k.change(func() { k.trim(snapshotMeta{index: 3, voters: voters}, "h") }) // numbered anew meanwhile
		k.observe(mem, func(_ *Node, want func(string)) { want("h") })
	})
}

func TestOlderKafkaIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		transport := (&fakeLeader{T: t, old: true}).transport()
		_, err := transport.Bootstrap(t.Context(), "cluster", metadata.UUID{1}, true)
		for _, err := range []error{err, transport.CheckControllers(t.Context(), "cluster")} {
			if !errors.Is(err, errOldKafka) {
				t.Error(err)
			}
		}
	})
}

func TestQuorumIsRecoveredFromABrokerOfKafka(t *testing.T) {
	for _, m := range []snapshotMeta{{private: true, static: true}, {private: true, voters: votersWithIDs(8, 9)}} {
		bubble(t, func(t *testing.T) {
			k, mem := &fakeLeader{T: t}, vfs.NewMem()
			k.elect()
			k.trim(m)
			k.add(newDataBatch(0, 0, []metadata.Message{&metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.MaxLevel}}))
			k.commit("a")
			k.observe(mem, func(_ *Node, want func(string)) { want("a") })
			survivor, err := ReadSurvivor(testOptions(mem))
			k.must(err)
			k.must(survivor.Recover("data/backup", survivor.Image.Records()))
			state := newOwner()
			defer closeNode(t, startNode(t, testOptions(mem), state))
			<-state.leads
			if !slices.Equal(state.list(), []string{"a"}) {
				t.Errorf("topics %v", state.list())
			}
		})
	}
}
