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

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/fetch"
	"ottla/internal/health"
)

// Summary has the sizes, end offsets and lags of all topics and groups. A value that a
// broker refuses or cannot give is left out. A sum of lags with such a part is UnknownLag.
// No lag counts the records below a log start.
type Summary struct {
	Brokers                              map[int32]*KnownBroker
	Partitions, UnderReplicated, Offline int
	Bytes, Lag                           int64
	Topics                               map[string]*TopicSummary
	Groups                               map[string]*GroupSummary
	Bucket                               *health.Bucket
	Findings                             []health.Finding // of the brokers
	// LacksSizes means that Bytes lacks some replicas. With LacksGroups, Groups may lack some.
	// With LacksOffsets, the lags and the groups of any topic may be too low.
	LacksSizes, LacksGroups, LacksOffsets bool
}

// TopicSummary is a topic in a Summary. Bytes counts all replicas, Lag all groups.
type TopicSummary struct {
	Replicas, Groups int
	Bytes, Lag       int64
	Ends             []int64 // by partition; -1: not known
	starts           []int64
	// These count partitions. Silent means that the leader does not answer, SilentFollower that another in-sync replica does not.
	UnderReplicated, Offline, Silent, SilentFollower int
	// Unsized counts the replicas that Bytes lacks.
	Unsized int
}

// GroupSummary is a group in a Summary.
type GroupSummary struct {
	Type, State string
	Lag         int64
	TopicLags   map[string]int64
	// partial is true if a partition of those topics has records, but no commit.
	partial  bool
	protocol string
}

// mayCommit reports whether the group has members that read topics. Those of Kafka Connect's own group do not.
func (g *GroupSummary) mayCommit() bool {
	return g.State != "Empty" && (g.protocol == ConsumerGroup || g.protocol == StreamsGroup)
}

// LacksCommits reports whether the group is running without offsets for some records, which its lag leaves out.
func (g *GroupSummary) LacksCommits() bool {
	return (len(g.TopicLags) == 0 || g.partial) && g.mayCommit()
}

// LacksCommits reports whether Lag leaves out records of a running group that has no offset for them.
func (s *Summary) LacksCommits() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.Groups)), (*GroupSummary).LacksCommits)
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
	withLogs := s.addSizes(dirs)
	s.LacksGroups = s.LacksGroups || s.mayLackCoordinator(withLogs)
	s.LacksOffsets = s.LacksGroups
	s.renewPassedEnds(ctx, cl, committed)
	for _, shard := range shares {
		if shard.Err == nil {
			s.addShareLags(shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse))
		} else if req, ok := shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest); ok {
			for _, g := range req.Groups {
				s.lackOffsetsOf(g.GroupID)
			}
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
	led := map[int32][]Partition{}
	for _, t := range metadata.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 {
			s.addTopic(*t.Topic, t.Partitions, led)
		}
	}
	var leaders sync.WaitGroup
	leaders.Go(func() { s.Brokers = knownBrokers(ctx, cl, metadata) })
	leaders.Go(func() {
		answers := statusRequest{}.ask(ctx, cl, BrokerIDs(metadata))
		sum := answers.Sum()
		s.Bucket, s.Findings = &sum.Bucket, append(sum.Warnings, answers.Failed()...)
	})
	for leader, partitions := range led {
		leaders.Go(func() { s.askOffsets(ctx, cl.Broker(int(leader)), partitions) })
	}
	leaders.Wait()
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			s.countSilent(Deref(t.Topic), p)
		}
	}
	return nil
}

// countSilent finds what the metadata does not show until a broker is fenced.
func (s *Summary) countSilent(topic string, p kmsg.MetadataResponseTopicPartition) {
	silent := func(id int32) bool { return s.Brokers[id] != nil && s.Brokers[id].State != BrokerOnline }
	switch t := s.Topics[topic]; {
	case t == nil, p.Leader < 0:
	case silent(p.Leader):
		t.Silent++
	case slices.ContainsFunc(p.ISR, silent):
		t.SilentFollower++
	}
}

// addTopic counts a topic, and adds each partition to the list of its leader.
func (s *Summary) addTopic(name string, partitions []kmsg.MetadataResponseTopicPartition, led map[int32][]Partition) {
	t := &TopicSummary{Replicas: len(partitions[0].Replicas), Ends: slices.Repeat([]int64{-1}, len(partitions)), starts: make([]int64, len(partitions))}
	s.Topics[name] = t
	s.Partitions += len(partitions)
	for _, p := range partitions {
		t.Unsized += len(p.Replicas)
		if len(p.ISR) < len(p.Replicas) {
			s.UnderReplicated++
			t.UnderReplicated++
		}
		if p.Leader < 0 {
			s.Offline++
			t.Offline++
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
			s.LacksGroups = true
			continue
		}
		listed := shard.Resp.(*kmsg.ListGroupsResponse)
		s.LacksGroups = s.LacksGroups || listed.ErrorCode != 0
		for _, g := range listed.Groups {
			s.Groups[g.Group] = &GroupSummary{Type: strings.ToLower(g.GroupType), State: g.GroupState, TopicLags: map[string]int64{}, protocol: g.ProtocolType}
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
		if described.ErrorCode != 0 {
			s.lackOffsetsOf(described.GroupID)
		}
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					s.lackOffsetsOf(described.GroupID)
				} else if g != nil && (p.Lag >= 0 || p.StartOffset >= 0) {
					g.TopicLags[t.Topic] = facts.AddLags(g.TopicLags[t.Topic], s.retained(t.Topic, p.Partition, max(p.Lag, UnknownLag)))
				}
			}
		}
	}
}

func (s *Summary) lackOffsetsOf(group string) {
	if g := s.Groups[group]; g != nil {
		g.Lag, s.LacksOffsets = UnknownLag, true
	}
}

// mayLackCoordinator is needed because ListGroups leaves out the groups without a coordinator, and reports no error.
func (s *Summary) mayLackCoordinator(withLogs map[string]bool) bool {
	if t := s.Topics[config.OffsetsTopic]; t != nil {
		return t.Offline > 0
	}
	hidden := len(withLogs) == 0 || withLogs[config.OffsetsTopic] // otherwise it does not exist
	for _, b := range s.Brokers {
		if hidden && b.State == BrokerOffline {
			return true
		}
	}
	return false
}

// addSizes returns the topics of which a broker has told a size, also those that the caller may not describe.
func (s *Summary) addSizes(brokers []kgo.ResponseShard) map[string]bool {
	withLogs := map[string]bool{}
	for _, shard := range brokers {
		resp, _ := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if shard.Err != nil || len(resp.Dirs) == 0 {
			s.LacksSizes = true
			continue
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				withLogs[t.Topic] = true
				topic := cmp.Or(s.Topics[t.Topic], &TopicSummary{})
				for _, p := range t.Partitions {
					topic.Bytes += p.Size
					s.Bytes += p.Size
					if !p.IsFuture {
						topic.Unsized--
					}
				}
			}
		}
	}
	for _, t := range s.Topics {
		s.LacksSizes = s.LacksSizes || t.Unsized > 0
	}
	return withLogs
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
		if committed[name].Err != nil || committed[name].Fetched.Error() != nil {
			s.lackOffsetsOf(name)
		}
		committed[name].Fetched.Each(func(o kadm.OffsetResponse) {
			if end := s.end(o.Topic, o.Partition); end != nil && o.Err == nil && o.At >= 0 {
				g.TopicLags[o.Topic] = facts.AddLags(g.TopicLags[o.Topic], s.retained(o.Topic, o.Partition, lagBetween(o.At, *end)))
			}
		})
		for topic, lag := range g.TopicLags {
			t := cmp.Or(s.Topics[topic], &TopicSummary{})
			t.Groups++
			g.partial = g.partial || t.hasUncommitted(committed[name].Fetched[topic])
			t.Lag, g.Lag = facts.AddLags(t.Lag, lag), facts.AddLags(g.Lag, lag)
			s.Lag = facts.AddLags(s.Lag, lag)
		}
	}
}

// hasUncommitted reports whether a partition has records, but none of the offsets.
func (t *TopicSummary) hasUncommitted(offsets map[int32]kadm.OffsetResponse) bool {
	for partition, end := range t.Ends {
		if _, committed := offsets[int32(partition)]; !committed && end > t.starts[partition] {
			return true
		}
	}
	return false
}
