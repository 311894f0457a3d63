package share

import (
	"context"
	"slices"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// Request is what ShareFetch and ShareAcknowledge have in common.
type Request struct {
	Member Member
	Epoch  int32
	// Renew allows acknowledgements of the type inflight.Renew.
	Renew bool
	// Config is the result of Manager.GroupConfig.
	Config config.ShareGroup
	// MayRead reports whether the sender may read a topic. Nil allows all.
	MayRead func(topic string) bool
	// Results has an element for each partition that Add was called for. A fetch
	// adds the partitions of the session that have records or an error.
	Results []Result

	index map[state.TopicPartition]int // into Results
}

// Result is the answer for one partition.
type Result struct {
	state.TopicPartition
	// AckErr is the error of the acknowledgements, and Err that of the fetch.
	AckErr, Err error
	// Acked tells that the request had acknowledgements.
	Acked bool
	// Acquired are the offsets that are locked for the member. Records are the
	// record batches that contain them.
	Acquired []inflight.Batch
	Records  []Region

	acks  []inflight.Ack
	write *write
}

// Add names a partition, with any number of acknowledgements.
func (r *Request) Add(tp state.TopicPartition, acks ...inflight.Ack) {
	result := r.result(tp)
	result.acks = append(result.acks, acks...)
	result.Acked = len(result.acks) > 0
}

// result returns the result of a partition. It is valid until the next call.
func (r *Request) result(tp state.TopicPartition) *Result {
	i, ok := r.index[tp]
	if !ok {
		if r.index == nil {
			r.index = map[state.TopicPartition]int{}
		}
		i, r.index[tp] = len(r.Results), len(r.Results)
		r.Results = append(r.Results, Result{TopicPartition: tp})
	}
	return &r.Results[i]
}

// Acknowledge does a ShareAcknowledge. It returns when the acknowledgements are
// committed. Those of one partition are applied together or not at all.
//
// Errors of the whole request: INVALID_REQUEST, SHARE_SESSION_NOT_FOUND,
// INVALID_SHARE_SESSION_EPOCH.
func (m *Manager) Acknowledge(ctx context.Context, r *Request) error {
	if r.Epoch == OpenEpoch {
		return protocol.InvalidShareSessionEpoch
	}
	s, err := m.session(ctx, r.Member, r.Epoch)
	if err != nil {
		return err
	}
	s.acknowledge(r)
	if s.detached {
		s.close()
	}
	s.mu.Unlock()
	r.awaitWrites(ctx)
	return nil
}

// acknowledge applies the acknowledgements of a request, and closes the session
// if the request says so.
func (s *session) acknowledge(r *Request) {
	for i := range r.Results {
		if result := &r.Results[i]; len(result.acks) > 0 {
			result.write, result.AckErr = s.acknowledgePartition(r, result.TopicPartition, result.acks)
			result.acks = nil
		}
	}
	s.noteFinished(r.Config.LockDuration)
	if r.Epoch == CloseEpoch {
		s.close()
	}
}

func (s *session) acknowledgePartition(r *Request, tp state.TopicPartition, acks []inflight.Ack) (*write, error) {
	if err := s.m.authorize(r, tp); err != nil {
		return nil, err
	}
	renews := hasType(acks, inflight.Renew)
	switch {
	case !inflight.Valid(acks) || renews && !r.Renew || !s.detached && hasType(acks, inflight.GiveBack):
		return nil, protocol.InvalidRequest
	case renews && !r.Config.Renew:
		return nil, protocol.Errorf(protocol.InvalidRecordState, "share.renew.acknowledge.enable of the group is false.")
	}
	p, err := s.m.partition(state.Key{Group: r.Member.Group, TopicPartition: tp}, false)
	if err != nil {
		return nil, err
	}
	s.polls.renews = s.polls.renews || renews
	return p.acknowledge(s, acks)
}

func hasType(acks []inflight.Ack, kind int8) bool {
	return slices.ContainsFunc(acks, func(a inflight.Ack) bool { return slices.Contains(a.Types, kind) })
}

func (m *Manager) authorize(r *Request, tp state.TopicPartition) error {
	if r.MayRead == nil {
		return nil
	}
	switch t := m.options.Image().TopicByID(tp.TopicID); {
	case t == nil:
		return protocol.UnknownTopicID
	case !r.MayRead(t.Name):
		return protocol.TopicAuthorizationFailed
	}
	return nil
}

func (r *Request) awaitWrites(ctx context.Context) {
	for i := range r.Results {
		if result := &r.Results[i]; result.AckErr == nil {
			result.AckErr = result.write.wait(ctx)
		}
	}
}
