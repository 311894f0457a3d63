package txn

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// markers is the action that ends a prepared transaction in its partitions.
type markers struct {
	id string
	*state
	// timedOut and torn are the reasons for which the coordinator aborts by itself.
	timedOut, torn bool
}

// markerPauses are between the attempts to write the markers of a transaction.
var markerPauses = xsync.Backoff{First: 10 * time.Millisecond, Max: time.Second}

// warnEvery is the number of attempts for one line in the log.
const warnEvery = 30

// finish writes the markers of a transaction and reports that to its machine.
func (c *Coordinator) finish(ctx context.Context, shard coordinator.Shard[*Machine], action coordinator.Action) {
	w, ok := action.(markers)
	if !ok {
		c.endFencing(shard)
		return
	}
	if w.timedOut {
		c.totals.timedOut.Add(1)
		c.recordTimeout(w.id, w.TimeoutMillis)
		c.options.Log.Info("a transaction timed out and is aborted", "transactional_id", w.id, "timeout_ms", w.TimeoutMillis)
	}
	if w.torn {
		c.options.Log.Warn("a transaction is aborted, because an unclean election may have lost some of its records", "transactional_id", w.id)
	}
	d := delivery{c, w, shard.Epoch}
	d.run(ctx, w.Topics, 0)
	if ctx.Err() == nil {
		shard.Report(ctx, func(m *Machine, at coordinator.Moment, _ coordinator.Ticket) coordinator.Output {
			return m.marked(at, w.id)
		})
	}
}

// delivery writes the markers of one transaction.
//
//  1. The partitions are split by their leaders. Those that no longer exist are dropped.
//  2. Each leader gets one request, all at the same time. The own node gets a call.
//  3. What a leader did not confirm goes back to step 1 after a pause, until the shard ends.
//
// Rejected: one queue per leader, as in Kafka. It needs fewer requests, but one partition with a
// slow follower delays the transactions of all others. So would one writer for the own node's
// markers, which shortens EndTxn's tail but lowers the throughput.
type delivery struct {
	c *Coordinator
	markers
	coordinatorEpoch int32
}

// run returns when the partitions have their markers, or ctx is done.
func (d delivery) run(ctx context.Context, left Partitions, attempt int) {
	var others sync.WaitGroup
	defer others.Wait()
	for ; ; attempt++ {
		shares := byLeader(d.c.options.Image(), left)
		if len(shares) == 0 {
			return
		}
		for _, other := range shares[1:] {
			attempts := attempt
			others.Go(func() { d.run(ctx, other.partitions, attempts) })
		}
		var reason error
		if left, reason = d.send(ctx, shares[0].leader, shares[0].partitions); len(left) == 0 {
			return
		}
		if attempt%warnEvery == warnEvery-1 {
			d.c.options.Log.Warn("a transaction waits for its markers", "transactional_id", d.id, "topic", left[0].Topic, "partition", left[0].Partitions[0], "error", reason)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(markerPauses.Pause(attempt)):
			d.c.markerRetries.Add(1)
		}
	}
}

// share is the partitions of a transaction that one broker leads.
type share struct {
	leader     int32
	partitions Partitions
}

// byLeader returns the shares in the order of their leaders' ids.
func byLeader(img *metadata.Image, ps Partitions) (shares []share) {
	for topic, partition := range ps.all {
		p := find(img, topic, partition)
		if p == nil {
			continue
		}
		i, found := slices.BinarySearchFunc(shares, p.Leader, func(s share, leader int32) int { return cmp.Compare(s.leader, leader) })
		if !found {
			shares = slices.Insert(shares, i, share{leader: p.Leader})
		}
		shares[i].partitions = shares[i].partitions.Append(topic, partition)
	}
	return shares
}

// send makes one attempt. It returns the partitions that need another, and one of the reasons.
func (d delivery) send(ctx context.Context, leader int32, ps Partitions) (left Partitions, reason error) {
	resp, err := d.request(ctx, leader, ps)
	if err != nil {
		return ps, err
	}
	codes := make(answers)
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				codes[topicPartition{t.Topic, p.Partition}] = protocol.Code(p.ErrorCode)
			}
		}
	}
	for topic, partition := range ps.all {
		switch code := codes.of(topic, partition); {
		case code == protocol.None:
		case controller.Restoring(d.c.options.Image(), topic): // it has replaced the topic of the transaction, or refused its records
		case code == protocol.PolicyViolation: // a mirrored topic has refused its records too
		case isFenced(code):
			d.c.options.Log.Warn("a partition refused the marker of a transaction", "transactional_id", d.id, "topic", topic, "partition", partition, "error", code)
		default:
			left, reason = left.Append(topic, partition), code
		}
	}
	return left, reason
}

// isFenced tells whether a partition refused a marker because it has a newer one, or newer records
// of the producer. The partition then counts as done. Kafka leaves the id in Prepare.
func isFenced(code protocol.Code) bool {
	return code == protocol.InvalidProducerEpoch || code == protocol.TransactionCoordinatorFenced
}

func (d delivery) request(ctx context.Context, leader int32, ps Partitions) (*kmsg.WriteTxnMarkersResponse, error) {
	marker := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch, Committed: d.commits(),
		CoordinatorEpoch: d.coordinatorEpoch, TransactionVersion: int8(d.ClientTransactionVersion),
	}
	for _, t := range ps {
		marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic(t))
	}
	req := &kmsg.WriteTxnMarkersRequest{Version: 2, Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}
	switch leader {
	case metadata.NoLeader:
		return nil, protocol.LeaderNotAvailable
	case d.c.options.NodeID:
		return d.c.WriteMarkers(ctx, req), nil
	}
	return req.RequestWith(ctx, peer{d.c.options.SendMarkers, d.c.options.Image, leader, ps})
}
