package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// FetchFrom is where a Fetch reads in one partition. LeaderEpoch is -1 if it is unknown.
type FetchFrom struct {
	Topic                  string
	TopicID                [16]byte
	Partition, LeaderEpoch int32
	Offset                 int64
	MaxBytes               int32
}

// AddToFetch appends a partition to a consumer's request.
func AddToFetch(req *kmsg.FetchRequest, f FetchFrom) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != f.Topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: f.Topic, TopicID: f.TopicID})
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = f.Partition, f.LeaderEpoch, f.Offset, f.MaxBytes
	last := &req.Topics[len(req.Topics)-1]
	last.Partitions = append(last.Partitions, p)
}
