package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// connect sends the next requests on a new connection of a user, whose client id is USER-app.
func (x *fixture) connect(user, address string) {
	x.principal, x.clientID = "User:"+user, user+"-app"
	x.session = &Session{Peer: netip.MustParseAddrPort(address + ":1234"), ClientSoftwareName: "lib", ClientSoftwareVersion: "1"}
}

// report returns the answer to a query, also as its JSON.
func (x *fixture) report(q facts.Query) (r facts.Report, text string) {
	x.Helper()
	query, _ := json.Marshal(q)
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.FactsTag, query)
	value, _ := protocol.Tag(&ask[*kmsg.MetadataResponse](x, 12, req).UnknownTags, protocol.FactsTag)
	x.must(json.Unmarshal(value, &r))
	return r, string(value)
}

// wantEvents compares kind, client id, error, client's reason, offsets and the start of a rebalance.
func (x *fixture) wantEvents(of activity.Resource, want ...string) []facts.Event {
	x.Helper()
	var got []string
	events := x.h.Activity.Events(of)
	for _, e := range events {
		line := fmt.Sprintln(e.Kind, e.Client.ID, e.Error, e.Reason)
		if e.Offsets.Topic != "" {
			line += fmt.Sprintf("%d>%d", e.Offsets.From, e.Offsets.To)
		}
		if e.Rebalance {
			line += "rebalance"
		}
		got = append(got, strings.Join(strings.Fields(line), " "))
	}
	if !slices.Equal(got, want) {
		x.Fatalf("the events of %v are\n%q, want\n%q", of, got, want)
	}
	return events
}

func (x *fixture) initTransactions(id string) *kmsg.InitProducerIDResponse {
	x.h.CreateInternalTopic(x.Context(), coordinatorTopics[coordinatesTransactions])
	advanceClock(time.Second)
	return ask[*kmsg.InitProducerIDResponse](x, 4, &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 10_000, ProducerID: -1, ProducerEpoch: -1})
}

func TestFactsRights(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("orders", 1, "max.message.bytes", "200")
		ledger := x.topic("ledger", 1)
		x.coordinated("shop", "audits")
		x.h.TotalLag = func() (none facts.LagSeries) { return none }
		var rights []acl.Binding
		allow := func(user string, op acl.Operation, t acl.ResourceType, name string) {
			rights = append(rights, acl.Binding{Type: t, Name: name, Pattern: acl.Literal, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow})
		}
		allow("shop", acl.Write, acl.Topic, "orders")
		allow("shop", acl.Read, acl.Group, "shop")
		allow("operator", acl.Describe, acl.Cluster, acl.ClusterName)
		allow("operator", acl.Describe, acl.Topic, "orders")
		x.h.Authorizer = &acl.Authorizer{SuperUsers: []string{"User:bank"}}
		x.h.Authorizer.Load(slices.Values(rights))

		x.connect("bank", "10.0.0.2")
		x.produce("ledger", 0, batch("v"))
		ask[*kmsg.FetchResponse](x, 12, fetchOf(12, fetchPart{topic: "orders"}))
		ask[*kmsg.ProduceResponse](x, 9, produceTo("orders", 0, sized(300)))
		for _, group := range []string{"shop", "audits"} {
			ask[*kmsg.OffsetCommitResponse](x, 8, commitRequest(group, "ledger", ledger, 1))
			ask[*kmsg.OffsetCommitResponse](x, 8, commitRequest(group, "ledger", ledger, 0))
		}
		x.initTransactions("transfers")

		x.connect("stranger", "10.0.0.3")
		ask[*kmsg.ProduceResponse](x, 9, produceTo("orders", 0, batch("v")))
		badAcks := produceTo("orders", 0, batch("v"))
		badAcks.Acks = 7
		ask[*kmsg.ProduceResponse](x, 9, badAcks)
		ask[*kmsg.HeartbeatResponse](x, 4, &kmsg.HeartbeatRequest{Group: "shop"})

		x.connect("shop", "10.0.0.1")
		x.produce("orders", 0, batch("v"))
		ask[*kmsg.MetadataResponse](x, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("payments")}}})
		ask[*kmsg.HeartbeatResponse](x, 4, &kmsg.HeartbeatRequest{Group: "reports"})
		// An id must not be a way to learn a name.
		ask[*kmsg.MetadataResponse](x, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: ledger}}})
		ask[*kmsg.FetchResponse](x, 13, fetchOf(13, fetchPart{id: ledger}))
		ask[*kmsg.ProduceResponse](x, 13, withIDs(produceTo("", 0, batch("v")), ledger))
		ask[*kmsg.OffsetCommitResponse](x, 10, commitRequest("shop", "", ledger, 1))
		ask[*kmsg.DeleteTopicsResponse](x, 6, &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: ledger}}})

		all := facts.Query{
			Topics: []string{"orders", "ledger"}, Groups: []string{"shop", "audits"}, TransactionalIDs: []string{"transfers"},
			Clients: true, Denials: true, TotalLag: true,
		}
		others := []string{"ledger", "audits", "transfers", "offsets_reset"}
		private := []string{"10.0.0.2", "stranger", "the record batch has", "total_lags"}
		own := []string{"orders", "10.0.0.1", "payments", "reports", "bank-app", "MESSAGE_TOO_LARGE"}
		everything := slices.Concat(others, private, own)
		for _, c := range []struct {
			user string
			sees []string
		}{{"shop", own}, {"nobody", nil}, {"operator", slices.Concat(own, private)}, {"bank", everything}} {
			x.connect(c.user, "10.0.0.4")
			_, text := x.report(all)
			for _, word := range everything {
				if want := slices.Contains(c.sees, word); strings.Contains(text, word) != want {
					t.Errorf("%s should see %q: %v\n%s", c.user, word, want, text)
				}
			}
		}
		x.wantEvents(activity.User("User:nobody")) // asking is no denial
	})
}

func TestEventsOfClassicGroup(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.coordinated("g")
		join := func() string {
			j := ask[*kmsg.JoinGroupResponse](x, 9, joinRequest(ask[*kmsg.JoinGroupResponse](x, 9, joinRequest("")).MemberID))
			ask[*kmsg.SyncGroupResponse](x, 5, syncRequest(j, "all"))
			return j.MemberID
		}
		member := join()
		ask[*kmsg.JoinGroupResponse](x, 9, joinRequest(member))
		x.connect("new", "10.0.0.2")
		for range 2 {
			other := joinRequest("")
			other.Protocols[0].Name = "sticky"
			ask[*kmsg.JoinGroupResponse](x, 9, other)
		}
		ask[*kmsg.LeaveGroupResponse](x, 5, &kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member, Reason: new("slow\x1b")}}})
		member = join()
		advanceClock(11 * time.Second)
		ask[*kmsg.HeartbeatResponse](x, 4, &kmsg.HeartbeatRequest{Group: "g", MemberID: member})
		ask[*kmsg.DeleteGroupsResponse](x, 2, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
		events := x.wantEvents(activity.Group("g"),
			"member_joined test rebalance", "member_rejoined test rebalance", "refused new-app INCONSISTENT_GROUP_PROTOCOL", `member_left test slow\x1b rebalance`,
			"member_joined new-app rebalance", "member_timed_out new-app rebalance", "refused new-app UNKNOWN_MEMBER_ID", "group_deleted new-app")
		if e := events[2]; e.Count != 2 || !strings.Contains(e.Detail, "[sticky]") || !strings.Contains(e.Detail, "[range]") {
			t.Errorf("the refusal is %+v", e)
		}
		if n := x.h.Groups.Rebalances().Classic.Load(); n != 3 {
			t.Errorf("%d rebalances, want 3", n)
		}
	})
}

func TestEventsOfGroupsWithEpochs(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("a", 1)
		x.coordinated("g", "q")
		beat := joinConsumer("g", "one", "a", "b")
		send := func() { beat.MemberEpoch = ask[*kmsg.ConsumerGroupHeartbeatResponse](x, 1, beat).MemberEpoch }
		send()
		send()
		x.topic("b", 1)
		send()
		beat.SubscribedTopicNames = []string{"a"}
		send()
		beat.MemberEpoch = -1
		send()
		beat = joinConsumer("g", "two", "a")
		send()
		ask[*kmsg.ShareGroupHeartbeatResponse](x, 1, &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "one", SubscribedTopicNames: []string{"a"}})
		advanceClock(time.Minute)
		events := x.wantEvents(activity.Group("g"), "member_joined test rebalance", "group_changed rebalance", "member_rejoined test rebalance",
			"member_left test rebalance", "member_joined test rebalance", "member_timed_out test rebalance")
		if e, n := events[5], x.h.Groups.Rebalances().Consumer.Load(); e.Client.User != Anonymous || e.PollIntervalMs != 60_000 || n != 6 {
			t.Errorf("%d rebalances, the last: %+v", n, e)
		}
		ask[*kmsg.AlterShareGroupOffsetsResponse](x, 0, &kmsg.AlterShareGroupOffsetsRequest{
			GroupID: "q", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "a", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)}},
		})
		x.wantEvents(activity.Group("q"), "member_joined test rebalance", "member_timed_out test rebalance", "offsets_reset test -1>0")
	})
}

func TestEventsOfOffsets(t *testing.T) {
	withNode(t, map[string]string{"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000"}, func(t *testing.T, x *fixture) {
		id := x.topic("a", 2)
		x.coordinated("g", "alone")
		beat := joinConsumer("g", "one", "a")
		commit := commitRequest("g", "a", id, 5, 5)
		commit.MemberID, commit.Generation = "one", ask[*kmsg.ConsumerGroupHeartbeatResponse](x, 1, beat).MemberEpoch
		ask[*kmsg.OffsetCommitResponse](x, 9, commit)
		if r, _ := x.report(facts.Query{Groups: []string{"g"}}); !r.Groups["g"].OffsetsExpire.IsZero() || r.Groups["g"].Since.IsZero() {
			t.Errorf("a group with a member: %+v", r.Groups)
		}
		beat.MemberEpoch = -1
		ask[*kmsg.ConsumerGroupHeartbeatResponse](x, 1, beat)
		for _, offset := range []int64{20, 30, 2} {
			ask[*kmsg.OffsetCommitResponse](x, 9, commitRequest("g", "a", id, 6, offset))
			ask[*kmsg.OffsetCommitResponse](x, 9, commitRequest("alone", "a", id, offset))
		}
		x.wantEvents(activity.Group("alone"), "offsets_reset test 30>2")
		ask[*kmsg.OffsetDeleteResponse](x, 0, &kmsg.OffsetDeleteRequest{
			Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "a", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}},
		})
		if r, _ := x.report(facts.Query{Groups: []string{"g"}}); r.Groups["g"].OffsetsExpire.Sub(r.Groups["g"].LastCommit) != time.Minute {
			t.Errorf("an empty group: %+v", r.Groups)
		}
		advanceClock(2 * time.Minute)
		x.wantEvents(activity.Group("g"), "member_joined test rebalance", "member_left test rebalance",
			"offsets_reset test 5>20", "offsets_reset test 30>2", "offsets_deleted test 6>-1", "offsets_expired 2>-1")
	})
}

func TestEventsOfTopic(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		ask[*kmsg.MetadataResponse](x, 12, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("a")}}})
		x.produce("a", 0, batch("1", "2", "3", "4", "5"))
		if r, _ := x.report(facts.Query{Topics: []string{"a"}}); r.Topics["a"].Partitions[0].RecordRate != 0.5 || r.Topics["a"].Partitions[1].RecordRate != 0 {
			t.Errorf("the partitions are %+v", r.Topics["a"].Partitions)
		}
		ask[*kmsg.DeleteRecordsResponse](x, 2, &kmsg.DeleteRecordsRequest{
			TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "a", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 3}}}},
		})
		for _, offset := range []int64{1, 5, math.MaxInt64, 5} {
			ask[*kmsg.FetchResponse](x, 12, fetchOf(12, fetchPart{topic: "a", offset: offset}))
			advanceClock(time.Second)
		}
		ask[*kmsg.DeleteTopicsResponse](x, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"a"}, TimeoutMillis: 1000})
		ask[*kmsg.CreateTopicsResponse](x, 7, &kmsg.CreateTopicsRequest{
			ValidateOnly: true, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: 1, ReplicationFactor: 1}},
		})
		x.wantEvents(activity.Topic("a"),
			"topic_auto_created test", "records_deleted test 0>3", "refused test OFFSET_OUT_OF_RANGE", "offsets_skipped test 1>5", "topic_deleted test")
	})
}

func TestEventOfRemovedProtection(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("a", 1)
		for _, c := range []struct {
			value        string
			validateOnly bool
		}{{"false", true}, {"perhaps", false}, {"false", false}} {
			ask[*kmsg.IncrementalAlterConfigsResponse](x, 1, &kmsg.IncrementalAlterConfigsRequest{
				ValidateOnly: c.validateOnly,
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a",
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "ottla.protected", Value: &c.value}},
				}},
			})
		}
		x.wantEvents(activity.Topic("a"), "topic_created test", "protection_removed test")
	})
}

func TestEventsOfFencedProducer(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		first := x.initTransactions("id")
		x.clientID = "second"
		x.initTransactions("id")
		x.clientID = "test"
		ask[*kmsg.EndTxnResponse](x, 3, &kmsg.EndTxnRequest{TransactionalID: "id", ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch})
		x.wantEvents(activity.Transaction("id"), "producer_started test", "producer_started second", "refused test PRODUCER_FENCED")
		counted := map[protocol.Code]int64{}
		x.h.Metrics.API(int16(kmsg.EndTxn)).EachError(func(code int16, n int64) { counted[protocol.Code(code)] = n })
		if len(counted) != 1 || counted[protocol.ProducerFenced] != 1 {
			t.Errorf("the counted errors are %v", counted)
		}
	})
}

// A coordinator that wakes from a pause has not seen the epoch that its successor gave to the producer.
func TestOutdatedCoordinatorFencesNobody(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		p := x.initTransactions("id")
		end := &kmsg.EndTxnRequest{TransactionalID: "id", ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch + 1, Commit: true}
		for outdated, want := range map[bool]protocol.Code{true: protocol.NotCoordinator, false: protocol.ProducerFenced} {
			x.outdated.Store(outdated)
			if got := protocol.Code(ask[*kmsg.EndTxnResponse](x, 3, end).ErrorCode); got != want {
				t.Errorf("outdated %t: %v, want %v", outdated, got, want)
			}
		}
	})
}

func TestEventOfTimedOutTransaction(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("a", 1)
		p := x.initTransactions("id")
		ask[*kmsg.AddPartitionsToTxnResponse](x, 3, &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: "id", ProducerID: p.ProducerID, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "a", Partitions: []int32{0}}},
		})
		advanceClock(time.Minute)
		x.wantEvents(activity.Transaction("id"), "producer_started test", "transaction_timed_out")
	})
}

func TestRefusalQuotesNoConfig(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		x.topic("a", 1)
		ask[*kmsg.AlterConfigsResponse](x, 2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("secret")}},
		}}})
		if _, text := x.report(facts.Query{Clients: true}); !strings.Contains(text, "INVALID_CONFIG") || strings.Contains(text, "secret") {
			t.Error(text)
		}
	})
}

func TestRefusalNamesTheLimitOfConfigs(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		ask[*kmsg.AlterConfigsResponse](x, 2, &kmsg.AlterConfigsRequest{Resources: listOf(10_001, func(i int) kmsg.AlterConfigsRequestResource {
			return kmsg.AlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: fmt.Sprint(i),
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: new("45000")}},
			}
		})})
		if _, text := x.report(facts.Query{Clients: true}); !strings.Contains(text, "At most 10000 groups") {
			t.Error(text)
		}
	})
}

func TestRefusalQuotesNoRecord(t *testing.T) {
	err := &record.InvalidError{Kind: record.InvalidRecord, Records: []record.RecordError{{
		Message: `The value does not fit schema 1: "secret" is no number`, Summary: "The value does not fit schema 1",
	}}}
	if got := detailOf(err); got != "The value does not fit schema 1" {
		t.Error(got)
	}
}

func TestRemedyOfABatchGoesFirst(t *testing.T) {
	if got := remedyOf(&record.InvalidError{Kind: record.InvalidRecord, Remedy: "send less"}); got != "send less" {
		t.Error(got)
	}
}

func TestUnknownServerErrorIsLogged(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		var lines bytes.Buffer
		log := slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
		x.h.Activity = activity.New(1<<20, time.Now, log)
		x.topic("a", 1)
		want := func(cause string) {
			t.Helper()
			if got := lines.String(); !strings.Contains(got, cause) || !strings.Contains(got, "remedy=") {
				t.Errorf("the log lacks %q or a remedy: %s", cause, got)
			}
			lines.Reset()
		}
		fetch := fetchOf(12, fetchPart{topic: "a"})
		fetch.IsolationLevel = 7
		ask[*kmsg.FetchResponse](x, 12, fetch)
		want("isolation level")
		x.h.Log = log
		broken := &Request{Header: protocol.RequestHeader{Key: int16(kmsg.CreateTopics), Version: 7}, Principal: "User:ann", Session: &Session{Controller: true}}
		x.h.handleInner(x.Context(), broken, newEnvelope(broken, true, []byte{9}))
		want("request=CreateTopics")
		LoggedCoordinatorCode(log, "offsets")(storage.ErrBatchTooLarge)
		want("raise max.message.bytes")
		LoggedCoordinatorCode(log, "offsets")(errors.New("unheard of"))
		want("unheard of")
	})
}
