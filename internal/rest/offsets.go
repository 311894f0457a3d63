package rest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// offsetV2 names a partition, and in some requests an offset.
type offsetV2 struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	Metadata  string `json:"metadata"`

	topicID [16]byte // keeps an offset of a deleted topic from counting for its successor
}

func (o offsetV2) key() client.Partition {
	return client.Partition{Topic: o.Topic, Number: *o.Partition}
}

// existing checks the items of a field, sets their topic ids and returns their partitions.
func (c *call) existing(field string, items []offsetV2) (all []client.Partition, _ error) {
	for i, o := range items {
		if o.Topic == "" || o.Partition == nil {
			return nil, invalid.errorf("%s[%d] needs topic and partition", field, i)
		}
		all = append(all, o.key())
	}
	topics, err := c.describeTopics(all)
	for i, o := range items {
		items[i].topicID = topics[o.Topic].TopicID
	}
	return all, err
}

func (c *call) readPartitions() ([]client.Partition, error) {
	var req struct {
		Partitions list[offsetV2] `json:"partitions"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	if req.Partitions == nil && c.r.Method != http.MethodGet {
		return nil, invalid.errorf("the field partitions is missing")
	}
	for i, o := range req.Partitions {
		if o.Offset != nil {
			return nil, invalid.errorf("partitions[%d] cannot have an offset: POST it to the instance's positions", i)
		}
	}
	return c.existing("partitions", req.Partitions)
}

// readOffsets returns nil if the field is missing.
func (c *call) readOffsets() ([]offsetV2, error) {
	var req struct {
		Offsets list[offsetV2] `json:"offsets"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	for i, o := range req.Offsets {
		if o.Offset == nil || *o.Offset < 0 || *o.Offset == math.MaxInt64 || len(o.Metadata) > math.MaxInt16 {
			return nil, invalid.errorf("offsets[%d] needs an offset from 0, and at most %d bytes of metadata", i, math.MaxInt16)
		}
	}
	_, err := c.existing("offsets", req.Offsets)
	return req.Offsets, err
}

// commitOffsets takes the offsets of the last records that were handled, and commits
// those after them. Without any it commits all that was delivered.
func commitOffsets(c *call, in *instance) (any, error) {
	offsets, err := c.readOffsets()
	if err != nil {
		return nil, err
	}
	for _, o := range offsets {
		*o.Offset++
	}
	in.awaitJoin(c.ctx)
	in.mu.Lock()
	defer in.mu.Unlock()
	if offsets == nil {
		offsets = in.uncommitted()
	}
	return []object{}, in.commit(c.ctx, c.kafka.Client, in.memberClient(), offsets)
}

func (in *instance) memberClient() *kgo.Client {
	if in.member == nil {
		return nil
	}
	return in.member.client
}

// commitDelivered is the automatic commit. A request shows that its caller has got the
// last response.
func (in *instance) commitDelivered(c *call) error {
	if !in.autoCommit {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	err := in.commit(c.ctx, c.kafka.Client, in.memberClient(), in.uncommitted())
	if code := codeOf(err); code == illegalState && in.member != nil || code == topicNotFound {
		return nil // a rebalance, or a deleted topic
	}
	return err
}

// uncommitted returns the positions that have moved. The caller holds mu.
func (in *instance) uncommitted() (offsets []offsetV2) {
	for p, offset := range in.cursor.next {
		if last, ok := in.committed[p]; offset != unknownPosition && (!ok || last != offset) {
			offsets = append(offsets, offsetV2{Topic: p.Topic, Partition: &p.Number, Offset: &offset, topicID: in.cursor.topics[p.Topic].TopicID})
		}
	}
	return offsets
}

// commit commits by cl, in the name of member unless that is nil. The caller holds mu.
func (in *instance) commit(ctx context.Context, cl, member *kgo.Client, offsets []offsetV2) error {
	if len(offsets) == 0 {
		return nil
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	if req.Group = in.group; member != nil {
		req.MemberID, req.Generation = member.GroupMetadata()
	}
	slices.SortStableFunc(offsets, func(a, b offsetV2) int { return cmp.Compare(a.Topic, b.Topic) })
	for i, o := range offsets {
		if i == 0 || o.Topic != offsets[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.Topic, TopicID: o.topicID})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: *o.Partition, Offset: *o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	if codeOf(err) == illegalState {
		return fmt.Errorf("committing for the group %s, which is rebalancing or has other members: %w", in.group, err)
	} else if err != nil {
		return fmt.Errorf("committing for the group %s: %w", in.group, err)
	}
	for _, o := range offsets {
		in.committed[o.key()] = *o.Offset
	}
	return nil
}

// fetchCommitted returns the offsets of those partitions that have one.
func (c *call) fetchCommitted(group string, all []client.Partition) (found []offsetV2, _ error) {
	offsets, _, err := client.GroupOffsets(kadm.RequireStable(c.ctx), c.kafka.Client, group, false)
	if err != nil && codeOf(err) != notFound {
		return nil, err
	}
	for _, p := range all {
		if o, ok := offsets.Lookup(p.Topic, p.Number); o.Err != nil {
			return nil, partitionError(p, o.Err)
		} else if ok && o.At >= 0 {
			found = append(found, offsetV2{Topic: p.Topic, Partition: &p.Number, Offset: &o.At, Metadata: o.Metadata})
		}
	}
	return found, nil
}

func getCommitted(c *call, in *instance) (any, error) {
	all, err := c.readPartitions()
	if err != nil {
		return nil, err
	}
	if all == nil { // many HTTP clients cannot send a GET with a body
		all = in.assigned()
	}
	found, err := c.fetchCommitted(in.group, all)
	return object{"offsets": found}, err
}

func seek(c *call, in *instance) (any, error) {
	offsets, err := c.readOffsets()
	if offsets == nil || err != nil {
		return nil, cmp.Or(err, invalid.errorf("the field offsets is missing"))
	}
	to := positions{}
	for _, o := range offsets {
		to[o.key()] = *o.Offset
	}
	return nil, in.move(c, to)
}

// seekTo moves to one end of partitions; of all for an empty list.
func seekTo(end int64) func(*call, *instance) (any, error) {
	return func(c *call, in *instance) (any, error) {
		all, err := c.readPartitions()
		if err != nil {
			return nil, err
		}
		in.awaitJoin(c.ctx)
		if all == nil {
			all = in.assigned()
		}
		to, err := c.listOffsets(all, end, in.cursor.committed)
		if err != nil {
			return nil, err
		}
		return nil, in.move(c, to)
	}
}

func (in *instance) move(c *call, to positions) error {
	in.awaitJoin(c.ctx)
	in.mu.Lock()
	defer in.mu.Unlock()
	for p := range to {
		if _, ok := in.cursor.next[p]; !ok {
			return partitionError(p, illegalState.errorf("it is not assigned to this instance"))
		}
	}
	if err := in.describe(c); err != nil && codeOf(err) != positionLost {
		return err
	}
	maps.Copy(in.cursor.next, to)
	return nil
}
