package release

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// timeout keeps a silent broker from delaying work that does not need it.
const timeout = 2 * time.Second

// CheckCluster returns a *TooOldError for each broker that shows such a release. It returns no other error:
// what keeps a broker from answering is for the caller's own requests to report.
//
// One answer is enough if it comes from this release, whose nodes refuse older ones, or from Apache Kafka.
// Beside the previous release all brokers are asked, because the upgrade to it may be unfinished.
func CheckCluster(ctx context.Context, cl *kgo.Client) error {
	return checkCluster(ctx, cl, func(id int32) kmsg.Requestor { return cl.Broker(int(id)) })
}

func checkCluster(ctx context.Context, anyBroker kmsg.Requestor, broker func(id int32) kmsg.Requestor) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cluster, err := describeCluster(ctx, anyBroker)
	if err != nil || tellsRelease(cluster) || programOf(ctx, broker(cluster.ControllerID), cluster.ControllerID, cluster) == unknown {
		return nil
	}
	errs := make([]error, len(cluster.Brokers))
	var asking sync.WaitGroup
	for i, b := range cluster.Brokers {
		asking.Go(func() { errs[i] = check(ctx, broker(b.NodeID), b.NodeID, cluster) })
	}
	asking.Wait()
	return errors.Join(errs...)
}

// CheckBroker is CheckCluster for one broker.
func CheckBroker(ctx context.Context, broker kmsg.Requestor, id int32) error {
	cluster, err := describeCluster(ctx, broker)
	if err != nil || tellsRelease(cluster) {
		return nil //nolint:nilerr // as CheckCluster says
	}
	return check(ctx, broker, id, cluster)
}

func check(ctx context.Context, broker kmsg.Requestor, id int32, cluster *kmsg.DescribeClusterResponse) error {
	if programOf(ctx, broker, id, cluster) == tooOld {
		return &TooOldError{id}
	}
	return nil
}

// describeCluster needs no right.
func describeCluster(ctx context.Context, broker kmsg.Requestor) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	req.UnknownTags.Set(protocol.ReleaseTag, nil)
	return req.RequestWith(ctx, broker)
}

func tellsRelease(cluster *kmsg.DescribeClusterResponse) bool {
	_, tells := protocol.Tag(&cluster.UnknownTags, protocol.ReleaseTag)
	return tells
}

// program is what a broker runs.
type program int

const (
	unknown program = iota // Apache Kafka, or a broker that does not answer
	tooOld
	recent
)

// programOf goes by what a broker knows, because the releases up to 0.8.0 do not tell their number.
// It asks for no config without the right, so that the broker logs no denial.
func programOf(ctx context.Context, broker kmsg.Requestor, id int32, cluster *kmsg.DescribeClusterResponse) program {
	if operations := cluster.ClusterAuthorizedOperations; operations&(1<<kmsg.ACLOperationDescribeConfigs) != 0 {
		return programByConfigs(ctx, broker, id)
	}
	return programByTags(ctx, broker)
}

// programByConfigs counts the values of two keys: every release has the first, and 0.8.0 has added the second.
// Apache Kafka hides the value of a key that it does not know, even if that is set.
func programByConfigs(ctx context.Context, broker kmsg.Requestor, id int32) program {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)),
		ConfigNames: []string{"ottla.durability", "ottla.disk.bytes.per.second"},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) != 1 {
		return unknown
	}
	values := 0
	for _, c := range resp.Resources[0].Configs {
		if c.Value != nil {
			values++
		}
	}
	return map[int]program{1: tooOld, 2: recent}[values]
}

// programByTags finds only the releases 0.4.0 to 0.6.0. To a user without rights on the cluster,
// the earlier ones answer as Apache Kafka does, and 0.7.0 answers as 0.8.0 does.
func programByTags(ctx context.Context, broker kmsg.Requestor) program {
	answers := func(tag uint32) (bool, error) {
		req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "ottla", ClientSoftwareVersion: Number}
		req.UnknownTags.Set(tag, nil)
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return false, err
		}
		_, found := protocol.Tag(&resp.UnknownTags, tag)
		return found, nil
	}
	if isOttla, _ := answers(protocol.ClockTag); !isOttla {
		return unknown
	}
	if readsAhead, err := answers(protocol.ReadAheadTag); err == nil && !readsAhead {
		return tooOld
	}
	return recent
}
