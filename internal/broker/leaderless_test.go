package broker

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	admin "ottla/internal/client"
	"ottla/internal/metadata"
)

func TestDescribeATopicWithoutALeader(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{3}, func(t *testing.T, r *replicaSet) {
		r.place("u", 1)
		r.connect(1).mustProduce("u", 0, "a")
		r.stop(3)
		r.settle()
		cl, err := kgo.NewClient(kgo.SeedBrokers("n1:9092"), kgo.Dialer(r.outside.Dial), kgo.DisableClientMetrics())
		r.world(1).must(err)
		defer cl.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		topics, err := admin.DescribeTopics(ctx, cl, []string{"t", "u"})
		r.world(1).must(err)
		if without, with := topics[0].Partitions[0], topics[1].Partitions[0]; without.Leader != metadata.NoLeader || without.EndOffset != -1 || with.EndOffset != 1 {
			t.Errorf("%+v", topics)
		}
	})
}
