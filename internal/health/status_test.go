package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
)

func reports(findings ...Finding) Answer { return Answer{Status: &NodeStatus{Warnings: findings}} }

func TestNodesThatDoNotAnswer(t *testing.T) {
	ok, silent, untold := reports(), Answer{Failure: "timeout"}, Answer{}
	for name, c := range map[string]struct {
		Cluster
		mayStop []int32
	}{
		"all answer":           {Cluster{Answers: Answers{1: ok, 2: ok, 3: ok}}, []int32{AnyNode, 1, 2, 3}},
		"an old release":       {Cluster{Answers: Answers{1: ok, 2: ok, 3: untold}}, []int32{AnyNode, 1, 2, 3}},
		"one is silent":        {Cluster{Answers: Answers{1: ok, 2: ok, 3: silent}}, []int32{3}},
		"two are silent":       {Cluster{Answers: Answers{1: ok, 2: silent, 3: silent}}, []int32{2, 3}},
		"all are silent":       {Cluster{Answers: Answers{1: silent, 2: silent, 3: silent}}, nil},
		"it runs Kafka":        {Cluster{KafkaBrokers: []int32{3}, Answers: Answers{1: ok, 2: ok, 3: silent}}, []int32{AnyNode, 1, 2, 3}},
		"the others run Kafka": {Cluster{Answers: Answers{1: untold, 2: untold, 3: silent}}, []int32{3}},
		"it has just left":     {Cluster{Answers: Answers{1: ok, 2: ok, 3: ok, 4: silent}}, []int32{AnyNode, 1, 2, 3}},
	} {
		c.Quorum, c.Brokers = quorumOf("vvv"), []int32{1, 2, 3}
		got := slices.DeleteFunc([]int32{AnyNode, 1, 2, 3}, func(node int32) bool { return c.Check(node).Err() != nil })
		if !slices.Equal(got, c.mayStop) {
			t.Errorf("%s: %v may stop, want %v", name, got, c.mayStop)
		}
	}
}

func TestEachNodeHasAState(t *testing.T) {
	c := Cluster{
		Quorum:  quorumOf("vvvsboo"),
		Brokers: []int32{1, 2, 6, 7},
		Topics:  []Topic{{Partitions: []Partition{{Leader: 1, Replicas: []int32{1, 7, 8}, ISR: []int32{1}}}}},
		Answers: Answers{1: reports(), 2: reports(Finding{Code: DiskSlow, Node: new(int32(2))}), 6: {}, 7: reports()},
	}
	c.Answers[1].Status.Controllers = Answers{3: reports(Finding{Code: DiskFull, Node: new(int32(3)), RefusesWrites: true})}
	c.Answers[2].Status.Controllers = Answers{3: {Failure: "timeout"}, 4: {Failure: "timeout"}}
	c.Answers.AddControllers()
	const want = "[{1 ok []} {2 warning [disk_slow]} {3 problem [disk_full]} {4 down []} {5 behind []} {6 unknown []} {7 behind []} {8 down []}]"
	if got := fmt.Sprint(c.Check(AnyNode).Nodes); got != want {
		t.Error(got)
	}
}

func TestSumShowsAFindingOnce(t *testing.T) {
	coded := Finding{Code: PointsOverdue, Message: "a"}
	slow := func(node int32) Finding { return Finding{Code: DiskSlow, Node: &node} }
	for i, c := range []struct {
		first, second Answer
		want          []Finding
	}{
		{reports(coded), reports(Finding{Code: PointsOverdue, Message: "other words"}), []Finding{coded}},
		{reports(slow(1), slow(1)), reports(slow(1), slow(2)), []Finding{slow(1), slow(1), slow(2)}},
	} {
		if got := (Answers{1: c.first, 2: c.second}).Sum().Warnings; !slices.EqualFunc(got, c.want, Finding.Same) {
			t.Errorf("case %d: %v", i, got)
		}
	}
}

func TestStatusReadsTheJSONOfALaterRelease(t *testing.T) {
	const text = `{"configured":true,"remote_bytes":7,"cordoned":[1],"warnings":[{"code":"later","message":"b"}]}`
	var status NodeStatus
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		t.Fatal(err)
	}
	s := Answers{1: {Status: &status}}.Sum()
	if got := fmt.Sprint(s.Configured, s.RemoteBytes, s.Cordoned, s.Warnings); got != "true 7 [1] [b [later]]" {
		t.Error(got)
	}
}

func TestFindingsOfNodesNeedNoQuorum(t *testing.T) {
	answers := Answers{2: {Status: &NodeStatus{Warnings: []Finding{{Code: ControllerUnreachable}}}}}
	err := answers.Despite(io.EOF)
	if r := Unknown(err); !errors.Is(err, io.EOF) || len(r.Problems) != 1 || len(r.Warnings) != 1 || r.Warnings[0].Code != ControllerUnreachable {
		t.Errorf("%v: %+v", err, r)
	}
}
