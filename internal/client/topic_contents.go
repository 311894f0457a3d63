package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// TopicContents says how much a topic holds, and how long. A number is -1 if the caller
// may not know it, or if a partition did not tell.
type TopicContents struct {
	Partitions, Replicas int
	// Offsets is an upper bound of the records: markers and compacted records have offsets too.
	Offsets int64
	// Bytes are on the disks of the leaders. RemoteBytes are in Ottla's bucket.
	Bytes, RemoteBytes int64
	// Policy has cleanup.policy, retention.ms and retention.bytes; nil if they are not known.
	Policy map[string]string
	// Mirror is the one that writes the topic. It is empty if there is none, or if Policy is not known.
	Mirror string
}

// MeasureTopic needs only the right to describe the topic.
func MeasureTopic(ctx context.Context, cl *kgo.Client, name string) (TopicContents, error) {
	names := []string{name}
	topics, err := FindTopics(ctx, cl, names, false)
	if err != nil {
		return TopicContents{}, err
	}
	t := topics[name]
	c := TopicContents{Partitions: len(t.Partitions), Replicas: t.Partitions.NumReplicas(), Offsets: -1, RemoteBytes: -1}
	const tiered = "remote.storage.enable"
	if configs, err := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, names, "cleanup.policy", "retention.ms", "retention.bytes", tiered, config.MirrorName); err == nil {
		c.Policy, c.Mirror = configs[name], configs[name][config.MirrorName]
	}
	if bounds, err := ListBounds(ctx, cl, Selection{Topics: names}); err == nil {
		c.Offsets = 0
		for _, b := range bounds {
			c.Offsets += b.End - b.Start
		}
	}
	c.Bytes = leaderBytes(ctx, cl, t)
	described := []Topic{describeTopic(t, nil, nil, c.Policy)}
	addBucket(ctx, cl, described)
	if described[0].Bucket != nil && described[0].Bucket.Unknown == 0 {
		c.RemoteBytes = described[0].Bucket.RemoteBytes
	}
	return c, nil
}

func leaderBytes(ctx context.Context, cl *kgo.Client, t kadm.TopicDetail) (bytes int64) {
	led := map[int32][]int32{}
	for number, p := range t.Partitions {
		led[p.Leader] = append(led[p.Leader], number)
	}
	told := 0
	for leader, numbers := range led {
		var asked kadm.TopicsSet
		asked.Add(t.Topic, numbers...)
		dirs, err := kadm.NewClient(cl).DescribeBrokerLogDirs(ctx, leader, asked)
		if err != nil {
			return -1
		}
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				bytes, told = bytes+p.Size, told+1
			}
		})
	}
	if told != len(t.Partitions) {
		return -1
	}
	return bytes
}
