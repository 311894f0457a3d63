package group

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/facts"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// Topic is the internal topic of groups and offsets.
const Topic = config.OffsetsTopic

// Options configures a Coordinator.
type Options struct {
	NodeID   int32
	Replicas *replica.Manager
	// Config returns the current broker configuration.
	Config  func() *config.Broker
	Now     func() time.Time
	Elapsed func() time.Duration
	// Expiry is storage.Options.Expiry.
	Expiry func() (nowMs int64, configsKnown bool)
	// Random is the source of member ids.
	Random *rand.Rand
	Codecs *record.Codecs
	Log    *slog.Logger
	// Code returns the error code for a request that a shard did not answer. Package api
	// provides the mapping.
	Code func(error) protocol.Code
	// Shares has the states of share groups.
	Shares ShareStates
	// Activity gets the events of groups. It may be nil.
	Activity *activity.Store
	// Outdated tells whether another node may have become the coordinator unnoticed. It may be nil.
	Outdated func() bool
	// Reserve may be nil.
	Reserve *budgets.Reserve
}

// Coordinator answers group requests. It has one method per API, called by the handler
// of the same name.
//
//	func (c *Coordinator) JoinGroup(ctx context.Context, client Client, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
//		if req.Group == "" {
//			return …INVALID_GROUP_ID
//		}
//		resp, err := ask[*kmsg.JoinGroupResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
//			return m.JoinGroup(at, to, client, req)
//		})
//		if err != nil {
//			return …int16(c.options.Code(err))
//		}
//		return resp
//	}
//
// Each method runs the checks that need no group state, then finds the shard. It
// builds the response itself if the shard is loading, is on another node, or failed to
// write. The version comes from the request. A request for several groups queries all
// shards concurrently. Request bytes alias a connection buffer that is valid until the
// handler returns, so a machine must copy what it keeps.
type Coordinator struct {
	options Options
	runtime *coordinator.Runtime[*Machine]
	matcher *matcher
	// refusals counts the requests that found no memory.
	refusals   atomic.Int64
	rebalances Rebalances

	mu sync.Mutex
	// random seeds a separate source for each machine.
	random *rand.Rand
	// ledgers holds the machines' ledgers by partition.
	ledgers map[int32]*ledger
}

// NewCoordinator returns a coordinator without shards. Follow starts them.
func NewCoordinator(o Options) *Coordinator {
	c := &Coordinator{options: o, random: o.Random, ledgers: map[int32]*ledger{}, matcher: newMatcher()}
	c.runtime = coordinator.New(coordinator.Options[*Machine]{
		Topic: Topic, NodeID: o.NodeID, Open: coordinator.Replicas(o.Replicas, Topic), New: c.machine,
		Now: o.Now, Expiry: o.Expiry, Elapsed: o.Elapsed, Codecs: o.Codecs, Log: o.Log,
		Size: sizeOf, MaxParked: c.maxParked,
		Timeout:     func() time.Duration { return o.Config().Groups.CommitTimeout },
		Compression: func() record.Compression { return record.Compression(o.Config().Groups.OffsetsCompression) },
	})
	return c
}

func (c *Coordinator) machine(partition int32) *Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := NewMachine(c.options.Config, rand.New(rand.NewPCG(c.random.Uint64(), c.random.Uint64())))
	m.kept.full = c.full
	m.activity, m.rebalances = c.options.Activity, &c.rebalances
	c.ledgers[partition] = m.kept
	return m
}

// Follow applies a committed metadata change, after the replicas have applied it. It
// does not block.
func (c *Coordinator) Follow(img *metadata.Image, delta *metadata.Delta) {
	c.runtime.Follow(img, delta)
}

// Retry restarts the shards that failed to open because of a full disk.
func (c *Coordinator) Retry() { c.runtime.Retry() }

// Warnings implements service.Service. The coordinator has no findings of its own.
func (*Coordinator) Warnings() []health.Finding { return nil }

// Close stops all groups on this node. Waiting requests get NOT_COORDINATOR.
func (c *Coordinator) Close() {
	c.matcher.close()
	c.runtime.Close()
}

// Partition returns the partition of Topic that holds a group. Until the topic exists,
// it uses the configured partition count.
func (c *Coordinator) Partition(group string) int32 {
	n := c.options.Config().Offsets.Partitions
	if t := c.runtime.Image().TopicByName(Topic); t != nil {
		n = int32(t.NumPartitions())
	}
	return coordinator.PartitionOf(group, n)
}

// ask runs a request on the group's shard.
func ask[R kmsg.Response](ctx context.Context, c *Coordinator, group string, step coordinator.Step[*Machine]) (R, error) {
	resp, err := coordinator.Await[R](c.begin(ctx, group, step))
	if err != nil {
		return resp, err
	}
	return resp, c.mayGive(resp)
}

// fatalCodes end a member, and depend on who else is in its group.
var fatalCodes = []protocol.Code{
	protocol.FencedInstanceID, protocol.UnreleasedInstanceID, protocol.InconsistentGroupProtocol, protocol.GroupMaxSizeReached,
	protocol.GroupIDNotFound, protocol.StreamsInvalidTopologyEpoch, protocol.StreamsTopologyFenced,
}

// mayGive withholds a fatal answer of a coordinator that may have been replaced. The answer has needed no
// write, so nothing has confirmed the leadership.
func (c *Coordinator) mayGive(resp kmsg.Response) (err error) {
	if c.options.Outdated != nil && c.options.Outdated() {
		protocol.EachError(resp, func(code protocol.Code, _ string) {
			if slices.Contains(fatalCodes, code) {
				err = coordinator.ErrNotCoordinator
			}
		})
	}
	return err
}

func (c *Coordinator) begin(ctx context.Context, group string, step coordinator.Step[*Machine]) *coordinator.Call[*Machine] {
	if len(group) > maxID {
		return coordinator.Refused[*Machine](protocol.InvalidGroupID)
	}
	return c.runtime.Begin(ctx, c.Partition(group), step)
}

// maxID is the maximum length of a group id, member id, instance id or rack, in bytes.
// Kafka allows 32,767.
const maxID = 1024

// OffsetCommit answers OffsetCommit, versions 2–10. Unknown topics and partitions are
// rejected without consulting the group. They come first in the response.
func (c *Coordinator) OffsetCommit(ctx context.Context, client Client, req *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	return c.commitKnown(req, func(known *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
		return askMoving[*kmsg.OffsetCommitResponse](ctx, c, req.Group, client, facts.OffsetsReset, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			out := m.OffsetCommit(at, to, known)
			if len(out.Records) == 0 {
				return out
			}
			return withMoves(out, m.resets(known))
		})
	})
}

// commitCode names a commit that is too large for Topic, which Options.Code takes for the broker's fault (KAFKA-21583).
func (c *Coordinator) commitCode(err error) protocol.Code {
	if invalid, ok := errors.AsType[*record.InvalidError](err); ok && invalid.Kind == record.TooLarge || errors.Is(err, storage.ErrBatchTooLarge) {
		return protocol.InvalidCommitOffsetSize
	}
	return c.options.Code(err)
}

// commitKnown passes the partitions that exist to commit, and refuses the others.
func (c *Coordinator) commitKnown(req *kmsg.OffsetCommitRequest, commit func(*kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error)) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	known := *req
	known.Topics = nil
	img := c.runtime.Image()
	for i := range req.Topics {
		if t, some := knownTopic(img, req.Version, &req.Topics[i], resp); some {
			known.Topics = append(known.Topics, t)
		}
	}
	if len(known.Topics) == 0 {
		return resp
	}
	answer, err := commit(&known)
	if err != nil {
		answer = failCommit(&known, c.commitCode(err))
	}
	if len(resp.Topics) == 0 {
		return answer
	}
	for _, t := range answer.Topics {
		same := func(o kmsg.OffsetCommitResponseTopic) bool { return o.Topic == t.Topic && o.TopicID == t.TopicID }
		if i := slices.IndexFunc(resp.Topics, same); i >= 0 {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	return resp
}

// knownTopic returns the partitions of t that exist, with the topic's name and id. It
// adds errors for the rest to resp.
func knownTopic(img *metadata.Image, version int16, t *kmsg.OffsetCommitRequestTopic, resp *kmsg.OffsetCommitResponse) (known kmsg.OffsetCommitRequestTopic, some bool) {
	topic, code := img.TopicByName(t.Topic), protocol.UnknownTopicOrPartition
	if version >= 10 {
		topic, code = img.TopicByID(t.TopicID), protocol.UnknownTopicID
	}
	if topic == nil {
		resp.Topics = append(resp.Topics, failCommitTopic(t, code))
		return known, false
	}
	known.Topic, known.TopicID = topic.Name, topic.ID
	missing := known
	for _, p := range t.Partitions {
		if topic.Partition(p.Partition) != nil {
			known.Partitions = append(known.Partitions, p)
		} else {
			missing.Partitions = append(missing.Partitions, p)
		}
	}
	if len(missing.Partitions) > 0 {
		resp.Topics = append(resp.Topics, failCommitTopic(&missing, protocol.UnknownTopicOrPartition))
	}
	return known, len(known.Partitions) > 0
}

// OffsetFetch answers OffsetFetch, versions 1–10. The response has the multi-group
// layout of version 8 and later.
//
// The response is charged to reqMeter, which may be nil. If a charge fails, the response
// is incomplete and must not be sent.
func (c *Coordinator) OffsetFetch(ctx context.Context, reqMeter *meter.Meter, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	img := c.runtime.Image()
	resp := kmsg.NewPtrOffsetFetchResponse()
	unknown := make([][]kmsg.OffsetFetchResponseGroupTopic, len(req.Groups))
	begin := func(i int) *coordinator.Call[*Machine] {
		group := req.Groups[i]
		if req.Version >= 10 && group.Topics != nil {
			group.Topics, unknown[i] = namedTopics(img, group.Topics)
		}
		return c.begin(ctx, group.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.OffsetFetch(at, to, reqMeter, &group, req.RequireStable)
		})
	}
	coordinator.AskEach(reqMeter, len(req.Groups), begin, func(i int, answer *kmsg.OffsetFetchResponse, err error) {
		group := kmsg.NewOffsetFetchResponseGroup()
		if err != nil {
			group.Group, group.ErrorCode = req.Groups[i].Group, int16(c.fetchCode(err))
		} else if group = answer.Groups[0]; group.ErrorCode == 0 {
			group.Topics = append(group.Topics, unknown[i]...)
		}
		resp.Groups = append(resp.Groups, group)
	})
	return resp
}

// fetchCode returns the code for an OffsetFetch that the shard did not answer.
// Consumers before 3.9 do not retry on COORDINATOR_NOT_AVAILABLE, so Kafka sends
// NOT_COORDINATOR to all clients.
func (c *Coordinator) fetchCode(err error) protocol.Code {
	code := c.options.Code(err)
	if code == protocol.CoordinatorNotAvailable {
		return protocol.NotCoordinator
	}
	return code
}

// namedTopics resolves topic ids to names. It returns error entries for unknown ids.
func namedTopics(img *metadata.Image, topics []kmsg.OffsetFetchRequestGroupTopic) (known []kmsg.OffsetFetchRequestGroupTopic, unknown []kmsg.OffsetFetchResponseGroupTopic) {
	known = make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(topics))
	for _, t := range topics {
		if topic := img.TopicByID(t.TopicID); topic != nil {
			t.Topic = topic.Name
			known = append(known, t)
			continue
		}
		answer := kmsg.NewOffsetFetchResponseGroupTopic()
		answer.TopicID = t.TopicID
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, noOffset(p, protocol.UnknownTopicID))
		}
		unknown = append(unknown, answer)
	}
	return known, unknown
}

// OffsetDelete answers OffsetDelete, version 0. Unknown topics and partitions are
// rejected independently of the others. They come first in the response.
func (c *Coordinator) OffsetDelete(ctx context.Context, client Client, req *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	if req.Group == "" {
		return failDelete(protocol.InvalidGroupID)
	}
	resp := kmsg.NewPtrOffsetDeleteResponse()
	known := *req
	known.Topics = nil
	for i := range req.Topics {
		if t, some := c.deletable(&req.Topics[i], resp); some {
			known.Topics = append(known.Topics, t)
		}
	}
	answer, err := askMoving[*kmsg.OffsetDeleteResponse](ctx, c, req.Group, client, facts.OffsetsDeleted, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		out := m.OffsetDelete(at, to, &known)
		if len(out.Records) == 0 {
			return out
		}
		return withMoves(out, m.deletions(&known))
	})
	switch {
	case err != nil:
		return failDelete(c.options.Code(err))
	case answer.ErrorCode != 0:
		return answer
	}
	for _, t := range answer.Topics {
		same := func(o kmsg.OffsetDeleteResponseTopic) bool { return o.Topic == t.Topic }
		if i := slices.IndexFunc(resp.Topics, same); i >= 0 {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	return resp
}

func failDelete(code protocol.Code) *kmsg.OffsetDeleteResponse {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	resp.ErrorCode = int16(code)
	return resp
}

// deletable returns the partitions of t that exist. It adds errors for the rest to
// resp.
func (c *Coordinator) deletable(t *kmsg.OffsetDeleteRequestTopic, resp *kmsg.OffsetDeleteResponse) (known kmsg.OffsetDeleteRequestTopic, some bool) {
	known.Topic = t.Topic
	missing := kmsg.NewOffsetDeleteResponseTopic()
	missing.Topic = t.Topic
	topic := c.runtime.Image().TopicByName(t.Topic)
	for _, p := range t.Partitions {
		if topic != nil && topic.Partition(p.Partition) != nil {
			known.Partitions = append(known.Partitions, p)
			continue
		}
		missing.Partitions = append(missing.Partitions, kmsg.OffsetDeleteResponseTopicPartition{
			Partition: p.Partition, ErrorCode: int16(protocol.UnknownTopicOrPartition),
		})
	}
	if topic == nil || len(missing.Partitions) > 0 {
		resp.Topics = append(resp.Topics, missing)
	}
	return known, len(known.Partitions) > 0
}

// ListGroups answers ListGroups, versions 0–6, with the groups of all shards, sorted
// by id. A loading shard fails the whole request. A shard that has moved to another
// node is skipped. See OffsetFetch for reqMeter.
func (c *Coordinator) ListGroups(ctx context.Context, reqMeter *meter.Meter, req *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	resp := kmsg.NewPtrListGroupsResponse()
	led := c.runtime.Led()
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.runtime.Begin(ctx, led[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.ListGroups(at, to, reqMeter, req)
		})
	}
	coordinator.AskEach(reqMeter, len(led), begin, func(_ int, answer *kmsg.ListGroupsResponse, err error) {
		switch {
		case err == nil:
			resp.Groups = append(resp.Groups, answer.Groups...)
		case c.options.Code(err) != protocol.NotCoordinator && resp.ErrorCode == 0:
			resp.ErrorCode = int16(c.options.Code(err))
		}
	})
	if resp.ErrorCode != 0 {
		resp.Groups = nil
	}
	slices.SortFunc(resp.Groups, func(a, b kmsg.ListGroupsResponseGroup) int { return cmp.Compare(a.Group, b.Group) })
	return resp
}

// DescribeGroups answers DescribeGroups, versions 0–6, in the order of the
// request. See OffsetFetch for reqMeter.
func (c *Coordinator) DescribeGroups(ctx context.Context, reqMeter *meter.Meter, req *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.begin(ctx, req.Groups[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.DescribeGroups(at, to, reqMeter, req.Version, req.Groups[i])
		})
	}
	coordinator.AskEach(reqMeter, len(req.Groups), begin, func(i int, answer *kmsg.DescribeGroupsResponse, err error) {
		if err == nil {
			resp.Groups = append(resp.Groups, answer.Groups...)
			return
		}
		group := kmsg.NewDescribeGroupsResponseGroup()
		group.Group, group.ErrorCode = req.Groups[i], int16(c.options.Code(err))
		resp.Groups = append(resp.Groups, group)
	})
	return resp
}

// DeleteGroups answers DeleteGroups, versions 0–2, in request order and without
// duplicates. Each group is deleted independently.
func (c *Coordinator) DeleteGroups(ctx context.Context, reqMeter *meter.Meter, req *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	var ids []string
	seen := map[string]bool{}
	for _, id := range req.Groups {
		if !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.begin(ctx, ids[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.DeleteGroups(at, to, ids[i])
		})
	}
	coordinator.AskEach(reqMeter, len(ids), begin, func(i int, answer *kmsg.DeleteGroupsResponse, err error) {
		if err == nil {
			if g := &answer.Groups[0]; g.ErrorCode == int16(shareStateRemains) {
				g.ErrorCode = int16(c.deleteShareGroup(ctx, ids[i]))
			}
			resp.Groups = append(resp.Groups, answer.Groups...)
			return
		}
		group := kmsg.NewDeleteGroupsResponseGroup()
		group.Group, group.ErrorCode = ids[i], int16(c.options.Code(err))
		resp.Groups = append(resp.Groups, group)
	})
	return resp
}
