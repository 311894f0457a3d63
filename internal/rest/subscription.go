package rest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/pattern"
)

type subscription struct {
	Topics  list[string] `json:"topics"`
	Pattern string       `json:"topic_pattern"`
}

// member is the membership of an instance in its group. Its client fetches nothing.
type member struct {
	subscription
	client *kgo.Client
	cancel context.CancelFunc
	// joining ends with the first assignment or error, or after joinTimeout.
	joining context.Context
	joined  context.CancelFunc
	refusal atomic.Pointer[error] // since the last assignment
}

const (
	joinTimeout  = 10 * time.Second
	leaveTimeout = time.Second
)

// OnGroupManageError implements kgo.HookGroupManageError. The client goes on trying.
func (m *member) OnGroupManageError(err error) {
	if code := codeOf(err); code == unauthorized || code == refusedByKafka || code == notFound {
		m.refusal.Store(&err)
		m.joined()
	}
}

func subscribe(c *call, in *instance) (any, error) {
	var s subscription
	if err := c.decode(&s); err != nil {
		return nil, err
	}
	if err := c.checkSubscription(s); err != nil {
		return nil, err
	}
	if m := in.member; m == nil && len(in.assigned()) > 0 {
		return nil, illegalState.errorf("the instance has assigned partitions: DELETE its subscription first")
	} else if m != nil && m.Pattern == s.Pattern && slices.Equal(m.Topics, s.Topics) {
		return nil, nil
	}
	if _, err := unsubscribe(c, in); err != nil {
		return nil, err
	}
	return nil, in.join(c.options.Connect(c.login.Caller), s)
}

func (c *call) checkSubscription(s subscription) error {
	switch {
	case s.Pattern != "" && len(s.Topics) > 0:
		return illegalState.errorf("give either topics or topic_pattern")
	case s.Pattern != "":
		if err := pattern.Check(s.Pattern); err != nil {
			return invalid.errorf("topic_pattern: %v", err)
		}
		return nil
	case len(s.Topics) == 0:
		return invalid.errorf("give topics or topic_pattern")
	}
	resp, err := c.metadata(s.Topics, false)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := topicError(t); err != nil && codeOf(err) != topicNotFound { // it may be created later
			return err
		}
	}
	return nil
}

func (in *instance) join(cluster client.Cluster, s subscription) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{subscription: s, cancel: cancel}
	m.joining, m.joined = context.WithTimeout(ctx, joinTimeout)
	type offsets = map[string]map[int32]kgo.Offset
	opts := []kgo.Opt{
		kgo.WithContext(ctx), kgo.WithHooks(m), kgo.ConsumerGroup(in.group), kgo.ConsumeTopics(s.Topics...), kgo.DisableAutoCommit(),
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer()), kgo.HeartbeatInterval(checkInterval),
		kgo.MetadataMinAge(checkInterval), kgo.MetadataMaxAge(5 * checkInterval),
		kgo.AdjustFetchOffsetsFn(func(context.Context, offsets) (offsets, error) { return offsets{}, nil }),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			in.gain(added)
			m.refusal.Store(nil)
			m.joined()
		}),
		kgo.OnPartitionsRevoked(in.revoke),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
			in.mu.Lock()
			defer in.mu.Unlock()
			in.drop(lost)
		}),
	}
	if s.Pattern != "" {
		opts = append(opts, kgo.ConsumeTopics("^(?:"+s.Pattern+")$"), kgo.ConsumeRegex())
	}
	if m.client, err = cluster.Connect(ctx, opts...); err != nil {
		cancel()
		return invalid.errorf("%v", err)
	}
	in.member = m
	return nil
}

func (in *instance) gain(added map[string][]int32) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for topic, numbers := range added {
		for _, number := range numbers {
			in.cursor.next[client.Partition{Topic: topic, Number: number}] = unknownPosition
		}
	}
}

func (in *instance) revoke(ctx context.Context, cl *kgo.Client, revoked map[string][]int32) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.autoCommit {
		ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		defer context.AfterFunc(in.closing, cancel)()
		_ = in.commit(ctx, cl, cl, in.uncommitted()) // without it the next owner repeats records
	}
	in.drop(revoked)
}

// drop forgets partitions. The caller holds mu.
func (in *instance) drop(partitions map[string][]int32) {
	for topic, numbers := range partitions {
		for _, number := range numbers {
			p := client.Partition{Topic: topic, Number: number}
			if offset, ok := in.cursor.next[p]; ok && offset != unknownPosition {
				in.former[p] = offset
			}
			delete(in.cursor.next, p)
			delete(in.committed, p)
		}
	}
}

// leave gives up all partitions without a commit.
func (in *instance) leave() {
	in.setAssignment(nil)
	if m := in.member; m != nil {
		defer time.AfterFunc(leaveTimeout, m.cancel).Stop()
		m.client.Close()
		m.cancel()
		in.member = nil
		in.setAssignment(nil) // a rebalance may have ended meanwhile
	}
}

// setAssignment keeps the positions of partitions that stay.
func (in *instance) setAssignment(all []client.Partition) {
	in.mu.Lock()
	defer in.mu.Unlock()
	next := positions{}
	for _, p := range all {
		next[p] = unknownPosition
		if offset, ok := in.cursor.next[p]; ok {
			next[p] = offset
		}
	}
	in.cursor.next = next
	clear(in.committed)
	clear(in.former)
}

func (in *instance) assigned() []client.Partition {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.cursor.next.sorted()
}

// awaitJoin lets the first request after a subscription see its partitions.
func (in *instance) awaitJoin(ctx context.Context) {
	if in.member != nil {
		select {
		case <-in.member.joining.Done():
		case <-ctx.Done():
		}
	}
}

// groupError returns why the group does not take the instance.
func (in *instance) groupError() error {
	if in.member != nil {
		if err := in.member.refusal.Load(); err != nil {
			return fmt.Errorf("group %s: %w", in.group, *err)
		}
	}
	return nil
}

func unsubscribe(c *call, in *instance) (any, error) {
	defer in.leave()
	return nil, in.commitDelivered(c)
}

func getSubscription(c *call, in *instance) (any, error) {
	var names []string
	if m := in.member; m != nil && m.Pattern == "" {
		names = m.Topics
	} else if m != nil {
		in.awaitJoin(c.ctx)
		names = slices.Sorted(slices.Values(m.client.GetConsumeTopics()))
	}
	return object{"topics": names}, nil
}

func assign(c *call, in *instance) (any, error) {
	all, err := c.readPartitions()
	if err != nil {
		return nil, err
	}
	if in.member != nil {
		return nil, illegalState.errorf("the instance has a subscription: DELETE it first")
	}
	if err := in.commitDelivered(c); err != nil {
		return nil, err
	}
	in.setAssignment(all)
	return nil, nil
}

func getAssignments(c *call, in *instance) (any, error) {
	in.awaitJoin(c.ctx)
	var all []object
	for _, p := range in.assigned() {
		all = append(all, object{"topic": p.Topic, "partition": p.Number})
	}
	return object{"partitions": all}, in.groupError()
}
