package raft

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// maxFetchWait bounds how long a Fetch of the metadata log waits.
const maxFetchWait = 10 * time.Second

// noEpoch as both epochs of a Fetch says that the sender has no log. Every
// controller answers with the id of its newest snapshot.
const noEpoch = -1

// Fetch answers an observer's Fetch of the metadata log (KIP-595). It sends
// committed batches only, at most 1 MiB unless the first one is larger. An error
// is one of the disk. It may be called after Start.
func (t *Transport) Fetch(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	resp := kmsg.NewPtrFetchResponse()
	valid := len(req.Topics) == 1 && (req.Topics[0].Topic == Topic || req.Topics[0].TopicID == metadataTopicID) &&
		len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	if resp.ErrorCode = int16(t.checkRequest(max(req.ReplicaID, req.ReplicaState.ID), req.ClusterID, valid)); resp.ErrorCode != 0 {
		return resp, nil
	}
	n, asked := t.node.Load(), &req.Topics[0].Partitions[0]
	resp.Topics = []kmsg.FetchResponseTopic{{Topic: Topic, TopicID: metadataTopicID, Partitions: []kmsg.FetchResponseTopicPartition{kmsg.NewFetchResponseTopicPartition()}}}
	p := &resp.Topics[0].Partitions[0]
	if req.MaxWaitMillis < 0 {
		p.ErrorCode = int16(protocol.InvalidRequest)
		return resp, nil
	}
	if asked.CurrentLeaderEpoch == noEpoch && asked.LastFetchedEpoch == noEpoch {
		newest := n.offerSnapshot()
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = newest.EndOffset, newest.Epoch
		return resp, nil
	}
	n.post(func(c *core) {
		c.observerFetched(ReplicaKey{max(req.ReplicaID, req.ReplicaState.ID), asked.ReplicaDirectoryID}, asked.FetchOffset)
	})
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	defer cancel()
	v, err := t.answerFetch(ctx, asked, p, int(min(req.MaxBytes, maxMessageBytes)))
	if leader := v.voter(v.leader); leader != nil {
		e, _ := t.endpointOf(leader.Endpoints)
		resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: v.leader, Host: e.Host, Port: int32(e.Port)}}
	}
	return resp, err
}

// answerFetch fills p when there is something new, or when ctx is done.
func (t *Transport) answerFetch(ctx context.Context, asked *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition, maxBytes int) (*view, error) {
	n := t.node.Load()
	refused := func(v *view) bool { return t.checkLeader(v, asked.CurrentLeaderEpoch) != protocol.None }
	v := n.await(ctx, func(v *view) bool {
		return refused(v) || v.applied.term == v.epoch && v.applied.offset > asked.FetchOffset
	})
	// The first voters are in no batch, and Kafka's brokers do not fetch the snapshot 0-0.
	needsVoters := asked.FetchOffset == 0 && n.KRaftVersion() > 0 && n.applier.source != nil
	if needsVoters && !refused(v) && v.snapshot.EndOffset == 0 {
		n.await(ctx, func(v *view) bool { return v.applied.index > 1 })
		n.post((*core).snapshotSoon)
		v = n.await(ctx, func(v *view) bool { return refused(v) || v.snapshot.EndOffset > 0 })
	}
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, p.HighWatermark = v.leader, v.epoch, v.applied.offset
	p.ErrorCode, p.RecordBatches = int16(t.checkLeader(v, asked.CurrentLeaderEpoch)), []byte{}
	switch {
	case p.ErrorCode != 0:
	case v.applied.term != v.epoch || needsVoters && v.snapshot.EndOffset == 0:
		p.HighWatermark = -1 // the last leader may have told a higher one, and Kafka's brokers end if it falls
	case needsVoters:
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = v.snapshot.EndOffset, v.snapshot.Epoch
	case asked.LastFetchedEpoch == v.epoch && asked.FetchOffset > v.applied.offset && n.hasCommittedAfter(v.applied):
		// The other voters commit without the leader's disk, so one that was just removed can be ahead of it.
	default:
		diverges, err := n.store.read(asked, p, maxBytes)
		if diverges {
			<-ctx.Done() // brokers of earlier releases ask again at once
		}
		return v, err
	}
	return v, nil
}

func (n *Node) hasCommittedAfter(at anchor) bool {
	var committed uint64
	err := n.do(func(c *core) error {
		committed = c.raw.BasicStatus().GetCommit()
		return nil
	})
	return err == nil && committed > at.index
}

// offerSnapshot returns the newest snapshot for a node without a log. A single static voter has
// no file 0-0, so it makes another, and that node asks again.
func (n *Node) offerSnapshot() SnapshotID {
	newest := n.store.newestSnapshot().id
	if !n.store.has(newest) {
		n.post((*core).snapshotSoon)
	}
	return newest
}

// snapshotSoon makes a snapshot due, if the cluster has records. The first entry is a LeaderChange.
func (c *core) snapshotSoon() {
	if c.applied.index > 1 && !slices.ContainsFunc(c.toApply, func(task *applyTask) bool { return task.saveVoters }) {
		c.toApply = append(c.toApply, &applyTask{saveVoters: true})
	}
}

func (t *Transport) checkRequest(sender int32, clusterID *string, valid bool) protocol.Code {
	switch {
	case clusterID != nil && *clusterID != t.self.Load().ClusterID:
		t.logRefusal(foreign(sender, *clusterID, &t.self.Load().identity))
		return protocol.InconsistentClusterID
	case !valid:
		return protocol.InvalidRequest
	}
	return protocol.None
}

// checkLeader checks that this node leads an epoch.
func (t *Transport) checkLeader(v *view, epoch int32) protocol.Code {
	switch {
	case epoch < v.epoch:
		return protocol.FencedLeaderEpoch
	case epoch > v.epoch:
		return protocol.UnknownLeaderEpoch
	case v.leader != t.o.NodeID:
		return protocol.NotLeaderOrFollower
	}
	return protocol.None
}

// read fills p with the batches below its high watermark, or with the id of the
// snapshot that has replaced them. The log of a broker of Kafka diverges if a
// controller of Kafka has sent it batches that were never committed.
func (s *store) read(asked *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition, maxBytes int) (diverges bool, err error) {
	s.mu.Lock()
	at, found := s.index.find(asked.FetchOffset)
	end, known := s.index.endOfTerm(asked.LastFetchedEpoch)
	start, newest := s.index.before.offset, s.newest.id
	s.mu.Unlock()
	p.LogStartOffset = start
	switch {
	case asked.FetchOffset < start || !known && start > 0:
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = newest.EndOffset, newest.Epoch
		return newest.EndOffset <= asked.FetchOffset, nil
	case known && asked.LastFetchedEpoch < p.CurrentLeader.LeaderEpoch && (end.term < asked.LastFetchedEpoch || end.offset < asked.FetchOffset):
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = end.term, end.offset
		return true, nil
	case !found || at.term != asked.LastFetchedEpoch:
		p.ErrorCode = int16(protocol.OffsetOutOfRange)
	case asked.FetchOffset < p.HighWatermark && maxBytes < 0:
		p.ErrorCode = int16(protocol.UnknownServerError) // as Kafka
	case asked.FetchOffset < p.HighWatermark:
		for batch, err := range s.log.Batches(asked.FetchOffset, p.HighWatermark) {
			if err != nil {
				xsync.Signal(s.readFailed)
				return false, err
			}
			if len(p.RecordBatches) > 0 && len(p.RecordBatches)+len(batch) > maxBytes {
				break
			}
			p.RecordBatches = append(p.RecordBatches, batch...)
		}
	}
	return false, nil
}

// FetchSnapshot answers with at most 1 MiB of a snapshot's file (KIP-630). Every
// controller answers for the leader epoch -1: a new cluster has no leader before
// its voters have the first snapshot. An error is one of the disk. It may be called
// after Start.
func (t *Transport) FetchSnapshot(req *kmsg.FetchSnapshotRequest) (*kmsg.FetchSnapshotResponse, error) {
	resp := kmsg.NewPtrFetchSnapshotResponse()
	valid := len(req.Topics) == 1 && req.Topics[0].Topic == Topic && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	if resp.ErrorCode = int16(t.checkRequest(req.ReplicaID, req.ClusterID, valid && req.MaxBytes >= 0)); resp.ErrorCode != 0 {
		return resp, nil
	}
	n, asked := t.node.Load(), &req.Topics[0].Partitions[0]
	v := n.view.Load()
	p := kmsg.NewFetchSnapshotResponseTopicPartition()
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = v.leader, v.epoch
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch, p.Position = asked.SnapshotID.EndOffset, asked.SnapshotID.Epoch, asked.Position
	if asked.CurrentLeaderEpoch >= 0 {
		p.ErrorCode = int16(t.checkLeader(v, asked.CurrentLeaderEpoch))
	}
	if p.ErrorCode == 0 {
		if err := n.store.readSnapshot(&p, int(min(req.MaxBytes, maxMessageBytes))); err != nil {
			return nil, err
		}
	}
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: Topic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{p}}}
	return resp, nil
}

// readSnapshot fills p with the bytes at its position.
func (s *store) readSnapshot(p *kmsg.FetchSnapshotResponseTopicPartition, maxBytes int) error {
	r, err := openBatches(s.fs, SnapshotID{p.SnapshotID.EndOffset, p.SnapshotID.Epoch}.file(s.folder))
	if errors.Is(err, fs.ErrNotExist) {
		p.ErrorCode = int16(protocol.SnapshotNotFound)
		return nil
	}
	if err != nil {
		return err
	}
	defer r.close()
	if p.Size = r.size; p.Position < 0 || p.Position >= r.size {
		p.ErrorCode = int16(protocol.PositionOutOfRange)
		return nil
	}
	p.Bytes, err = r.bytes(p.Position, maxBytes)
	return err
}
