package replication

import (
	"slices"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/testkit/replicatest"
)

func TestProposalsLeaveByTopic(t *testing.T) {
	const partitions = maxProposals/2 + 1
	n, s := replicatest.Start(t), &Service{proposals: proposals{wake: make(chan struct{}, 1)}}
	n.Commit(slices.Concat(n.Topic("a", metadata.UUID{1}, partitions), n.Topic("b", metadata.UUID{2}, partitions))...)
	for range 2 {
		for p := range n.Replicas.All() {
			s.Proposed(p)
		}
	}
	for _, want := range [][2]int{{maxProposals, 2}, {2, 1}} {
		if len(s.proposals.wake) == 0 {
			t.Fatal("the sender is not woken")
		}
		<-s.proposals.wake
		taken := s.proposals.take()
		topics := slices.CompactFunc(taken, func(a, b *replica.Partition) bool { return keyOf(a).topic == keyOf(b).topic })
		if got := [2]int{len(taken), len(topics)}; got != want {
			t.Errorf("partitions and topics: %v, want %v", got, want)
		}
	}
}
