package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/answers"
)

// Each test with a fixture also compares its answers with the table in package answers.

// A coordinator passes on the error of its log, whatever request it is working on.
func TestClientsExpectEachFailureOfACoordinator(t *testing.T) {
	failures := []error{&logfile.CorruptError{}}
	for _, s := range sentinels {
		switch s.code {
		case protocol.PolicyViolation, protocol.OutOfOrderSequenceNumber: // an internal topic has no mirror and no sequences
		case protocol.InvalidProducerEpoch, protocol.InvalidTxnState, protocol.TransactionCoordinatorFenced: // these are for the producer of a transaction
		default:
			failures = append(failures, s.err)
		}
	}
	for _, err := range failures {
		for _, key := range []kmsg.Key{
			kmsg.JoinGroup, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn,
			kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
		} {
			if c := CoordinatorCode(fmt.Errorf("append: %w", err)); !answers.Expected(key, c) && c != protocol.UnknownServerError {
				t.Errorf("%s gets %s for: %v", key.Name(), c.Name(), err)
				break
			}
		}
	}
}

func TestOutdatedCoordinatorOfAGroupGivesNoFatalAnswer(t *testing.T) {
	withNode(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}, func(t *testing.T, x *fixture) {
		x.coordinated("g")
		join := &kmsg.JoinGroupRequest{
			Group: "g", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000, InstanceID: new("one"), ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}
		generation := ask[*kmsg.JoinGroupResponse](x, 9, join).Generation
		beat := &kmsg.HeartbeatRequest{Group: "g", Generation: generation, MemberID: "of-the-next-coordinator", InstanceID: new("one")}
		commit := commitRequest("g", "t", x.topic("t", 1), 5)
		commit.Generation, commit.MemberID, commit.InstanceID = generation, beat.MemberID, beat.InstanceID
		for outdated, want := range map[bool]protocol.Code{false: protocol.FencedInstanceID, true: protocol.NotCoordinator} {
			x.outdated.Store(outdated)
			wantCode(t, "heartbeat", ask[*kmsg.HeartbeatResponse](x, 4, beat).ErrorCode, want)
			wantCode(t, "commit", ask[*kmsg.OffsetCommitResponse](x, 9, commit).Topics[0].Partitions[0].ErrorCode, want)
		}
	})
}

func TestListGroupsWithCommittedOffsets(t *testing.T) {
	withNode(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}, func(t *testing.T, x *fixture) {
		x.coordinated("idle", "reader")
		ask[*kmsg.OffsetCommitResponse](x, 9, commitRequest("reader", "t", x.topic("t", 1), 5))
		ask[*kmsg.JoinGroupResponse](x, 3, &kmsg.JoinGroupRequest{
			Group: "idle", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		})
		for body, want := range map[string]string{
			"\x01\x01\x00\x00":             "[idle reader]",
			"\x01\x01\x01\x00":             "[reader]",
			"\x01\x02\x06share\x01\x00":    "[]",
			"\x01\x01\x01\x01\x07\x01\x00": "[reader]", // with an unknown tagged field
			"\x01\x01\x01\x00\x09":         "[reader]", // with a trailing byte
		} {
			resp, err := x.do(context.Background(), listGroups6{&kmsg.ListGroupsRequest{Version: 6}, body})
			x.must(err)
			var listed []string
			for _, g := range resp.(*kmsg.ListGroupsResponse).Groups {
				listed = append(listed, g.Group)
			}
			if fmt.Sprint(listed) != want {
				t.Errorf("%q: %v, want %s", body, listed, want)
			}
		}
	})
}

// listGroups6 is a request that kmsg cannot encode.
type listGroups6 struct {
	*kmsg.ListGroupsRequest
	body string
}

func (r listGroups6) AppendTo(dst []byte) []byte { return append(dst, r.body...) }

func TestMetadataIgnoresATopicWithoutNameAndID(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("a", 1)
		resp := ask[*kmsg.MetadataResponse](x, 13, &kmsg.MetadataRequest{Topics: make([]kmsg.MetadataRequestTopic, 1)})
		if resp.ErrorCode != 0 || len(resp.Topics) != 0 || len(resp.Brokers) != 1 {
			t.Errorf("%+v", resp)
		}
	})
}

func TestFetchOfNothingGetsNoSession(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		req := fetchOf(12, fetchPart{topic: "missing"})
		req.SessionEpoch = protocol.SessionInitial
		if resp := ask[*kmsg.FetchResponse](x, 12, req); resp.SessionID != 0 || x.h.Sessions.partitions != 0 {
			t.Errorf("session %d, with %d partitions", resp.SessionID, x.h.Sessions.partitions)
		}
	})
}
