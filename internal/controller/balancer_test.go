package controller

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/placement"
	"ottla/internal/protocol"
)

// Broker 1 is gone, and broker 4 is sick and empty.
func TestBalancerHealsButDoesNotEvenOutBesideASickBroker(t *testing.T) {
	cfg, err := config.Load(config.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	records := []metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: metadata.UUID{1}}}
	r := &round{Balance: cfg.Balance, reports: map[int32]*received{}}
	for id := int32(1); id <= 5; id++ {
		b, sickness := metadata.Broker{ID: id, Fenced: id == 1, Features: []metadata.BrokerFeature{{Name: FeatureBalance}}}, metadata.Sickness{}
		if id == 4 {
			sickness.Cause = metadata.SlowDisk
		}
		records = append(records, b.WithSickness(sickness))
		r.reports[id] = &received{LoadReport: LoadReport{Disks: []DiskSpace{{1 << 40, 1 << 40}}}}
	}
	for id := range int32(8) {
		records = append(records, &metadata.PartitionRecord{
			TopicID: metadata.UUID{1}, PartitionID: id, Replicas: []int32{2, 3, 1}, ISR: []int32{2, 3}, Leader: 2, Directories: make([]metadata.UUID, 3),
		})
	}
	img, _, err := metadata.Empty().Apply(records, int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	r.view, r.Mode = &view{img: img, cfg: cfg}, config.BalanceFull
	b := NewBalancer(nil, nil)
	b.watchBrokers(r)
	r.now = time.Hour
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
	want := LoadReport{Broker: 1, Epoch: 2, Disks: []DiskSpace{{4, 3}}, Replicas: []ReplicaLoad{{metadata.UUID{5}, 6, 7, 8}}}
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
