package health

import "testing"

func TestAnElectionAwaitsNoRunningBroker(t *testing.T) {
	for want, elr := range map[string][]int32{
		", waiting for " + Nodes("broker", []int32{2, 3}): nil,
		", waiting for broker 3":                          {3},
		"":                                                {1},
	} {
		var r Report
		c := Cluster{Brokers: []int32{1}, Topics: []Topic{{Name: "t", Partitions: []Partition{{Leader: -1, Replicas: []int32{1, 2, 3}, ELR: elr}}}}}
		c.checkTopics(&r, AnyNode)
		if r.Problems[0].Message != "1 partition has no leader"+want {
			t.Errorf("with the ELR %v: %s", elr, r.Problems[0].Message)
		}
	}
}
