package release

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

func TestIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{
		"0.1.0": true, "0.7.9-mine": true, Previous: false, Number: false, "0.10.0": false, "1.2.3": false, "node": false, "1": false, "": false,
	} {
		if IsTooOld(version) != want {
			t.Errorf("%q: want %t", version, want)
		}
	}
}

// The programs of a fakeCluster that are no minor number of a release.
const (
	kafka = 0
	down  = -1
)

// fakeCluster has the minor number of each broker's release. interop/operations asks real ones.
type fakeCluster struct {
	minors   []int
	rights   bool
	requests atomic.Int32
}

type fakeBroker struct {
	*fakeCluster
	id int32
}

func (b fakeBroker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	b.requests.Add(1)
	minor := b.minors[b.id]
	if minor == down {
		return nil, io.EOF
	}
	switch req := req.(type) {
	case *kmsg.DescribeClusterRequest:
		resp := &kmsg.DescribeClusterResponse{ControllerID: b.id}
		for id := range b.minors {
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: int32(id)})
		}
		if b.rights {
			resp.ClusterAuthorizedOperations = 1 << kmsg.ACLOperationDescribeConfigs
		}
		if minor >= 9 {
			resp.UnknownTags = req.UnknownTags
		}
		return resp, nil
	case *kmsg.DescribeConfigsRequest:
		if !b.rights {
			panic("the broker logs a denial")
		}
		configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "ottla.durability"}}
		if minor != kafka {
			configs[0].Value = new("fsync")
		}
		if minor >= 8 {
			configs = append(configs, kmsg.DescribeConfigsResponseResourceConfig{Name: "ottla.disk.bytes.per.second", Value: new("0")})
		}
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{Configs: configs}}}, nil
	case *kmsg.ApiVersionsRequest:
		resp := &kmsg.ApiVersionsResponse{}
		for tag, since := range map[uint32]int{protocol.ClockTag: 4, protocol.ReadAheadTag: 7} {
			if _, asked := protocol.Tag(&req.UnknownTags, tag); asked && minor >= since {
				resp.UnknownTags.Set(tag, nil)
			}
		}
		return resp, nil
	}
	return nil, fmt.Errorf("unexpected %T", req)
}

func TestCheckCluster(t *testing.T) {
	for name, c := range map[string]struct {
		minors   []int
		rights   bool
		old      []int32
		requests int32 // 0 for any number
	}{
		"this release costs one request":  {minors: []int{9, 8, 8}, rights: true, requests: 1},
		"Kafka is asked on one broker":    {minors: []int{kafka, kafka, kafka}, rights: true, requests: 2},
		"Kafka, without rights":           {minors: []int{kafka, kafka, kafka}, requests: 2},
		"a roll to this release":          {minors: []int{8, 9, down}, rights: true},
		"a roll, without rights":          {minors: []int{8, 9, kafka}},
		"an unfinished roll":              {minors: []int{8, 7, down, kafka}, rights: true, old: []int32{1}},
		"the first releases":              {minors: []int{1, 3}, rights: true, old: []int32{0, 1}},
		"an old release, without rights":  {minors: []int{6, 4, 8}, old: []int32{0, 1}},
		"no answer is left to the caller": {minors: []int{down, 7}, rights: true},
	} {
		cluster := &fakeCluster{minors: c.minors, rights: c.rights}
		err := checkCluster(t.Context(), fakeBroker{cluster, 0}, func(id int32) kmsg.Requestor { return fakeBroker{cluster, id} })
		var old []int32
		if err != nil {
			for _, one := range err.(interface{ Unwrap() []error }).Unwrap() {
				refusal, _ := errors.AsType[*TooOldError](one)
				old = append(old, refusal.Node)
			}
		}
		if asked := cluster.requests.Load(); !slices.Equal(old, c.old) || c.requests > 0 && asked != c.requests {
			t.Errorf("%s: %d requests, %v", name, asked, err)
		}
	}
}
