package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestHiddenReplicas(t *testing.T) {
	for _, c := range []struct {
		hidden             Hidden
		node               int32
		problems, warnings int
	}{
		{Hidden{}, AnyNode, 0, 0},
		{Hidden{Replicas: map[int32]int{1: 1}}, AnyNode, 0, 1},
		{Hidden{Replicas: map[int32]int{1: 1}}, 1, 1, 0},
		{Hidden{Replicas: map[int32]int{1: 1}}, 2, 0, 0},
		{Hidden{Replicas: map[int32]int{3: 1}}, AnyNode, 1, 0},
		{Hidden{Replicas: map[int32]int{1: 1}, OutOfSync: 1}, AnyNode, 1, 0},
	} {
		cluster := Cluster{Brokers: []int32{1, 2}, Answers: Answers{}}
		for i, told := range []*Hidden{nil, {}, &c.hidden, {}, nil} {
			cluster.Answers[int32(i)] = Answer{Status: &NodeStatus{Hidden: told}}
		}
		if r := cluster.Check(c.node); len(r.Problems) != c.problems || len(r.Warnings) != c.warnings {
			t.Errorf("%+v: %v", c, r)
		}
	}
}

func TestReportNamesMovesAndCordons(t *testing.T) {
	for want, p := range map[string]Partition{
		"new replicas from a move that are not in sync yet, waiting for broker 3":   {Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Adding: []int32{3}},
		"too few replicas in sync, waiting for brokers 2, 3":                        {Replicas: []int32{1, 2, 3}, ISR: []int32{1}, Adding: []int32{3}},
		"'ottla broker add 3 --execute', then run 'ottla broker drain 4 --execute'": {Replicas: []int32{1, 2, 4}, ISR: []int32{1, 2}},
		"other brokers can take the replicas of broker 4":                           {Replicas: []int32{1, 3, 4}, ISR: []int32{1, 3}},
	} {
		p.Leader = 1
		c := Cluster{Brokers: []int32{1, 2, 3}, Answers: Answers{3: {Status: &NodeStatus{Cordoned: []int32{3}}}}, Topics: []Topic{{Name: "t", MinISR: 1, Partitions: []Partition{p}}}}
		if r := c.Check(AnyNode); r.Err() == nil || !strings.Contains(fmt.Sprint(r), want) {
			t.Errorf("%v, want %s", r, want)
		}
	}
}

func TestReportSaysWhereWritesFail(t *testing.T) {
	partitions := []Partition{{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}, {Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}}}
	for minISR, want := range map[int]string{1: "(t) [replicas_out_of_sync]", 2: "acks=all fail in 1 of them", 3: "acks=all fail in 2 of them"} {
		c := Cluster{Brokers: []int32{1, 2, 3}, Topics: []Topic{{Name: "t", MinISR: minISR, Partitions: partitions}}}
		if got := fmt.Sprint(c.Check(AnyNode).Problems); !strings.Contains(got, want) {
			t.Errorf("min.insync.replicas=%d: %s, want %s", minISR, got, want)
		}
	}
}

func TestDamageIsAProblemButAllowsARestart(t *testing.T) {
	damaged := &NodeStatus{Warnings: []Finding{{Code: RecordsDamaged, Node: new(int32(1)), Message: "records are damaged"}}}
	c := Cluster{Brokers: []int32{1}, Answers: Answers{1: {Status: damaged}}}
	if r := c.Check(AnyNode); r.Err() == nil {
		t.Errorf("the cluster is healthy: %v", r)
	}
	if r := c.Check(1); r.Err() != nil {
		t.Errorf("the node may not stop: %v", r)
	}
}
