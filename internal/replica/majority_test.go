package replica

import (
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// newDurableLeader leads three replicas in sync in epoch 3. It has 10 records, and has flushed none.
func newDurableLeader(t *testing.T, change func(*metadata.Partition, *config.Topic)) leader {
	l := leader{newTestPartition(t, true), t}
	l.options.byMajority.Store(true)
	l.register(1, false)
	m, c := led(self, 3, self, other, third), topicConfig()
	if c.MinInsyncReplicas = 2; change != nil {
		change(m, &c)
	}
	l.apply(m, &c)
	mustAppend(t, l.Partition, 10)
	return l
}

func (l leader) report(follower int32, flushed, received int64) {
	l.t.Helper()
	if err := l.ReplicaFetched(Member{follower, 1}, Position{LeaderEpoch: l.LeaderEpoch(), Offset: flushed, Received: received}); err != nil {
		l.t.Fatal(err)
	}
}

// shrink brings a smaller ISR beside the last one.
func (l leader) shrink(leaderEpoch int32, isr ...int32) {
	next := led(self, leaderEpoch, isr...)
	next.PartitionEpoch, next.LastISR, next.Quorum = l.state.partitionEpoch+10, next.Replicas, 2
	l.apply(next, l.state.config)
}

func TestMajorityCommitsWhatAllHaveReceived(t *testing.T) {
	l := newDurableLeader(t, nil)
	l.report(other, 8, 10)
	l.report(third, 0, 6)
	l.want(0, "", "one replica has flushed")
	l.report(third, 4, 6)
	l.want(4, "", "both followers have flushed, and the leader has not")
	mustFlush(t, l.Partition)
	l.want(6, "", "a follower has not received the rest")
	l.report(third, 4, 10)
	l.want(8, "", "its receipt")
}

func TestSomePartitionsWaitForAllFlushes(t *testing.T) {
	for name, change := range map[string]func(*metadata.Partition, *config.Topic){
		"min.insync.replicas": func(_ *metadata.Partition, c *config.Topic) { c.MinInsyncReplicas = 3 },
		"unclean elections":   func(_ *metadata.Partition, c *config.Topic) { c.UncleanLeader = true },
		"a reassignment":      func(m *metadata.Partition, _ *config.Topic) { m.Removing = []int32{other} },
		"two in sync":         func(m *metadata.Partition, _ *config.Topic) { m.ISR = []int32{self, third} },
		"an older node":       nil,
	} {
		l := newDurableLeader(t, change)
		l.options.byMajority.Store(change != nil)
		mustFlush(t, l.Partition)
		l.report(third, 4, 10)
		l.report(other, 10, 10)
		wantHW(t, l.Partition, 4, name)
	}
}

func TestLastISREndsWhenTheSmallerOneHasFlushed(t *testing.T) {
	for _, leaderIsLate := range []bool{false, true} {
		l := newDurableLeader(t, nil)
		flushes := []func(){func() { mustFlush(t, l.Partition) }, func() { l.report(third, 10, 10) }}
		if leaderIsLate {
			flushes[0], flushes[1] = flushes[1], flushes[0]
		}
		l.report(other, 10, 10)
		l.report(third, 0, 10)
		flushes[0]()
		l.shrink(3, self, third)
		l.want(10, "", "the replica that has left has one of the two copies")
		flushes[1]()
		l.want(10, "[{1 -1} {3 -1}]", "both have flushed")
	}
}

func TestLeaderCommitsOnlyWhatTheLastISRWouldKeep(t *testing.T) {
	for name, c := range map[string]struct {
		leaderEpoch  int32
		isr, lastISR []int32
		hw           int64
	}{
		"the next epoch":            {4, []int32{self, third}, []int32{self, other, third}, 10},
		"another leader in between": {5, []int32{self, third}, []int32{self, other, third}, 0},
		"a minority":                {3, []int32{self}, []int32{self, other, third}, 0},
		"a later member":            {3, []int32{self, third}, []int32{self, other}, 0},
	} {
		l := newDurableLeader(t, func(_ *metadata.Partition, c *config.Topic) { c.MinInsyncReplicas = 1 })
		m := led(self, c.leaderEpoch, c.isr...)
		m.PartitionEpoch, m.LastISR, m.Quorum = 10, c.lastISR, 2
		l.apply(m, l.state.config)
		mustFlush(t, l.Partition)
		if len(c.isr) > 1 {
			l.report(third, 10, 10)
		}
		wantHW(t, l.Partition, c.hw, name)
		if l.Proposal() == nil {
			t.Errorf("%s: the last ISR would stay", name)
		}
		l.commit(c.isr...)
		wantHW(t, l.Partition, 10, name+", without the last ISR")
	}
}
