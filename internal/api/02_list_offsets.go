package api

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// listOffsets answers ListOffsets, versions 1–11: the first offset whose record
// is at or after a timestamp, or a special one (earliest, latest, and by
// version max-timestamp 7, earliest-local 8, latest-tiered 9,
// earliest-pending-upload 11).
//
// Describe on the topic; see mayListOffsets.
func (h *Handler) listOffsets(ctx context.Context, r *Request, req *kmsg.ListOffsetsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrListOffsetsResponse()
	twice := duplicatePartitions(req)
	var evicted []offsetSearch
	for _, t := range req.Topics {
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			if err := r.Meter.Charge(offsetLookup + meter.Size[kmsg.ListOffsetsResponseTopicPartition]()); err != nil {
				return nil, err
			}
			out := kmsg.NewListOffsetsResponseTopicPartition()
			out.Partition = p.Partition
			found, err := replica.Offset{Offset: -1, Timestamp: -1, LeaderEpoch: -1}, error(protocol.InvalidRequest)
			switch {
			case !validIsolation(req.IsolationLevel):
				err = errIsolation
			case !twice[fetchKey{topic: t.Topic, partition: p.Partition}]:
				found, err = h.listOffset(t.Topic, p, req, r.Header.Version, (*replica.Partition).ListOffset)
			}
			if errors.Is(err, storage.ErrEvicted) {
				evicted, err = append(evicted, offsetSearch{len(resp.Topics), len(topic.Partitions)}), protocol.RequestTimedOut
			}
			out.Offset, out.Timestamp, out.LeaderEpoch = found.Offset, found.Timestamp, found.LeaderEpoch
			out.ErrorCode = r.errorCode(err)
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if len(evicted) > 0 && r.park(waitingRequest+waitingSearch*len(r.Body)) {
		h.searchBucket(ctx, r, req, resp, evicted)
	}
	return resp, nil
}

// mayListOffsets lets only brokers and operators see beyond the high watermark, as a replica id does.
// 'ottla restore' shows its progress that way.
func mayListOffsets(g *guard, req *kmsg.ListOffsetsRequest) error {
	switch {
	case req.ReplicaID == -1:
	case g.h.overrides(g.r, acl.ClusterAction):
		return nil
	case !g.h.probes(g.r, acl.Alter, acl.Cluster, acl.ClusterName):
		req.ReplicaID = -1
	}
	return eachTopic(acl.Describe)(g)
}

// offsetSearch is the place of a partition in both request and response.
type offsetSearch struct{ topic, partition int }

const (
	// bucketSearches is the number of partitions that one request searches at a time.
	bucketSearches = 32
	// waitingSearch is the memory of request and response for each byte of the request.
	waitingSearch = 16
)

// searchBucket repeats the searches by time that met evicted records. Those that do not end in
// time keep REQUEST_TIMED_OUT (KIP-1075).
func (h *Handler) searchBucket(ctx context.Context, r *Request, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, searches []offsetSearch) {
	timeout := h.Config().Remote.ListOffsetsTimeout
	if req.Version >= 10 && req.TimeoutMillis > 0 {
		timeout = time.Duration(req.TimeoutMillis) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	search := func(p *replica.Partition, timestamp int64, i replica.Isolation, epoch int32) (replica.Offset, error) {
		return p.SearchOffset(ctx, timestamp, i, epoch)
	}
	var taken atomic.Int64
	var workers sync.WaitGroup
	failures := make([]error, len(searches))
	for range min(len(searches), bucketSearches) {
		workers.Go(func() {
			for n := taken.Add(1); n <= int64(len(searches)) && ctx.Err() == nil; n = taken.Add(1) {
				at := searches[n-1]
				t, out := &req.Topics[at.topic], &resp.Topics[at.topic].Partitions[at.partition]
				if found, err := h.listOffset(t.Topic, t.Partitions[at.partition], req, req.Version, search); err == nil || ctx.Err() == nil {
					out.Offset, out.Timestamp, out.LeaderEpoch, out.ErrorCode = found.Offset, found.Timestamp, found.LeaderEpoch, int16(code(err))
					failures[n-1] = err
				}
			}
		})
	}
	workers.Wait()
	for _, err := range failures {
		r.noteCause(err)
	}
}

// offsetFinder is replica.Partition.ListOffset or SearchOffset.
type offsetFinder func(p *replica.Partition, timestamp int64, i replica.Isolation, epoch int32) (replica.Offset, error)

// offsetLookup is charged for a lookup by time: two index blocks, and a part of a
// segment.
const offsetLookup = 256

// duplicatePartitions returns the partitions listed more than once. Every occurrence
// is rejected.
func duplicatePartitions(req *kmsg.ListOffsetsRequest) map[fetchKey]bool {
	seen, twice := map[fetchKey]bool{}, map[fetchKey]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			key := fetchKey{topic: t.Topic, partition: p.Partition}
			twice[key] = seen[key]
			seen[key] = true
		}
	}
	return twice
}

func (h *Handler) listOffset(topic string, asked kmsg.ListOffsetsRequestTopicPartition, req *kmsg.ListOffsetsRequest, version int16, find offsetFinder) (replica.Offset, error) {
	none := replica.Offset{Offset: -1, Timestamp: -1, LeaderEpoch: -1}
	if asked.Timestamp < 0 && version < firstVersionOf(asked.Timestamp) {
		return none, protocol.UnsupportedVersion
	}
	p, err := h.Replicas.Partition(topic, asked.Partition)
	if err != nil {
		return none, err
	}
	isolation := isolationOf(req.IsolationLevel)
	switch {
	case req.ReplicaID >= 0:
		isolation = replica.LogEnd
	case req.ReplicaID == debugConsumer:
		isolation = replica.Debugging
	}
	epoch := asked.CurrentLeaderEpoch
	if version < 4 {
		epoch = replica.NoEpoch
	}
	found, err := find(p, asked.Timestamp, isolation, epoch)
	if version < 5 && errors.Is(err, replica.ErrOffsetNotAvailable) {
		err = protocol.LeaderNotAvailable // KIP-207
	}
	return found, err
}

// debugConsumer is the replica id of a tool that reads up to the log's end, on any replica.
const debugConsumer = -2

// firstVersionOf returns the version that introduced a special timestamp. No version
// supports an unknown one.
func firstVersionOf(timestamp int64) int16 {
	switch timestamp {
	case replica.Latest, replica.Earliest, protocol.CompactedUpTo:
		return 1
	case replica.MaxTimestamp:
		return 7
	case replica.EarliestLocal:
		return 8
	case replica.LatestTiered:
		return 9
	case replica.EarliestPendingUpload:
		return 11
	}
	return 1<<15 - 1
}

// validIsolation reports whether level is a known isolation level.
func validIsolation(level int8) bool { return level == 0 || level == 1 }

// isolationOf is the isolation level of a request (KIP-98).
func isolationOf(level int8) replica.Isolation {
	if level == 1 {
		return replica.ReadCommitted
	}
	return replica.ReadUncommitted
}
