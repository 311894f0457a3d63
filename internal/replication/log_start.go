package replication

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// earliest is the timestamp that asks ListOffsets for the log start.
const earliest = -2

// restartOutOfRange begins logs again at the leader's log start. Kafka does not send that
// with OFFSET_OUT_OF_RANGE.
func (f *fetcher) restartOutOfRange(leader kmsg.Requestor, cursors []*cursor) error {
	for _, c := range cursors {
		tp := c.Partition.TopicPartition()
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID = 7, f.service.o.NodeID
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: tp.Partition, CurrentLeaderEpoch: c.Epoch, Timestamp: earliest},
		}}}
		resp, err := req.RequestWith(context.Background(), leader) // the watchdog closes the connection
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errOtherPartition
		}
		f.move(c)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 {
			f.fail(c, protocol.Code(p.ErrorCode))
		} else if err := c.Restart(p.Offset); err != nil {
			f.fail(c, err)
		}
	}
	return nil
}
