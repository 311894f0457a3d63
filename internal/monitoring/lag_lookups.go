package monitoring

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/internal/controller"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/storage"
)

// kindFirstRecords asks a leader for the answers of many lookups.
const kindFirstRecords service.Kind = 25

const (
	// lookupsPerRequest keeps a request well below the limit of its frame.
	lookupsPerRequest = 10_000
	// lookupsAtOnce lets reads from a disk, a bucket or another broker overlap.
	lookupsAtOnce = 8
	// answerTime is the part of lookupsTimeout that is left for a leader's answer to arrive.
	answerTime = lookupsTimeout / 4
)

// ServeFirstRecords answers the lookups of other brokers.
func (h Logs) ServeFirstRecords() {
	service.Serve(h.Router, kindFirstRecords, func(ctx context.Context, req *service.JSON[[]Lookup]) (recordschema.Value, error) {
		ctx, cancel := context.WithTimeout(ctx, lookupsTimeout-answerTime)
		defer cancel()
		lookups := make([]*Lookup, len(req.Value))
		for i := range lookups {
			lookups[i], req.Value[i].Since = &req.Value[i], sinceUnknown
		}
		h.readEach(ctx, lookups)
		var answer service.JSON[[]int64]
		for _, l := range lookups {
			answer.Value = append(answer.Value, l.Since)
		}
		return &answer, nil
	})
}

// FirstRecords implements Node.FirstRecords. It asks all leaders at once, each for all its partitions.
func (h Logs) FirstRecords(ctx context.Context, lookups []*Lookup) {
	img, byBroker := h.Image(), map[int32][]*Lookup{}
	for _, l := range lookups {
		broker := h.NodeID
		if t := img.TopicByID(l.TopicID); t != nil && h.replicaInSync(t.Name, l.Partition) == nil {
			if _, p := h.ledElsewhere(img, t.Name, l.Partition); p != nil {
				broker = p.Leader
			}
		}
		byBroker[broker] = append(byBroker[broker], l)
	}
	var asking sync.WaitGroup
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		asking.Go(func() {
			if broker == h.NodeID || !controller.TakesServiceRequests(img.Broker(broker)) || !h.askLeader(ctx, broker, byBroker[broker]) {
				h.readEach(ctx, byBroker[broker])
			}
		})
	}
	asking.Wait()
}

// askLeader returns false for a leader of a release that does not know the request.
func (h Logs) askLeader(ctx context.Context, leader int32, lookups []*Lookup) (knows bool) {
	for some := range slices.Chunk(lookups, lookupsPerRequest) {
		var answer service.JSON[[]int64]
		err := h.CallBroker(ctx, leader, service.Call{Kind: kindFirstRecords, Request: &service.JSON[[]*Lookup]{Value: some}, Response: &answer})
		if err != nil || len(answer.Value) != len(some) {
			return !errors.Is(err, protocol.InvalidRequest)
		}
		for i, l := range some {
			l.Since = answer.Value[i]
		}
	}
	return true
}

// readEach answers the lookups in their order, until ctx is done.
func (h Logs) readEach(ctx context.Context, lookups []*Lookup) {
	var taken atomic.Int64
	var reading sync.WaitGroup
	for range min(lookupsAtOnce, len(lookups)) {
		reading.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(lookups)) && ctx.Err() == nil; i = taken.Add(1) - 1 {
				switch timestamp, found, err := h.firstRecord(ctx, lookups[i]); {
				case err != nil:
				case !found:
					lookups[i].Since = sinceNothing
				case timestamp >= 0:
					lookups[i].Since = timestamp
				}
			}
		})
	}
	reading.Wait()
}

func (h Logs) firstRecord(ctx context.Context, l *Lookup) (timestamp int64, found bool, err error) {
	t := h.Image().TopicByID(l.TopicID)
	if t == nil {
		return 0, false, protocol.UnknownTopicID
	}
	r := service.Range{TopicID: t.ID, Partition: l.Partition, From: l.From, Until: l.End, MaxBytes: 1}
	if p := h.replicaInSync(t.Name, l.Partition); p != nil && p.TopicPartition().TopicID == t.ID {
		log := p.Log()
		first, found, err := log.FirstRecord(l.From, l.End) // it reads only the head of a batch
		switch {
		case found && l.End <= p.LastStableOffset() && mayBeAborted(log, first.Offset):
			r.Isolation, r.MaxBytes = replica.ReadCommitted, 1<<20
		case !errors.Is(err, storage.ErrEvicted):
			return first.Timestamp, found, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	for b, err := range h.Read(ctx, r) {
		if err == nil {
			_, timestamp, found, err = b.First(h.Codecs, l.From)
		}
		if found || err != nil {
			return timestamp, found, err
		}
	}
	return 0, false, nil
}

// mayBeAborted reports whether an aborted transaction of any producer spans an offset.
func mayBeAborted(log *storage.Log, offset int64) bool {
	aborted, err := log.AbortedTxns(offset, offset+1)
	return err == nil && len(aborted) > 0
}
