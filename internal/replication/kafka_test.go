package replication

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

func TestKafkaIsAskedForItsLogStart(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		gone := kmsg.NewFetchResponseTopicPartition()
		gone.ErrorCode = int16(protocol.OffsetOutOfRange)
		x.send(x.response(gone))
		if key, _, _ := protocol.PeekRequestHeader(x.readFrame()); kmsg.Key(key) != kmsg.ListOffsets {
			x.Fatalf("the next request is %s", protocol.APIName(key))
		}
		x.send(x.frame(&kmsg.ListOffsetsResponse{Version: 7, Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 40}}}}}))
		x.wantFetch("next 0@40/-1")
	})
}

func TestKafkaSendsABatchOfAHeldPartition(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		x.reply("next 0@0/-1:held", x.backlog(0, 0))
		x.reply("next 0@3/5", x.records(0, 0, 5, 3))
	}, "replica.fetch.response.max.bytes=400000")
}

func TestKafkaDoesNotWaitWithoutPartitions(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.elect(0, 2, 5, 2)
		x.wantFetch("new 0@0/-1")
		refused := kmsg.NewFetchResponseTopicPartition()
		refused.ErrorCode = int16(protocol.UnknownLeaderEpoch)
		x.reply("next -0", refused)
		for range 5 {
			x.send(x.frame(&kmsg.FetchResponse{Version: protocol.FollowerFetchVersion}))
			if len(x.readFetch().Topics) > 0 {
				return
			}
		}
		x.Error("the follower sends empty fetches without a pause")
	})
}

func TestKafkaKeepsTheEpochOfAnUnchangedISR(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.kafka.Store(true)
		p := x.elect(0, 1, 0, 1)
		x.must(p.ReplicaFetched(replica.Member{ID: 2, Epoch: 9}, replica.Position{}))
		x.wantProposal("1/-1", "2/9")
		x.Commit(&metadata.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 9, Fenced: 1})
		x.decided <- protocol.IneligibleReplica
		x.wantProposal("1/-1")
		_, err := p.Append(x.batch(0, 0, nil), replica.AppendOptions{Acks: replica.AcksAll})
		x.must(err)
		x.decided <- protocol.None
		x.wantProposal()
		if p.HighWatermark() != 1 {
			x.Error("the high watermark waits for the refused replica")
		}
	})
}

func TestKafkaLetsNoReplicaLeave(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.kafka.Store(true)
		p := x.elect(0, 1, 0, 1, 2)
		x.Faults.Add(vfs.Rule{Op: vfs.OpWrite, Err: syscall.ENOSPC, Count: 1})
		if _, err := p.Append(x.batch(0, 0, nil), replica.AppendOptions{Acks: replica.AcksAll}); err == nil {
			x.Fatal("the disk is not full")
		}
		x.wantProposal()
		if p.Proposal() != nil {
			x.Error("the proposal blocks all later ones")
		}
	})
}

func TestKafkasFollowerLearnsOfADroppedPartition(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := (&Followers{Replicas: x.Replicas, Image: metadata.Empty, Config: func() *config.Broker { return x.Config }}).NewSession()
		defer s.Close()
		req := protocol.FetchRequest{ReplicaID: 2}
		req.Add(topicID, protocol.FetchPartition{})
		x.must(s.Fetch(x.Context(), &req))
		s.Release()
		err := s.Fetch(x.Context(), &protocol.FetchRequest{ReplicaID: 2, SessionID: s.ID(), SessionEpoch: 1})
		s.Release()
		if !errors.Is(err, protocol.FetchSessionIDNotFound) {
			x.Errorf("the session goes on without the partition: %v", err)
		}
	})
}
