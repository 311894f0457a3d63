package health

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// quorumOf has a letter for each node from 1, the leader: v is a voter that has caught
// up, s a silent one, b one that is behind, o an observer.
func quorumOf(states string) *Quorum {
	q := &Quorum{}
	for now := range int64(2) {
		answer := &kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 1, HighWatermark: 10 + now}
		for i, state := range states {
			s := replicaState{ReplicaID: int32(i + 1), LogEndOffset: 10, LastFetchTimestamp: now}
			switch state {
			case 's':
				s.LastFetchTimestamp = 0
			case 'b':
				s.LogEndOffset = 9
			case 'o':
				answer.Observers = append(answer.Observers, s)
				continue
			}
			answer.CurrentVoters = append(answer.CurrentVoters, s)
		}
		q.Observe(answer)
	}
	return q
}

const yes, warned = `^\[\] \[\]$`, `^\[\] .*`

func wantReport(t *testing.T, of any, r Report, want string) {
	t.Helper()
	if got := fmt.Sprint(r.Problems, r.Warnings); !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("%v: %s", of, got)
	}
}

func TestQuorum(t *testing.T) {
	for _, c := range []struct {
		states     string
		configured int
		node       int32
		want       string
	}{
		{"vvv", 3, 1, yes},
		{"vvs", 3, 2, `^\[the quorum waits for voter 3`},
		{"vvb", 3, 1, `^\[the quorum waits for voter 3`},
		{"vvs", 3, 3, yes},
		{"vvso", 3, 4, yes},
		{"vsso", 3, 4, "voters 2, 3"},
		{"vvvvs", 5, 1, yes},
		{"vvvvs", 5, AnyNode, "voter 5"},
		{"vvvs", 4, 1, "voter 4"},
		{"vvo", 3, 1, `^\[the quorum has only 2 of the 3`},
		{"vv", 2, 1, warned + "three controllers"},
		{"vs", 2, 1, `^\[the quorum waits`},
		{"v", 0, 1, warned + "three controllers"},
	} {
		wantReport(t, c, (&Cluster{Quorum: quorumOf(c.states), Controllers: c.configured}).Check(c.node), c.want)
	}
}

func TestPartitions(t *testing.T) {
	type ids = []int32
	all := ids{1, 2, 3}
	for _, c := range []struct {
		Partition
		minISR int
		node   int32
		want   string
	}{
		{Partition{Leader: 1, Replicas: all, ISR: all}, 2, 1, yes},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}}, 2, 1, `^\[1 partition has too few .* broker 3 \(t\)`},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}}, 2, 3, "too few"},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}, Offline: ids{3}}, 2, 3, yes},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}}, 1, 1, yes},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}}, 1, AnyNode, "too few"},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1}, ELR: ids{2}, Offline: ids{2}}, 2, 2, "too few"},
		{Partition{Leader: -1, Replicas: all, ELR: ids{2}}, 2, 3, "no leader"},
		{Partition{Leader: -1, Replicas: ids{2}, ELR: ids{2}}, 1, 3, yes},
		{Partition{Leader: 1, Replicas: ids{1, 4}, ISR: ids{1, 4}}, 1, 1, "broker 4"},
		{Partition{Leader: 1, Replicas: ids{1}, ISR: ids{1}}, 2, 1, warned + "one replica"},
		{Partition{Leader: 1, Replicas: all, ISR: all}, 3, 1, warned + "writes fail"},
		{Partition{Leader: 1, Replicas: all, ISR: ids{1, 2}}, 3, 1, "too few"},
	} {
		cluster := Cluster{Quorum: quorumOf("vvv"), Brokers: ids{1, 2, 3, 4}, Topics: []Topic{{Name: "t", MinISR: c.minISR, Partitions: []Partition{c.Partition}}}}
		wantReport(t, c, cluster.Check(c.node), c.want)
	}
}

func TestDemotedBrokerMayStopButNotAnother(t *testing.T) {
	c := Cluster{
		Brokers: []int32{1, 2, 3}, Answers: Answers{1: {Status: &NodeStatus{Warnings: []Finding{{Message: "slow", RefusesWrites: true, Demoted: new(int32(3))}}}}},
		Topics: []Topic{{Name: "t", MinISR: 2, Partitions: []Partition{{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}}}},
	}
	c.ExcuseDemoted()
	for node, want := range map[int32]bool{AnyNode: false, 1: false, 3: true} {
		if err := c.Check(node).Err(); (err == nil) != want {
			t.Errorf("node %d: %v", node, err)
		}
	}
	if c.Topics[0].Partitions[0].ISR = []int32{1, 3}; c.Check(3).Err() == nil {
		t.Error("it may stop although a partition needs it")
	}
}
