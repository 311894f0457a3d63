package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/fetch"
	"ottla/internal/health"
)

// Summary has the sizes, end offsets and lags of all topics and groups. A value that a
// broker refuses or cannot give is left out. A sum of lags with such a part is UnknownLag.
// No lag counts the records below a log start.
type Summary struct {
	Brokers, Partitions, UnderReplicated, Offline int
	Bytes, Lag                                    int64
	Topics                                        map[string]*TopicSummary
	Groups                                        map[string]*GroupSummary
	Bucket                                        *health.Bucket
	Findings                                      []health.Finding // of the brokers
}

// TopicSummary is a topic in a Summary. Bytes counts all replicas, Lag all groups.
type TopicSummary struct {
	Replicas, Groups int
	Bytes, Lag       int64
	Ends             []int64 // by partition; -1: not known
	starts           []int64
}

// GroupSummary is a group in a Summary.
type GroupSummary struct {
	Type, State string
	Lag         int64
	TopicLags   map[string]int64
}

// Summarize takes a few requests for each broker, however many topics and groups there
// are. Metadata, the sizes of the logs and the offsets of the groups are requested at
// the same time. The ends of the partitions follow the metadata.
func Summarize(ctx context.Context, cl *kgo.Client) (*Summary, error) {
	s := &Summary{Topics: map[string]*TopicSummary{}, Groups: map[string]*GroupSummary{}}
	var dirs, shares []kgo.ResponseShard
	var committed kadm.FetchOffsetsResponses
	var requests sync.WaitGroup
	requests.Go(func() { dirs = cl.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest()) })
	requests.Go(func() { committed, shares = s.askGroups(ctx, cl) })
	err := s.askTopics(ctx, cl)
	requests.Wait()
	s.addSizes(dirs)
	s.renewPassedEnds(ctx, cl, committed)
	for _, shard := range shares {
		if shard.Err == nil {
			s.addShareLags(shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse))
		}
	}
	s.addLags(committed)
	return s, err
}

// askTopics asks each leader itself for the ends of its partitions. The client
// would request the metadata of all topics a second time.
func (s *Summary) askTopics(ctx context.Context, cl *kgo.Client) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	s.Brokers = len(metadata.Brokers)
	led := map[int32][]Partition{}
	for _, t := range metadata.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 {
			s.addTopic(*t.Topic, t.Partitions, led)
		}
	}
	var leaders sync.WaitGroup
	leaders.Go(func() {
		answers := statusRequest{}.ask(ctx, cl, BrokerIDs(metadata))
		sum := answers.Sum()
		s.Bucket, s.Findings = &sum.Bucket, append(sum.Warnings, answers.Failed()...)
	})
	for leader, partitions := range led {
		leaders.Go(func() { s.askOffsets(ctx, cl.Broker(int(leader)), partitions) })
	}
	leaders.Wait()
	return nil
}

// addTopic counts a topic, and adds each partition to the list of its leader.
func (s *Summary) addTopic(name string, partitions []kmsg.MetadataResponseTopicPartition, led map[int32][]Partition) {
	s.Topics[name] = &TopicSummary{Replicas: len(partitions[0].Replicas), Ends: slices.Repeat([]int64{-1}, len(partitions)), starts: make([]int64, len(partitions))}
	s.Partitions += len(partitions)
	for _, p := range partitions {
		if len(p.ISR) < len(p.Replicas) {
			s.UnderReplicated++
		}
		if p.Leader < 0 {
			s.Offline++
			continue
		}
		led[p.Leader] = append(led[p.Leader], Partition{Topic: name, Number: p.Partition})
	}
}

// end returns where the end of a partition is kept; nil for an unknown partition.
func (s *Summary) end(topic string, partition int32) *int64 {
	if t := s.Topics[topic]; t != nil && partition >= 0 && int(partition) < len(t.Ends) {
		return &t.Ends[partition]
	}
	return nil
}

// askOffsets stores what a leader tells. The other ends stay unknown.
func (s *Summary) askOffsets(ctx context.Context, leader *kgo.Broker, partitions []Partition) {
	ends, _ := fetch.ListOffsets(ctx, leader, fetch.At(fetch.Latest, partitions...), false)
	starts, _ := fetch.ListOffsets(ctx, leader, fetch.At(fetch.Earliest, partitions...), false)
	for p, listed := range ends {
		if end := s.end(p.Topic, p.Number); end != nil {
			*end, s.Topics[p.Topic].starts[p.Number] = listed.Offset, starts[p].Offset
		}
	}
}

func (s *Summary) retained(topic string, partition int32, lag int64) int64 {
	if end := s.end(topic, partition); end != nil && *end >= 0 {
		return retainedLag(lag, s.Topics[topic].starts[partition], *end)
	}
	return lag
}

func (s *Summary) askGroups(ctx context.Context, cl *kgo.Client) (_ kadm.FetchOffsetsResponses, shares []kgo.ResponseShard) {
	for _, shard := range cl.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			continue
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			s.Groups[g.Group] = &GroupSummary{Type: strings.ToLower(g.GroupType), State: g.GroupState, TopicLags: map[string]int64{}}
		}
	}
	var committing []string
	sharing := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for name, g := range s.Groups {
		if g.Type == ShareGroup {
			sharing.Groups = append(sharing.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		} else {
			committing = append(committing, name)
		}
	}
	if sharing.Groups != nil {
		shares = cl.RequestSharded(ctx, sharing)
	}
	return kadm.NewClient(cl).FetchManyOffsets(ctx, committing...), shares
}

// addShareLags takes the lags that the coordinator knows (KIP-1226).
func (s *Summary) addShareLags(resp *kmsg.DescribeShareGroupOffsetsResponse) {
	for _, described := range resp.Groups {
		g := s.Groups[described.GroupID]
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				if g != nil && p.ErrorCode == 0 && (p.Lag >= 0 || p.StartOffset >= 0) {
					g.TopicLags[t.Topic] = sumOfLags(g.TopicLags[t.Topic], s.retained(t.Topic, p.Partition, max(p.Lag, UnknownLag)))
				}
			}
		}
	}
}

func (s *Summary) addSizes(brokers []kgo.ResponseShard) {
	for _, shard := range brokers {
		if shard.Err != nil {
			continue
		}
		for _, dir := range shard.Resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, t := range dir.Topics {
				topic := cmp.Or(s.Topics[t.Topic], &TopicSummary{})
				for _, p := range t.Partitions {
					topic.Bytes += p.Size
					s.Bytes += p.Size
				}
			}
		}
	}
}

// renewPassedEnds asks again for the ends that a group seems to have passed. Mostly its offset is only newer.
func (s *Summary) renewPassedEnds(ctx context.Context, cl *kgo.Client, committed kadm.FetchOffsetsResponses) {
	topics := map[string]bool{}
	for _, g := range committed {
		g.Fetched.Each(func(o kadm.OffsetResponse) {
			if end := s.end(o.Topic, o.Partition); end != nil && *end >= 0 && o.At > *end {
				topics[o.Topic] = true
			}
		})
	}
	if len(topics) == 0 {
		return
	}
	ends, _ := kadm.NewClient(cl).ListEndOffsets(ctx, slices.Sorted(maps.Keys(topics))...) // without an answer the lag is unknown
	ends.Each(func(o kadm.ListedOffset) {
		if end := s.end(o.Topic, o.Partition); end != nil && o.Err == nil {
			*end = o.Offset
		}
	})
}

func (s *Summary) addLags(committed kadm.FetchOffsetsResponses) {
	for name, g := range s.Groups {
		committed[name].Fetched.Each(func(o kadm.OffsetResponse) {
			if end := s.end(o.Topic, o.Partition); end != nil && o.Err == nil && o.At >= 0 {
				g.TopicLags[o.Topic] = sumOfLags(g.TopicLags[o.Topic], s.retained(o.Topic, o.Partition, lagBetween(o.At, *end)))
			}
		})
		for topic, lag := range g.TopicLags {
			t := cmp.Or(s.Topics[topic], &TopicSummary{})
			t.Groups++
			t.Lag, g.Lag = sumOfLags(t.Lag, lag), sumOfLags(g.Lag, lag)
		}
		s.Lag = sumOfLags(s.Lag, g.Lag)
	}
}
