package replica

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ottla/internal/metadata"
)

// leader is a partition that this node leads in epoch 3, with 10 records.
type leader struct {
	*Partition
	t *testing.T
}

func newLeader(t *testing.T, isr ...int32) leader {
	l := leader{newTestPartition(t, false), t}
	l.register(1, false)
	l.apply(led(self, 3, isr...), new(topicConfig()))
	mustAppend(t, l.Partition, 10)
	return l
}

// register sets the registration of both followers.
func (l leader) register(epoch int64, fenced bool) {
	img, _, err := metadata.Empty().Apply([]metadata.Message{
		&metadata.RegisterBrokerRecord{BrokerID: other, BrokerEpoch: epoch, Fenced: fenced},
		&metadata.RegisterBrokerRecord{BrokerID: third, BrokerEpoch: epoch, Fenced: fenced},
	}, 2, 1)
	if err != nil {
		l.t.Fatal(err)
	}
	l.options.image = func() *metadata.Image { return img }
	l.brokersChanged()
}

func (l leader) fetch(follower int32, offset int64) {
	l.t.Helper()
	if err := fetched(l.Partition, follower, l.LeaderEpoch(), offset); err != nil {
		l.t.Fatal(err)
	}
}

// commit brings the next partition epoch.
func (l leader) commit(isr ...int32) {
	next := led(self, l.LeaderEpoch(), isr...)
	next.PartitionEpoch = l.state.partitionEpoch + 1
	l.apply(next, new(topicConfig()))
}

func (l leader) want(hw int64, proposal, when string) {
	l.t.Helper()
	wantHW(l.t, l.Partition, hw, when)
	got := ""
	if p := l.Proposal(); p != nil {
		got = fmt.Sprint(p.ISR)
	}
	if got != proposal {
		l.t.Errorf("%s: proposal %q, want %q", when, got, proposal)
	}
}

func TestMaximalISR(t *testing.T) {
	l := newLeader(t, self)
	l.fetch(other, 9)
	l.want(10, "", "below the high watermark")
	l.fetch(other, 10)
	mustAppend(t, l.Partition, 5)
	l.want(10, "[{1 -1} {2 1}]", "the controller may have added it")
	l.register(1, true)
	l.Withdraw(l.Proposal())
	l.Check(0, time.Hour)
	l.want(10, "[{1 -1}]", "a copy of the refused request may still arrive")
	l.commit(self)
	l.want(15, "", "the partition epoch is over")
}

func TestOnlyTheRegistrationThatFetchedJoins(t *testing.T) {
	l := newLeader(t, self)
	l.register(1, true)
	l.fetch(other, 10)
	l.want(10, "", "fenced")
	l.register(2, false)
	l.want(10, "", "the offset is that of an earlier process")
	if err := l.ReplicaFetched(Member{other, 2}, Position{LeaderEpoch: 3}); err != nil {
		t.Fatal(err)
	}
	l.want(10, "", "it has lost its disk")
	if err := fetched(l.Partition, other, 3, 10); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a late fetch of the earlier process: %v", err)
	}
	l.register(2, true)
	if err := l.ReplicaFetched(Member{other, 2}, Position{LeaderEpoch: 3, Offset: 10}); err != nil {
		t.Fatal(err)
	}
	l.register(2, false)
	l.want(10, "[{1 -1} {2 2}]", "it caught up while it was fenced")
}

func TestJoinNeedsTheStartOfTheEpoch(t *testing.T) {
	l := newLeader(t, self, third)
	l.apply(led(self, 4, self, third), new(topicConfig()))
	l.fetch(other, 5)
	l.want(0, "", "an earlier leader may have committed all 10")
	l.fetch(other, 10)
	l.want(0, "[{1 -1} {3 -1} {2 1}]", "at the start of the epoch")
}

func TestJoinUnderLoad(t *testing.T) {
	for _, returns := range []bool{true, false} {
		l := newLeader(t, self)
		l.fetch(other, 0)
		mustAppend(t, l.Partition, 10)
		l.fetch(other, 10)
		mustAppend(t, l.Partition, 10)
		l.want(20, "", "the follower is one fetch behind")
		if returns {
			l.fetch(other, 20)
			l.want(20, "[{1 -1} {2 1}]", "its next fetch")
			continue
		}
		l.Check(0, time.Hour)
		l.Check(1, time.Hour)
		l.want(30, "", "it did not fetch again")
	}
}

func TestShrink(t *testing.T) {
	l := newLeader(t, self, other, third)
	l.fetch(other, 10)
	l.fetch(third, 10)
	l.Check(0, time.Minute)
	l.Check(time.Hour, time.Minute)
	l.want(10, "", "idle followers do not lag")
	for i := range int64(3) {
		l.want(10, "", "within the limit")
		mustAppend(t, l.Partition, 1)
		l.fetch(other, 10+i) // always one behind
		l.Check(2*time.Hour+time.Duration(i)*time.Minute, time.Minute)
	}
	l.want(10, "[{1 -1} {2 -1}]", "the third still counts")
	l.commit(self, other)
	l.want(12, "", "the controller has agreed")
}

// checkActive checks the partition if it asks for that, and tells whether it did.
func (l *leader) checkActive(now time.Duration) bool {
	active := (&Manager{options: *l.options}).TakeActive()
	for _, p := range active {
		p.Check(now, time.Minute)
	}
	return len(active) > 0
}

func TestOnlyActivePartitionsAreChecked(t *testing.T) {
	const forever = 10
	l := newLeader(t, self, other, third)
	want := func(want int, when string) {
		t.Helper()
		checks := 0
		for checks < forever && l.checkActive(0) {
			checks++
		}
		if checks != want {
			t.Errorf("%s: %d checks, want %d", when, checks, want)
		}
	}
	l.fetch(other, 10)
	want(forever, "a follower is behind")
	l.fetch(third, 10)
	want(1, "all have caught up")
	l.fetch(third, 10)
	want(0, "a fetch without news")
	l.commit(self, other)
	want(1, "a follower is outside the ISR")
	l.fetch(third, 5)
	mustAppend(t, l.Partition, 1)
	l.fetch(other, 11)
	want(1, "after a write")
	l.fetch(third, 10)
	want(awaitedChecks, "the high watermark waits for a follower outside the ISR")
	l.fetch(third, 11)
	want(forever, "a proposal is open")
}

func TestIdleTimeIsNoLag(t *testing.T) {
	l := newLeader(t, self, other, third)
	l.checkActive(0)
	l.fetch(other, 10)
	l.fetch(third, 10)
	l.checkActive(0)
	l.fetch(third, 5)
	l.checkActive(time.Hour)
	l.want(10, "", "a follower has just fallen back")
	l.checkActive(2 * time.Hour)
	l.want(10, "[{1 -1} {2 -1}]", "it has stayed behind")
}

func TestFollowerWithDeletedRecordsStaysOutOfTheISR(t *testing.T) {
	l := newLeader(t, self)
	if _, err := l.DeleteRecords(4); err != nil {
		t.Fatal(err)
	}
	l.fetch(other, 10)
	l.want(10, "", "at the old log start")
	err := l.ReplicaFetched(Member{other, 1}, Position{LeaderEpoch: 3, Offset: 10, LogStart: 4})
	if err != nil || l.Proposal() == nil {
		t.Errorf("no proposal at the new log start: %v", err)
	}
}

func TestFollowerJoinsAStoppingLeaderOnlyWithAllPromisedRecords(t *testing.T) {
	l := newLeader(t, self)
	c := topicConfig()
	c.MinInsyncReplicas = 2
	l.configure(&c)
	if !l.Promise(mustAppend(t, l.Partition, 5)) {
		t.Fatal("a leader without followers in sync has nobody to wait for")
	}
	l.options.stopping.Store(true)
	l.fetch(other, 10)
	l.want(10, "", "at the high watermark")
	l.fetch(other, 15)
	l.want(10, "[{1 -1} {2 1}]", "at the end")
}
