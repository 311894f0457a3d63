package table

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// member gets partitions from a consumer group. It fetches nothing: sessions do, from the table's offsets.
type member struct {
	client  *kgo.Client
	topic   string
	active  context.Context
	stop    context.CancelCauseFunc
	polling sync.WaitGroup

	mu         sync.Mutex
	partitions []int32
	interrupt  func()        // ends the work on them
	idle       chan struct{} // closed when it has ended; nil before the first
}

func join(ctx context.Context, w *writer) (_ *member, err error) {
	m := &member{topic: w.Topic}
	m.client, err = kgo.NewClient(append(slices.Clone(w.Client.Opts()),
		kgo.ConsumerGroup(w.group),
		kgo.ConsumeTopics(w.Topic),
		kgo.DisableAutoCommit(),
		kgo.MetadataMaxAge(30*time.Second), // to find new partitions
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, p map[string][]int32) { m.change(p[w.Topic], nil) }),
		kgo.OnPartitionsRevoked(m.revoked),
		kgo.OnPartitionsLost(m.revoked),
	)...)
	if err != nil {
		return nil, err
	}
	m.client.PauseFetchTopics(w.Topic)
	m.active, m.stop = context.WithCancelCause(ctx)
	m.polling.Go(func() { m.watch(w) })
	return m, nil
}

// watch reports the failures of the membership.
func (m *member) watch(w *writer) {
	for m.active.Err() == nil {
		if err := m.client.PollFetches(m.active).Err(); isFinal(err) {
			m.stop(fmt.Errorf("group %s: %w", w.group, err))
		} else if err != nil && m.active.Err() == nil {
			w.Notef("ottla: group %s: %s", w.group, client.Explain(err))
		}
	}
}

func (m *member) leave() {
	m.stop(nil)
	m.polling.Wait()
	m.client.Close()
}

// change returns a channel that is closed when the work on the old partitions has ended, or nil.
func (m *member) change(added, removed []int32) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.DeleteFunc(slices.Concat(m.partitions, added), func(p int32) bool { return slices.Contains(removed, p) })
	slices.Sort(all)
	m.partitions = slices.Compact(all)
	if m.idle == nil || len(added)+len(removed) == 0 {
		return nil
	}
	m.interrupt()
	return m.idle
}

// revoked waits for the last commit, so that the next owner does not read the same records in vain.
func (m *member) revoked(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	if idle := m.change(nil, partitions[m.topic]); idle != nil {
		select {
		case <-idle:
		case <-time.After(lastCommitTimeout):
		}
	}
}

// eachAssignment calls work with a context that ends with the assignment.
func (m *member) eachAssignment(work func(context.Context, []int32) error) (err error) {
	for err == nil && m.active.Err() == nil {
		assigned, interrupt := context.WithCancel(m.active)
		m.mu.Lock()
		partitions, idle := m.partitions, make(chan struct{})
		m.interrupt, m.idle = interrupt, idle
		m.mu.Unlock()
		if len(partitions) > 0 {
			err = work(assigned, partitions)
		} else {
			<-assigned.Done()
		}
		interrupt()
		close(idle)
	}
	return cmp.Or(err, context.Cause(m.active))
}

// commitGroup copies the table's offsets to the group, only so that alerts on its lag work.
func (s *session) commitGroup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	var offsets kadm.Offsets
	for number, p := range s.start {
		offsets.AddOffset(s.Topic, number, p.Offset, -1)
	}
	var err error
	if s.member == nil {
		err = kadm.NewClient(s.Client).CommitAllOffsets(ctx, s.group, offsets)
	} else {
		err = s.member.commit(ctx, s.start)
	}
	if err != nil {
		s.Notef("ottla: group %s shows more lag than the table has: %s", s.group, client.Explain(err))
	}
}

func (m *member) commit(ctx context.Context, at positions) (failure error) {
	offsets := map[int32]kgo.EpochOffset{}
	for number, p := range at {
		offsets[number] = kgo.EpochOffset{Epoch: -1, Offset: p.Offset}
	}
	done := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if failure = err; err != nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				failure = cmp.Or(failure, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	m.client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{m.topic: offsets}, done)
	return failure
}
