package client

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/placement"
)

func TestRoomOfABroker(t *testing.T) {
	type dirs = []kmsg.DescribeLogDirsResponseDir
	for name, row := range map[string]struct {
		dirs dirs
		want placement.Broker
	}{
		"not allowed":     {nil, placement.Broker{}},
		"Kafka 3.2":       {dirs{{TotalBytes: -1, UsableBytes: -1}}, placement.Broker{Room: -1}},
		"two disks":       {dirs{{TotalBytes: 100, UsableBytes: 90}, {TotalBytes: 100, UsableBytes: 30}}, placement.Broker{Room: 10, Spare: 70, Measured: true}},
		"one is cordoned": {dirs{{TotalBytes: 100, UsableBytes: 90}, {TotalBytes: 100, IsCordoned: true}}, placement.Broker{Room: 70, Measured: true}},
		"drained":         {dirs{{TotalBytes: 100, UsableBytes: 90, IsCordoned: true}}, placement.Broker{Cordoned: true, Room: 70, Measured: true}},
	} {
		got := placement.Broker{Cordoned: row.want.Cordoned}
		setRoom(&got, row.dirs, 80)
		if got != row.want {
			t.Errorf("%s: %+v, want %+v", name, got, row.want)
		}
	}
}

func TestBrokerThatDoesNotTellItsRoomIsAWarning(t *testing.T) {
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	cl, err := kgo.NewClient(kgo.Dialer(refuse), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	c := placement.Cluster{Brokers: []placement.Broker{{ID: 1}, {ID: 2}}, Partitions: []placement.Partition{{Topic: "t", Replicas: []int32{1}}}}
	c, warnings := MeasureRoom(t.Context(), cl, c, 0, time.Second)
	if len(warnings) != 1 || warnings[0].Code != DiskFilled || !warnings[0].Unknown {
		t.Errorf("the warnings are %+v", warnings)
	}
	if moves, err := c.Drain(1); len(moves) != 1 {
		t.Errorf("the plan is %v: %v", moves, err)
	}
}
