package workload

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateAssigned creates a topic with these replicas for its partitions, unless it exists. It tries until ctx ends.
func (w *Workload) CreateAssigned(ctx context.Context, topic string, replicas [][]int32) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for i, ids := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: ids})
	}
	return w.newClient("operator", -1).retry(ctx, func(c *client, ctx context.Context) error {
		if err := c.connect(ctx); err != nil {
			return err
		}
		req := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: int32(requestTimeout.Milliseconds())}
		resp, err := req.RequestWith(ctx, c.kafka)
		if err != nil || resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
}

// Flood creates a topic and offers it rate bytes a second until ctx ends. At most buffer bytes wait
// for their acknowledgement. It returns the number of acknowledged records, which are not in the history.
func (w *Workload) Flood(ctx context.Context, topic string, replicas [][]int32, rate, buffer int) int {
	const size = 16 << 10
	c := w.newClient("flooder", -1)
	if !c.note(w.CreateAssigned(ctx, topic, replicas)) || !c.note(c.connect(ctx, kgo.MaxBufferedRecords(buffer/size))) {
		return 0
	}
	defer c.kafka.Close()
	var acked atomic.Int64
	for value := make([]byte, size); sleep(ctx, size*time.Second/time.Duration(rate)); {
		r := &kgo.Record{Topic: topic, Partition: int32(c.rand.IntN(len(replicas))), Value: value}
		c.kafka.TryProduce(ctx, r, func(_ *kgo.Record, err error) { // it fails while the buffer is full
			if err == nil {
				acked.Add(1)
			}
		})
	}
	return int(acked.Load())
}
