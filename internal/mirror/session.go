package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// session is a fetch session with one broker of the source (KIP-227). Its caller names all partitions and
// gets an answer for each, but only the changes cross the link. One goroutine at a time may use it.
//
// In a session the source chooses which partitions come first, and says nothing of the others. So
// after a response that has left a partition waiting, the fetches name all partitions until none waits.
type session struct {
	// id is 0 until the source has opened a session. epoch is that of the next request, and
	// openEpoch or closeEpoch for one that names all partitions.
	id, epoch  int32
	partitions map[sessionKey]*sessionPartition
	rounds     int
}

const openEpoch, closeEpoch = 0, -1

type sessionKey struct {
	topic     string
	id        [16]byte
	partition int32
}

type sessionPartition struct {
	// asked is what the source knows. round is the last in which the caller has named the partition.
	asked protocol.FetchFrom
	round int
	// told has the offsets that the source told last, and no records. It is nil if they are not known.
	told *kmsg.FetchResponseTopicPartition
}

// fetched is the result of a fetch.
type fetched struct {
	resp *kmsg.FetchResponse
	// answers are in the order of the request. inOrder means that the source has filled the response in that order.
	answers []protocol.FetchAnswer
	inOrder bool
}

// fetch opens a new session if the source has lost the old one.
func (s *session) fetch(ctx context.Context, source kmsg.Requestor, all *kmsg.FetchRequest) (fetched, error) {
	f, err := s.exchange(ctx, source, all)
	if err == nil && !f.inOrder && f.resp.ErrorCode != 0 {
		return s.exchange(ctx, source, all)
	}
	return f, err
}

func (s *session) exchange(ctx context.Context, source kmsg.Requestor, all *kmsg.FetchRequest) (f fetched, err error) {
	req, named := s.changes(all)
	f.inOrder, s.epoch = s.epoch <= openEpoch, openEpoch // until the response proves that both sides agree
	if f.resp, err = req.RequestWith(ctx, source); err != nil {
		return f, err
	}
	f.answers = protocol.JudgeFetch(all, f.resp)
	if f.resp.ErrorCode != 0 {
		return f, nil
	}
	throttled, waits := slices.ContainsFunc(f.answers, protocol.FetchAnswer.Throttled), false
	for i, p := range named {
		waits = p.complete(&f.answers[i], !f.inOrder && !throttled) || waits
	}
	switch s.id = f.resp.SessionID; {
	case throttled || waits:
		s.epoch = closeEpoch
	case s.id != 0:
		s.epoch = max(req.SessionEpoch+1, 1) // it wraps around
	}
	return f, nil
}

// changes returns the request to send, and the session's partitions in the order of all.
func (s *session) changes(all *kmsg.FetchRequest) (_ *kmsg.FetchRequest, named []*sessionPartition) {
	req := *all
	req.SessionID, req.SessionEpoch, req.Topics = s.id, s.epoch, nil
	s.rounds++
	if s.epoch <= openEpoch {
		s.partitions = map[sessionKey]*sessionPartition{}
	}
	for _, t := range all.Topics {
		for _, p := range t.Partitions {
			key := sessionKey{t.Topic, t.TopicID, p.Partition}
			from := protocol.FetchFrom{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition, LeaderEpoch: p.CurrentLeaderEpoch, Offset: p.FetchOffset, MaxBytes: p.PartitionMaxBytes}
			known := s.partitions[key]
			if known == nil {
				known = new(sessionPartition)
				s.partitions[key] = known
			}
			if known.asked != from {
				protocol.AddToFetch(&req, from)
			}
			known.asked, known.round, named = from, s.rounds, append(named, known)
		}
	}
	if len(named) < len(s.partitions) {
		req.ForgottenTopics = s.forget()
	}
	return &req, named
}

// forget removes the partitions that the caller no longer names.
func (s *session) forget() (topics []kmsg.FetchRequestForgottenTopic) {
	maps.DeleteFunc(s.partitions, func(key sessionKey, p *sessionPartition) bool {
		if p.round != s.rounds {
			topics = append(topics, kmsg.FetchRequestForgottenTopic{Topic: key.topic, TopicID: key.id, Partitions: []int32{key.partition}})
		}
		return p.round != s.rounds
	})
	slices.SortFunc(topics, func(a, b kmsg.FetchRequestForgottenTopic) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partitions[0], b.Partitions[0]))
	})
	return topics
}

// complete notes the source's answer. If there is none and silence means no change, it repeats the last one.
// It reports whether the partition has got no records, although the source may have some.
func (p *sessionPartition) complete(a *protocol.FetchAnswer, silenceIsNoChange bool) (waits bool) {
	switch {
	case a.Got == nil && silenceIsNoChange:
		a.Got = p.told
	case a.Got == nil || a.Code != protocol.None:
		p.told = nil
	default:
		p.told = &kmsg.FetchResponseTopicPartition{Partition: a.Got.Partition, HighWatermark: a.Got.HighWatermark, LogStartOffset: a.Got.LogStartOffset}
	}
	return a.Got == nil || a.Code == protocol.None && len(a.Got.RecordBatches) == 0 && p.asked.Offset < a.Got.HighWatermark
}
