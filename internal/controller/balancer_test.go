package controller

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/placement"
	"ottla/internal/protocol"
)

// roundOf returns a round in which five brokers with empty disks have run for an hour.
// Each of eight partitions has 1 GiB on the replicas.
func roundOf(t *testing.T, replicas, isr []int32, change func(*metadata.Broker) metadata.Sickness) (*Balancer, *round) {
	cfg, err := config.Load(config.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	records := []metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: metadata.UUID{1}}}
	r := &round{Balance: cfg.Balance, reports: map[int32]*received{}}
	for id := int32(1); id <= 5; id++ {
		b := metadata.Broker{ID: id, Features: []metadata.BrokerFeature{{Name: FeatureBalance}}}
		sickness := change(&b)
		records = append(records, b.WithSickness(sickness))
		r.reports[id] = &received{LoadReport: LoadReport{Disks: []DiskSpace{{100 << 30, 100 << 30}}}}
	}
	for id := range int32(8) {
		records = append(records, &metadata.PartitionRecord{
			TopicID: metadata.UUID{1}, PartitionID: id, Replicas: replicas, ISR: isr, Leader: isr[0], Directories: make([]metadata.UUID, len(replicas)),
		})
		r.reports[isr[0]].Replicas = append(r.reports[isr[0]].Replicas, ReplicaLoad{Topic: metadata.UUID{1}, Partition: id, Bytes: 1 << 30})
	}
	img, _, err := metadata.Empty().Apply(records, int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	r.view, r.Mode = &view{img: img, cfg: cfg}, config.BalanceFull
	b := NewBalancer(nil, nil)
	b.watchBrokers(r)
	r.now = time.Hour
	return b, r
}

func allHealthy(*metadata.Broker) metadata.Sickness { return metadata.Sickness{} }

// planFor plans for so many rounds, and returns the reason of the plan that may run then.
func (b *Balancer) planFor(r *round, rounds int) placement.Reason {
	for range rounds {
		r.now += r.Interval
		b.replan(r, b.survey(r, nil))
	}
	if !b.term.committed {
		return ""
	}
	return b.term.plan[0].Reason
}

// Broker 1 has left the ISRs, as one with a full disk does.
func TestBalancerRelievesADiskThatStaysFull(t *testing.T) {
	b, r := roundOf(t, []int32{2, 3, 1}, []int32{2, 3}, allHealthy)
	disk := &r.reports[1].Disks[0]
	for _, c := range []struct {
		free   int64
		rounds int
		want   placement.Reason
	}{{12 << 30, unevenRounds, ""}, {15 << 30, 1, ""}, {12 << 30, unevenRounds, ""}, {12 << 30, 1, placement.DiskLimit}} {
		if disk.Free = c.free; b.planFor(r, c.rounds) != c.want {
			t.Fatalf("%+v: the plan is %v, committed: %t", c, b.term.plan, b.term.committed)
		}
	}
	for _, step := range b.term.plan {
		if len(b.term.plan) != 3 || slices.Contains(step.Replicas, 1) {
			t.Errorf("for 3 GiB too much it plans %+v of %d", step, len(b.term.plan))
		}
	}
}

func TestReliefDoesNotWaitForTheEndOfAPlan(t *testing.T) {
	b, r := roundOf(t, []int32{1, 2, 3}, []int32{1, 2, 3}, allHealthy)
	if got := b.planFor(r, unevenRounds+1); got != placement.DiskUse {
		t.Fatalf("it plans for %q", got)
	}
	if r.reports[1].Disks[0].Free = 14 << 30; b.planFor(r, unevenRounds+1) != placement.DiskLimit {
		t.Errorf("it goes on with %v", b.term.plan)
	}
}

func TestHealthNamesFullDisksThatNothingRelieves(t *testing.T) {
	b, r := roundOf(t, []int32{1, 2, 3}, []int32{1, 2, 3}, allHealthy)
	for _, report := range r.reports {
		report.Disks[0].Free = 14 << 30
	}
	r.reports[4].Spare, r.reports[5].Spare = []DiskSpace{{10 << 30, 3 << 30}}, []DiskSpace{{10 << 30, 3 << 30}}
	b.planFor(r, 1)
	if got := fmt.Sprint(b.describe(r, b.survey(r, nil), "", 0).Warnings); !strings.Contains(got, health.Nodes("broker", []int32{1, 2, 3})+", whose disks are over 85 % full") {
		t.Errorf("the warnings are %s", got)
	}
}

func TestBalancerHealsButDoesNotEvenOutBesideASickBroker(t *testing.T) {
	b, r := roundOf(t, []int32{2, 3, 1}, []int32{2, 3}, func(b *metadata.Broker) (s metadata.Sickness) {
		if b.Fenced = b.ID == 1; b.ID == 4 {
			s.Cause = metadata.SlowDisk
		}
		return s
	})
	s := b.survey(r, nil)
	if waiting := b.replan(r, s); waiting != "" || !b.term.committed || len(b.term.plan) != 8 {
		t.Fatalf("it waits because %q, with the plan %v", waiting, b.term.plan)
	}
	for _, step := range b.term.plan {
		if step.Reason != placement.BrokerGone || !slices.Equal(step.Added(), []int32{5}) {
			t.Errorf("it plans %+v", step)
		}
	}
	b.term.plan[0].Reason = placement.DiskUse
	if waiting := b.replan(r, s); !strings.Contains(waiting, "broker 4 as sick") || b.term.committed {
		t.Errorf("it evens out, or waits because %q", waiting)
	}
}

func TestLoadReportIsReadWholeOrRefused(t *testing.T) {
	want := LoadReport{Broker: 1, Epoch: 2, Disks: []DiskSpace{{4, 3}}, Spare: []DiskSpace{{9, 1}}, Replicas: []ReplicaLoad{{metadata.UUID{5}, 6, 7, 8}}}
	body := want.AppendTo(nil)
	if got, err := parseLoadReport(append(slices.Clone(body), "a later field"...)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for n := range body {
		if _, err := parseLoadReport(body[:n]); !errors.Is(err, protocol.InvalidRequest) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}
