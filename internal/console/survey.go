package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// survey has the figures of all topics and groups that one user may see. It does
// not change once it is taken.
//
//  1. Metadata, the sizes of the logs and the offsets of the groups are requested
//     at the same time. The ends of the partitions follow the metadata.
//  2. A figure that a broker refuses or cannot give is left out. A sum of lags
//     with such a part is unknownLag.
//  3. Rates and the history of lags come from the user's survey before.
type survey struct {
	at, until                                     time.Time // it is shown again until then
	brokers, partitions, underReplicated, offline int
	bytes, lag                                    int64
	topics                                        map[string]*topicFigures
	groups                                        map[string]*groupFigures
	lags                                          []lagPoint // of all groups
}

type topicFigures struct {
	replicas, groups int
	bytes, lag       int64
	ends             []int64 // by partition; -1: not known
	rate             float64 // records per second; -1: not known
}

type groupFigures struct {
	kind, state string
	lag         int64
	lagOf       map[string]int64 // by topic
	lags        []lagPoint
}

type lagPoint struct{ unix, lag int64 }

const unknownLag = -1

func sumOfLags(a, b int64) int64 {
	if a == unknownLag || b == unknownLag {
		return unknownLag
	}
	return a + b
}

func lagBetween(committed, end int64) int64 {
	if end < 0 {
		return unknownLag
	}
	return max(0, end-committed)
}

func lagText(lag int64) string {
	if lag == unknownLag {
		return "unknown"
	}
	return count(lag)
}

const (
	// surveyLife is how long a survey is shown again, while a user sorts and filters.
	// One that took long is shown longer.
	surveyLife = 2 * time.Second
	// surveyMemory is how long the surveys are kept after the last page.
	surveyMemory = 10 * time.Minute
	maxSurveys   = 8
	// A history has an hour of reloads. All histories of a survey have at most
	// maxLagPoints.
	historyPoints = 720
	maxLagPoints  = 100_000
)

// surveys keeps the last survey of each user.
type surveys struct {
	mu     sync.Mutex
	last   map[User]*survey
	change time.Time // of the last action: older surveys are not shown again
	forget *time.Timer
}

// survey returns a recent survey, or takes one.
func (v *visit) survey() (*survey, error) {
	last, fresh := v.surveys.get(v.user)
	if fresh {
		return last, nil
	}
	client, err := v.cluster.Client(kgo.RequestRetries(1))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	s, err := takeSurvey(v.ctx, client)
	if err != nil {
		return nil, err
	}
	s.until = s.at.Add(pauseAfter(time.Since(s.at), surveyLife))
	s.follow(cmp.Or(last, &survey{}))
	v.surveys.put(v.user, s)
	return s, nil
}

func (all *surveys) get(user User) (s *survey, fresh bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s = all.last[user]
	return s, s != nil && s.at.After(all.change) && time.Now().Before(s.until)
}

func (all *surveys) put(user User, s *survey) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.last == nil {
		all.last = map[User]*survey{}
		all.forget = time.AfterFunc(surveyMemory, all.drop)
	}
	all.forget.Reset(surveyMemory)
	all.last[user] = s
	if len(all.last) > maxSurveys {
		users := slices.Collect(maps.Keys(all.last))
		delete(all.last, slices.MinFunc(users, func(a, b User) int { return all.last[a].at.Compare(all.last[b].at) }))
	}
}

func (all *surveys) drop() {
	all.mu.Lock()
	defer all.mu.Unlock()
	clear(all.last)
}

func (all *surveys) invalidate() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.change = time.Now()
}

func takeSurvey(ctx context.Context, client *kgo.Client) (*survey, error) {
	s := &survey{at: time.Now(), topics: map[string]*topicFigures{}, groups: map[string]*groupFigures{}}
	var dirs []kgo.ResponseShard
	var committed kadm.FetchOffsetsResponses
	var requests sync.WaitGroup
	requests.Go(func() { dirs = client.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest()) })
	requests.Go(func() { committed = s.askGroups(ctx, client) })
	err := s.askTopics(ctx, client)
	requests.Wait()
	s.addSizes(dirs)
	s.addLags(committed)
	return s, err
}

// askTopics asks each leader itself for the ends of its partitions. The client
// would request the metadata of all topics a second time.
func (s *survey) askTopics(ctx context.Context, client *kgo.Client) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	s.brokers = len(metadata.Brokers)
	led := map[int32][]kmsg.ListOffsetsRequestTopic{}
	for _, t := range metadata.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 {
			s.addTopic(*t.Topic, t.Partitions, led)
		}
	}
	var leaders sync.WaitGroup
	for leader, topics := range led {
		leaders.Go(func() {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Topics = topics
			if resp, err := req.RequestWith(ctx, client.Broker(int(leader))); err == nil {
				s.addEnds(resp)
			}
		})
	}
	leaders.Wait()
	return nil
}

// addTopic counts a topic, and adds each partition to the request to its leader.
func (s *survey) addTopic(name string, partitions []kmsg.MetadataResponseTopicPartition, led map[int32][]kmsg.ListOffsetsRequestTopic) {
	s.topics[name] = &topicFigures{replicas: len(partitions[0].Replicas), ends: slices.Repeat([]int64{-1}, len(partitions)), rate: -1}
	s.partitions += len(partitions)
	for _, p := range partitions {
		if len(p.ISR) < len(p.Replicas) {
			s.underReplicated++
		}
		if p.Leader < 0 {
			s.offline++
			continue
		}
		topics := led[p.Leader]
		if len(topics) == 0 || topics[len(topics)-1].Topic != name {
			topics = append(topics, kmsg.ListOffsetsRequestTopic{Topic: name})
		}
		latest := kmsg.NewListOffsetsRequestTopicPartition()
		latest.Partition, latest.Timestamp = p.Partition, -1
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, latest)
		led[p.Leader] = topics
	}
}

// end returns where the end of a partition is kept; nil for an unknown partition.
func (s *survey) end(topic string, partition int32) *int64 {
	if t := s.topics[topic]; t != nil && partition >= 0 && int(partition) < len(t.ends) {
		return &t.ends[partition]
	}
	return nil
}

func (s *survey) addEnds(resp *kmsg.ListOffsetsResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if end := s.end(t.Topic, p.Partition); end != nil && p.ErrorCode == 0 {
				*end = p.Offset
			}
		}
	}
}

func (s *survey) askGroups(ctx context.Context, client *kgo.Client) kadm.FetchOffsetsResponses {
	for _, shard := range client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			continue
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			s.groups[g.Group] = &groupFigures{kind: g.GroupType, state: g.GroupState, lagOf: map[string]int64{}}
		}
	}
	var committing []string
	sharing := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for name, g := range s.groups {
		if strings.EqualFold(g.kind, "share") {
			sharing.Groups = append(sharing.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		} else {
			committing = append(committing, name)
		}
	}
	if sharing.Groups != nil {
		for _, shard := range client.RequestSharded(ctx, sharing) {
			if shard.Err == nil {
				s.addShareLags(shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse))
			}
		}
	}
	return kadm.NewClient(client).FetchManyOffsets(ctx, committing...)
}

// addShareLags takes the lags that the coordinator knows (KIP-1226).
func (s *survey) addShareLags(resp *kmsg.DescribeShareGroupOffsetsResponse) {
	for _, described := range resp.Groups {
		g := s.groups[described.GroupID]
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				if g != nil && p.ErrorCode == 0 && p.Lag >= 0 {
					g.lagOf[t.Topic] += p.Lag
				}
			}
		}
	}
}

func (s *survey) addSizes(brokers []kgo.ResponseShard) {
	for _, shard := range brokers {
		if shard.Err != nil {
			continue
		}
		for _, dir := range shard.Resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, t := range dir.Topics {
				figures := cmp.Or(s.topics[t.Topic], &topicFigures{})
				for _, p := range t.Partitions {
					figures.bytes += p.Size
					s.bytes += p.Size
				}
			}
		}
	}
}

func (s *survey) addLags(committed kadm.FetchOffsetsResponses) {
	for name, g := range s.groups {
		committed[name].Fetched.Each(func(o kadm.OffsetResponse) {
			if end := s.end(o.Topic, o.Partition); end != nil && o.Err == nil && o.At >= 0 {
				g.lagOf[o.Topic] = sumOfLags(g.lagOf[o.Topic], lagBetween(o.At, *end))
			}
		})
		for topic, lag := range g.lagOf {
			t := cmp.Or(s.topics[topic], &topicFigures{})
			t.groups++
			t.lag, g.lag = sumOfLags(t.lag, lag), sumOfLags(g.lag, lag)
		}
		s.lag = sumOfLags(s.lag, g.lag)
	}
}

// follow computes what needs two surveys.
func (s *survey) follow(last *survey) {
	for name, t := range s.topics {
		before := last.topics[name]
		if before == nil || !s.at.After(last.at) {
			continue
		}
		var records int64
		for i := range min(len(t.ends), len(before.ends)) {
			if before.ends[i] >= 0 {
				records += max(0, t.ends[i]-before.ends[i])
			}
		}
		t.rate = float64(records) / s.at.Sub(last.at).Seconds()
	}
	s.lags = s.extend(last.lags, s.lag, historyPoints)
	for name, g := range s.groups {
		before := cmp.Or(last.groups[name], g)
		g.lags = s.extend(before.lags, g.lag, min(historyPoints, maxLagPoints/len(s.groups)))
	}
}

// extend returns a copy of the last points of a history, and one new point.
// An unknown lag adds none.
func (s *survey) extend(history []lagPoint, lag int64, keep int) []lagPoint {
	if lag == unknownLag {
		return history
	}
	return slices.Concat(history[max(0, len(history)-keep):], []lagPoint{{s.at.Unix(), lag}})
}

func lagPlot(history []lagPoint) plot {
	return newPlot("Lag, records", []string{"lag"}, history, func(p lagPoint) (time.Time, []float64) {
		return time.Unix(p.unix, 0), []float64{float64(p.lag)}
	})
}
