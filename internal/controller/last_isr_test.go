package controller

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// story follows a partition of the brokers 1 to 3 that are all in sync at first. Broker 1 leads.
type story struct {
	*testing.T
	*view
}

func newStory(t *testing.T, first []metadata.BrokerFeature, configs ...metadata.Message) *story {
	all := []int32{1, 2, 3}
	p := metadata.PartitionRecord{Replicas: all, ISR: all, Leader: 1}
	return &story{t, withLogEnds(t, all, p, first, nil, append(configs, setting(minISRKey, "2"))...)}
}

func (s *story) partition() *metadata.Partition { return s.img.TopicByName("t").Partition(0) }

func (s *story) commit(records ...metadata.Message) {
	s.Helper()
	next, err := s.after(records)
	if err != nil {
		s.Fatal(err)
	}
	s.view = next
}

func (s *story) want(state string) {
	s.Helper()
	p := s.partition()
	got := fmt.Sprintf("leader %d of %v, ISR %v, ELR %v, %d of %v", p.Leader, p.Replicas, p.ISR, p.ELR, p.Quorum, p.LastISR)
	if p.Recovering {
		got += ", unclean"
	}
	if got != state {
		s.Fatalf("got  %s\nwant %s", got, state)
	}
}

// restart leaves the broker unfenced.
func (s *story) restart(broker int32, k kept) {
	s.commit(shutDown(s.view, broker, func(string) kept { return k })...)
}

func (s *story) propose(isr ...int32) {
	s.Helper()
	p := s.partition()
	d := isrDecision{view: s.view, sender: p.Leader, changed: map[*metadata.Partition]bool{}}
	asked := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr}
	if _, err := d.alter(s.img.TopicByName("t"), &asked); err != nil {
		s.Fatal(err)
	}
	s.commit(d.records...)
}

func (s *story) tell(broker int32, e protocol.LogEnd) {
	e.TopicID, e.LeaderEpoch = uuid(0xe, 1), s.partition().LeaderEpoch
	s.logEnds[broker] = logEnds{{e.TopicID, 0}: e}
	s.commit(electLongest(s.view, []protocol.LogEnd{e})...)
}

// losePower brings back the first two brokers. The third stays eligible, but does not return.
func (s *story) losePower(first, second kept) {
	s.restart(1, first)
	s.restart(2, second)
	s.commit(fence(s.view, 3, 0)...)
}

func TestTwoOfThreeLogsAreAQuorum(t *testing.T) {
	s := newStory(t, nil)
	s.losePower(keptFlushed, keptFlushed)
	s.want("leader -1 of [1 2 3], ISR [], ELR [3], 2 of [1 2 3]")
	s.tell(2, endAt(4, 9))
	s.want("leader -1 of [1 2 3], ISR [], ELR [3], 2 of [1 2 3]")
	s.tell(1, endAt(4, 8))
	s.want("leader 2 of [1 2 3], ISR [2], ELR [], 2 of [1 2 3]")
	s.propose(2)
	s.want("leader 2 of [1 2 3], ISR [2], ELR [], 2 of [1 2 3]")
	s.propose(2, 1)
	s.want("leader 2 of [1 2 3], ISR [2 1], ELR [], 0 of []")
}

func TestLostLogIsNoPartOfAQuorum(t *testing.T) {
	for _, c := range []struct {
		kept kept
		end  protocol.LogEnd
		want string
	}{
		{keptUnknown, endAt(-1, 0), "2 of [2 3]"},
		{keptFlushed, damagedAt(5, false), "2 of [1 2 3]"},
	} {
		s := newStory(t, nil)
		s.losePower(c.kept, keptFlushed)
		s.tell(1, c.end)
		s.tell(2, endAt(4, 9))
		s.want("leader -1 of [1 2 3], ISR [], ELR [3], " + c.want)
	}
}

func TestCrashedReplicaStaysEligibleOnceAllHaveFlushed(t *testing.T) {
	s := newStory(t, nil)
	s.restart(1, keptAll)
	s.want("leader 2 of [1 2 3], ISR [2 3], ELR [], 2 of [1 2 3]")
	s.propose(2, 3)
	s.restart(2, keptFlushed)
	s.want("leader 3 of [1 2 3], ISR [3], ELR [2], 0 of []")
}

func TestNoLastISRWhereAllFlush(t *testing.T) {
	for _, s := range []*story{newStory(t, previous), newStory(t, kafka), newStory(t, nil, setting(uncleanKey, "true"))} {
		s.restart(1, keptFlushed)
		s.restart(2, keptFlushed)
		s.want("leader 3 of [1 2 3], ISR [3], ELR [2], 0 of []")
	}
}

func TestReassignmentWaitsForTheFlushes(t *testing.T) {
	s := newStory(t, nil)
	m, err := reassign(s.view, "t", 0, []int32{1, 2}, true)
	if err != nil {
		t.Fatal(err)
	}
	s.commit(m)
	s.want("leader 1 of [1 2 3], ISR [1 2 3], ELR [], 2 of [1 2 3]")
	s.propose(1, 2, 3)
	s.want("leader 1 of [1 2], ISR [1 2], ELR [], 0 of []")
}

// The older node may have registered before the last flushes.
func TestCrashIsNotTrustedAfterTheRuleHasEnded(t *testing.T) {
	old := &metadata.Broker{Features: []metadata.BrokerFeature{{Name: FeatureDurability, MaxSupportedVersion: 1}}}
	req := &kmsg.BrokerRegistrationRequest{Version: 4, PreviousBrokerEpoch: EpochAfterCrash}
	if during, after := keptOf(newStory(t, nil).view, old, req, "t"), keptOf(newStory(t, previous).view, old, req, "t"); during != keptFlushed || after != keptUnknown {
		t.Errorf("it has kept %d during the rule, and %d after it", during, after)
	}
}

// The leader stops, and has acknowledged records with acks=1 that the others lack.
func TestQuorumDoesNotPassOverALeaderThatIsAhead(t *testing.T) {
	s := newStory(t, nil)
	s.restart(2, keptFlushed)
	s.restart(3, keptFlushed)
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: 1}
	req.UnknownTags.Set(protocol.AheadTag, protocol.AppendLogEnds(nil, []protocol.LogEnd{{TopicID: uuid(0xe, 1)}}))
	s.commit(emptyELRs(s.view, req)...)
	s.want("leader 1 of [1 2 3], ISR [1], ELR [], 2 of [1]")
	if again := emptyELRs(s.view, req); again != nil {
		t.Error("the stop would never go on")
	}
}
