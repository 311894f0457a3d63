package rest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

type (
	topicMetadata     = kmsg.MetadataResponseTopic
	partitionMetadata = kmsg.MetadataResponseTopicPartition
)

// metadata describes topics in order, and all for nil. It asks the node itself and no
// cache, so that a request sees what the one before has changed.
func (c *call) metadata(names []string, create bool) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	if req.AllowAutoTopicCreation = create; names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		if len(names[i]) > maxNameBytes {
			return nil, invalid.errorf("the name of the topic %.40q… is too long", names[i])
		}
		req.Topics[i].Topic = &names[i]
	}
	reply, err := c.kafka.SeedBrokers()[0].RetriableRequest(c.ctx, req)
	if err != nil {
		return nil, err
	}
	resp := reply.(*kmsg.MetadataResponse)
	slices.SortFunc(resp.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	slices.SortFunc(resp.Topics, func(a, b topicMetadata) int { return cmp.Compare(*a.Topic, *b.Topic) })
	for _, t := range resp.Topics {
		slices.SortFunc(t.Partitions, func(a, b partitionMetadata) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	return resp, nil
}

const maxNameBytes = 255

func topicError(t topicMetadata) error {
	switch t.ErrorCode {
	case 0:
		return nil
	case kerr.UnknownTopicOrPartition.Code:
		return topicNotFound.errorf("the topic %s does not exist", *t.Topic)
	}
	return fmt.Errorf("topic %s: %w", *t.Topic, kerr.ErrorForCode(t.ErrorCode))
}

// topic describes the topic of the path. create lets the broker create it, as for a producer.
func (c *call) topic(create bool) (topicMetadata, error) {
	resp, err := c.metadata([]string{c.r.PathValue("topic")}, create)
	if err != nil {
		return topicMetadata{}, err
	}
	return resp.Topics[0], topicError(resp.Topics[0])
}

// describeTopics describes the topics of partitions, which must exist.
func (c *call) describeTopics(all []client.Partition) (map[string]topicMetadata, error) {
	resp, err := c.metadata(topicsOf(all), false)
	if err != nil {
		return nil, err
	}
	found := map[string]topicMetadata{}
	for _, t := range resp.Topics {
		found[*t.Topic] = t
	}
	for _, p := range all {
		if err := cmp.Or(topicError(found[p.Topic]), checkPartition(found[p.Topic], p.Number)); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func topicsOf(all []client.Partition) []string {
	names := []string{}
	for _, p := range all {
		names = append(names, p.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func checkPartition(t topicMetadata, number int32) error {
	if number < 0 || int(number) >= len(t.Partitions) {
		return partitionNotFound.errorf("the topic %s has the partitions 0 to %d, not %d", *t.Topic, len(t.Partitions)-1, number)
	}
	return nil
}

func parsePartition(text string) (int32, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, partitionNotFound.errorf("%.40q is not the number of a partition", text)
	}
	return int32(n), nil
}

// partition describes the partition of the path.
func (c *call) partition() (p partitionMetadata, err error) {
	t, err := c.topic(false)
	if err != nil {
		return p, err
	}
	number, err := parsePartition(c.r.PathValue("partition"))
	if err = cmp.Or(err, checkPartition(t, number)); err != nil {
		return p, err
	}
	return t.Partitions[number], nil
}

// listOffsets returns the offset of each partition at a time; -1 if no record is that new.
func (c *call) listOffsets(all []client.Partition, millis int64, committed bool) (positions, error) {
	found := positions{}
	return found, c.retry(func() error {
		listed, err := fetch.ListOffsets(c.ctx, c.kafka, fetch.At(millis, all...), committed)
		for p, first := range listed {
			found[p] = first.Offset
		}
		return err
	})
}

const retryPause = 100 * time.Millisecond

// retry repeats an attempt for a few seconds, while brokers learn of a topic or leader.
func (c *call) retry(attempt func() error) error {
	for i := 0; ; i++ {
		if err := attempt(); !kerr.IsRetriable(err) || i == 30 || c.ctx.Err() != nil {
			return err
		}
		xsync.Sleep(c.ctx, retryPause)
	}
}
