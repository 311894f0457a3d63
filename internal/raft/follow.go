package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3/raftpb"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/xsync"
)

// follower copies the log to a node that is no voter.
//
//  1. It asks the controllers in turn until one names the leader.
//  2. It fetches from its applied offset. It takes committed batches only, so
//     what it has applied never diverges. Kafka also sends others.
//  3. It gives them to raft as the message that the leader would have sent to a
//     voter. So they are stored, applied and snapshotted by the same code, and
//     the node can become a voter at any time.
//
// A voter that has no leader fetches, too. It may have been removed without learning
// of it, and its broker must find the controller before the session ends.
//
// Rejected: observers as raft learners. Each broker would be a change of raft's
// configuration, for which Kafka's log has no record.
type follower struct {
	*Transport
	node  *Node
	epoch int32 // the last that a controller has named
	turn  int   // selects the next controller to ask
}

const (
	// fetchVersion is the newest of Kafka 3.9.
	fetchVersion = 17
	// commitBackoff is the first pause before batches that were not committed are fetched again.
	commitBackoff = 2 * time.Millisecond
	// searchBackoff is the longest pause of a node without a leader. It must be
	// well below a broker's session.
	searchBackoff = 100 * time.Millisecond
	// maxSnapshotBytes bounds a snapshot of another node, which is held in memory.
	maxSnapshotBytes = 1 << 30
)

var errNotOnePartition = errors.New("the response does not have exactly one partition")

func (f *follower) run(ctx context.Context) {
	addr, backoff := "", f.o.RetryBackoff
	for f.needed(ctx) {
		// A voter that was just removed knows leader and epoch. After a refusal it would forget them.
		before := f.node.view.Load()
		if before.leader >= 0 && before.epoch >= f.epoch {
			addr, _ = f.Addr(before.leader)
			f.epoch = before.epoch
		}
		if addr == "" {
			addr = f.next()
		}
		leader, err := f.follow(ctx, addr)
		if errors.Is(err, protocol.OffsetOutOfRange) {
			f.o.Log.Warn("the metadata log of this node is no part of the leader's log", "leader", addr, "remedy", RecoveryHint)
		} else if isDenied(err) {
			f.o.Log.Warn("a controller refuses this node", "controller", addr, "error", err)
		} else if err != nil {
			f.o.Log.Debug("the metadata log cannot be fetched", "from", addr, "error", err)
		}
		if v := f.node.view.Load(); v.leader >= 0 && !v.votes(f.node.core.self) && !before.votes(f.node.core.self) {
			f.node.post(func(c *core) { c.leaderLost(v.leader) })
			backoff = f.o.RetryBackoff
		}
		xsync.Sleep(ctx, backoff)
		addr, backoff = leader, f.longer(backoff, searchBackoff)
	}
}

// needed waits until the node must fetch. It returns false when ctx is done.
func (f *follower) needed(ctx context.Context) bool {
	self := f.node.core.self
	for ctx.Err() == nil {
		v := f.node.await(ctx, func(v *view) bool { return !v.votes(self) || v.leader < 0 && len(v.voters.Voters) > 1 })
		if !v.votes(self) || f.awaitBriefly(ctx, func(v *view) bool { return v.leader >= 0 || !v.votes(self) }).leader < 0 {
			break
		}
	}
	return ctx.Err() == nil
}

// awaitBriefly outlasts an ordinary election.
func (f *follower) awaitBriefly(ctx context.Context, fulfilled func(*view) bool) *view {
	ctx, cancel := context.WithTimeout(ctx, searchBackoff)
	defer cancel()
	return f.node.await(ctx, fulfilled)
}

// controllers returns the addresses of all known controllers.
func (f *follower) controllers() []string {
	addrs := slices.Clone(f.o.Bootstrap)
	for _, v := range f.node.view.Load().voters.Voters {
		if addr, _ := f.Addr(v.VoterID); !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func (f *follower) next() string {
	addrs := f.controllers()
	f.turn++
	return addrs[f.turn%len(addrs)]
}

// follow fetches from one controller until that fails or this node is a voter. It
// returns the leader's address if the controller named it.
func (f *follower) follow(ctx context.Context, addr string) (leader string, err error) {
	if at := slices.Index(f.controllers(), addr); at >= 0 {
		f.turn = at // after a failure another one is next
	}
	conn, kafka, err := f.connect(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for wait, pause := time.Duration(0), time.Duration(0); ; wait = f.o.FetchTimeout / 4 {
		from := f.node.view.Load().applied
		req := f.fetchRequest(f.self.Load().ClusterID, f.epoch, from)
		req.MaxWaitMillis = int32(wait.Milliseconds())
		p, err := f.fetch(ctx, conn, req)
		if err != nil {
			return "", err
		}
		if code := protocol.Code(p.ErrorCode); code != protocol.None {
			return f.hint(p), code
		}
		if p.DivergingEpoch.EndOffset >= 0 {
			return f.hint(p), protocol.OffsetOutOfRange
		}
		f.tell(p.CurrentLeader.LeaderID, addr)
		f.kafka.Store(kafka)
		if err := f.take(ctx, addr, from, p, kafka != nil); err != nil || f.node.view.Load().votes(f.node.core.self) {
			return "", err
		}
		// Kafka answers at once as long as it has batches that are not committed.
		if len(p.RecordBatches) > 0 && p.HighWatermark <= from.offset {
			pause = xsync.Backoff{First: commitBackoff, Max: searchBackoff}.After(pause)
			xsync.Sleep(ctx, pause)
		} else {
			pause = 0
		}
	}
}

// connect dials a controller, and finds out anew whether that runs Kafka.
func (f *follower) connect(ctx context.Context, addr string) (conn *interbroker.Conn, kafka *interbroker.Versions, err error) {
	dialing, cancel := context.WithTimeout(ctx, f.fetchTimeout()/2)
	defer cancel()
	if conn, err = f.dial(dialing, addr); err != nil {
		return nil, nil, err
	}
	probing, cancel := context.WithTimeout(ctx, f.fetchTimeout())
	defer cancel()
	p, kafka, err := f.probe(probing, conn, f.self.Load().ClusterID)
	if kafka != nil && !f.node.store.brokerOnly {
		err = errors.New("it runs Apache Kafka, which only a node without the controller role may follow")
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	if kafka != nil {
		f.hint(p)
	}
	return conn, kafka, nil
}

// hint takes the epoch that a refusal names, and returns the address of its leader, if any.
func (f *follower) hint(p *kmsg.FetchResponseTopicPartition) (leader string) {
	if p.CurrentLeader.LeaderEpoch >= f.node.view.Load().epoch {
		f.epoch = p.CurrentLeader.LeaderEpoch
		leader, _ = f.Addr(p.CurrentLeader.LeaderID)
	}
	return leader
}

// fetchTimeout is longer under Kafka, whose sessions and pauses are longer.
func (t *Transport) fetchTimeout() time.Duration {
	if t.KafkaLeads() {
		return 2 * t.o.FetchTimeout
	}
	return t.o.FetchTimeout
}

// fetchRequest returns a Fetch that does not wait.
func (t *Transport) fetchRequest(clusterID string, epoch int32, from anchor) *kmsg.FetchRequest {
	self := t.self.Load()
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch, p.ReplicaDirectoryID = epoch, from.offset, from.term, self.Key.DirectoryID
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ClusterID, req.ReplicaState.ID, req.MaxBytes = fetchVersion, &clusterID, self.Key.NodeID, t.o.FetchMaxBytes
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: metadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func (t *Transport) fetch(ctx context.Context, conn kmsg.Requestor, req *kmsg.FetchRequest) (*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, t.fetchTimeout())
	defer cancel()
	resp, err := req.RequestWith(ctx, conn)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, protocol.Code(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, errNotOnePartition
	}
	for _, b := range resp.Brokers {
		t.tell(b.NodeID, hostPort(b.Host, int(b.Port)))
	}
	return &resp.Topics[0].Partitions[0], nil
}

// take gives raft what the leader has sent, and waits a while for it to be applied.
func (f *follower) take(ctx context.Context, addr string, from anchor, p *kmsg.FetchResponseTopicPartition, kafka bool) error {
	if err := f.node.halt(f.node.checkGeneration(generationOf(p.HighWatermark))); err != nil {
		return err
	}
	m, end, err := appendMessage(from, p.RecordBatches, p.HighWatermark)
	var snap *snapshot
	if err == nil && p.SnapshotID.EndOffset > from.offset {
		end = p.SnapshotID.EndOffset
		if f.lacks(end) {
			snap, err = f.copySnapshot(ctx, addr, SnapshotID{end, p.SnapshotID.Epoch}, p.CurrentLeader.LeaderEpoch)
		}
	}
	if err != nil {
		return err
	}
	err = f.node.do(func(c *core) error {
		if kafka {
			c.numberPrivately()
		}
		if snap != nil && c.lacks(end) { // the node may have applied more during the copy
			if c.store.brokerOnly && findVoter(c.voters, c.id) == nil {
				c.numberSnapshot(snap, kafka)
			}
			m = &Message{Type: raftpb.MsgSnap.Enum(), Snapshot: snap.forRaft()}
		}
		// No link leads to a key without a directory id, so raft's answer is dropped.
		leader := ReplicaKey{NodeID: p.CurrentLeader.LeaderID}
		m.From, m.To, m.Term = new(leader.RaftID()), new(c.id), new(uint64(p.CurrentLeader.LeaderEpoch))
		c.step(leader, m)
		return nil
	})
	if err != nil {
		return err
	}
	// Only the next fetch shows that the leader is gone, and heartbeats must follow it.
	ctx, cancel := context.WithTimeout(ctx, f.o.FetchTimeout/8)
	defer cancel()
	f.node.await(ctx, func(v *view) bool { return v.applied.offset >= end })
	return nil
}

// lacks tells whether the node has use for a snapshot that ends at an offset.
func (f *follower) lacks(end int64) bool {
	var lacks bool
	err := f.node.do(func(c *core) error {
		lacks = c.lacks(end)
		return nil
	})
	return err == nil && lacks
}

// lacks also counts the entries that wait to be applied, because raft would not refuse an older snapshot
// that has got a private index. It is false while another snapshot waits.
func (c *core) lacks(end int64) bool {
	committed := c.raw.BasicStatus().GetCommit()
	if committed <= c.applied.index {
		return c.applied.offset < end
	}
	return c.restored <= c.applied.index && committed <= c.tip.index && c.tip.offset < end
}

// appendMessage returns the message that appends and commits the batches below a
// high watermark, and the offset after them.
func appendMessage(from anchor, batches []byte, highWatermark int64) (m *Message, end int64, err error) {
	m = &Message{Type: raftpb.MsgApp.Enum(), Index: new(from.index), LogTerm: new(uint64(from.term)), Commit: new(from.index)}
	for end = from.offset; len(batches) > 0 && end < highWatermark; {
		var batch record.Batch
		if batch, batches, err = record.Next(batches); err != nil {
			if end > from.offset {
				break // Kafka cuts a response at its limit of bytes
			}
			return nil, 0, err
		}
		if batch.BaseOffset() != end {
			return nil, 0, fmt.Errorf("a fetched batch has the offset %d, but %d is next", batch.BaseOffset(), end)
		}
		*m.Commit++
		e, err := raftEntry(*m.Commit, batch)
		if err != nil {
			return nil, 0, err
		}
		m.Entries, end = append(m.Entries, e), batch.NextOffset()
	}
	return m, end, nil
}

// copySnapshot stores the snapshot of a controller. Kafka needs its leader epoch.
func (t *Transport) copySnapshot(ctx context.Context, addr string, id SnapshotID, epoch int32) (*snapshot, error) {
	t.copying.Lock()
	defer t.copying.Unlock()
	n := t.node.Load()
	content, err := t.download(ctx, addr, t.self.Load().ClusterID, id, epoch)
	if err != nil {
		return nil, err
	}
	snap, _, err := parseSnapshot(id, content, n.store.codecs)
	if err == nil {
		err = n.ReceiveSnapshot(id, bytes.NewReader(content), int64(len(content)))
	}
	if err != nil {
		return nil, fmt.Errorf("the snapshot %s of %s: %w", id, addr, err)
	}
	t.o.Log.Info("a snapshot of the metadata was copied", "from", addr, "offset", id.EndOffset, "bytes", len(content))
	return snap, nil
}

// download reads the file of a snapshot with FetchSnapshot.
func (t *Transport) download(ctx context.Context, addr, clusterID string, id SnapshotID, epoch int32) (content []byte, err error) {
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID, req.ReplicaID, req.MaxBytes = &clusterID, t.o.NodeID, t.o.SnapshotMaxBytes
	req.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: Topic, Partitions: make([]kmsg.FetchSnapshotRequestTopicPartition, 1)}}
	part := &req.Topics[0].Partitions[0]
	part.CurrentLeaderEpoch, part.SnapshotID.EndOffset, part.SnapshotID.Epoch = epoch, id.EndOffset, id.Epoch
	for {
		p, err := t.downloadPart(ctx, conn, req)
		if err != nil {
			return nil, fmt.Errorf("the snapshot %s of %s: %w", id, addr, err)
		}
		content = append(content, p.Bytes...)
		if part.Position = int64(len(content)); part.Position >= p.Size {
			return content, nil
		}
	}
}

func (t *Transport) downloadPart(ctx context.Context, conn *interbroker.Conn, req *kmsg.FetchSnapshotRequest) (*kmsg.FetchSnapshotResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.RequestTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, conn)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, protocol.Code(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, errNotOnePartition
	}
	p := &resp.Topics[0].Partitions[0]
	switch {
	case p.ErrorCode != 0:
		return nil, protocol.Code(p.ErrorCode)
	case len(p.Bytes) == 0 || p.Size > maxSnapshotBytes:
		return nil, fmt.Errorf("a part has %d of %d bytes", len(p.Bytes), p.Size)
	}
	return p, nil
}

// including returns a snapshot message that raft accepts on this node. Raft
// ignores a snapshot whose configuration lacks the receiver, so an observer, or a
// voter that was added later, appears in it as a learner.
func (c *core) including(m *Message) *Message {
	meta := m.GetSnapshot().GetMetadata()
	voters := meta.GetConfState().GetVoters()
	if m.GetType() != raftpb.MsgSnap || slices.Contains(voters, c.id) {
		return m
	}
	if len(voters) == 0 { // raft needs one
		voters = []uint64{m.GetFrom()}
	}
	state := &raftpb.ConfState{Voters: voters, Learners: []uint64{c.id}, AutoLeave: new(false)}
	return &Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Snapshot: &raftpb.Snapshot{
		Data: m.GetSnapshot().GetData(), Metadata: &raftpb.SnapshotMetadata{Index: new(meta.GetIndex()), Term: new(meta.GetTerm()), ConfState: state},
	}}
}
