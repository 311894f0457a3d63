package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/protocol"
)

// OpenTxn is a transaction that is open in a partition. The one with the lowest FirstOffset holds
// the last stable offset.
type OpenTxn struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	FirstOffset   int64  `json:"first_offset"`
	ProducerID    int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	LastWriteMs   int64  `json:"last_write_ms"`
	// Client is the client id and host of the last write. It is empty if the leader has changed since.
	Client string `json:"client"`
	// ID is empty if no coordinator knows the producer. StartMs is -1 for a hanging transaction.
	ID      string `json:"transactional_id"`
	StartMs int64  `json:"start_ms"`
	// Hanging means that no coordinator will end the transaction in this partition.
	Hanging bool `json:"hanging"`
	// Hidden means that the caller may not describe the transactional id, and so cannot tell whether it hangs.
	Hidden bool `json:"hidden,omitempty"`

	coordinatorEpoch int32
}

// HangingText is Hanging for a table.
func (t OpenTxn) HangingText() string {
	if t.Hidden {
		return "unknown"
	}
	return strconv.FormatBool(t.Hanging)
}

// ListOpenTxns lists the open transactions of some topics, or of all. It asks the partitions, the
// coordinators, and the partitions again. So a transaction that ends meanwhile does not seem to hang.
func ListOpenTxns(ctx context.Context, cl *kgo.Client, names []string) ([]OpenTxn, error) {
	admin := kadm.NewClient(cl)
	topics, err := admin.ListTopicsWithInternal(ctx, names...)
	if err := cmp.Or(err, topics.Error()); err != nil || len(topics) == 0 {
		return []OpenTxn{}, err
	}
	before, err := askOpenTxns(ctx, cl, topics)
	if err != nil || len(before) == 0 {
		return before, err
	}
	owners, err := askOwners(ctx, cl, before)
	if err != nil {
		return nil, err
	}
	after, err := askOpenTxns(ctx, cl, topics)
	open := []OpenTxn{}
	for _, t := range before {
		owner, known := owners[t.ProducerID]
		ongoing := owner.Topics.Lookup(t.Topic, t.Partition)
		t.ID, t.Hidden = owner.TxnID, known && owner.TxnID == ""
		t.Hanging = !ongoing && !t.Hidden
		if ongoing {
			t.StartMs = owner.StartTimestamp
		}
		if _, still := slices.BinarySearchFunc(after, t, compareOpenTxns); still || ongoing {
			open = append(open, t)
		}
	}
	return open, err
}

func compareOpenTxns(a, b OpenTxn) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
}

// askOpenTxns returns what the partitions know, sorted.
func askOpenTxns(ctx context.Context, cl *kgo.Client, topics kadm.TopicDetails) ([]OpenTxn, error) {
	led := map[int32]kadm.TopicsSet{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		set := led[p.Leader]
		set.Add(p.Topic, p.Partition)
		led[p.Leader] = set
	})
	open := []OpenTxn{}
	for leader, set := range led {
		if leader < 0 {
			return nil, fmt.Errorf("%s: %w", set.Topics()[0], kerr.LeaderNotAvailable)
		}
		req := kmsg.NewPtrDescribeProducersRequest()
		req.UnknownTags.Set(protocol.ClientTag, nil) // the client would drop it if it split the request itself
		for _, t := range set.Sorted() {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		resp, err := req.RequestWith(ctx, cl.Broker(int(leader)))
		if err == nil {
			open, err = appendOpenTxns(open, resp)
		}
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(open, compareOpenTxns)
	return open, nil
}

func appendOpenTxns(open []OpenTxn, resp *kmsg.DescribeProducersResponse) ([]OpenTxn, error) {
	for _, t := range resp.Topics {
		for _, part := range t.Partitions {
			if err := kerr.ErrorForCode(part.ErrorCode); err != nil {
				return nil, fmt.Errorf("%s-%d: %w", t.Topic, part.Partition, err)
			}
			for _, p := range part.ActiveProducers {
				if p.CurrentTxnStartOffset < 0 {
					continue
				}
				cl, _ := protocol.Tag(&p.UnknownTags, protocol.ClientTag)
				open = append(open, OpenTxn{
					Topic: t.Topic, Partition: part.Partition, FirstOffset: p.CurrentTxnStartOffset, ProducerID: p.ProducerID, Client: string(cl),
					ProducerEpoch: int16(p.ProducerEpoch), LastWriteMs: p.LastTimestamp, StartMs: -1, coordinatorEpoch: p.CoordinatorEpoch,
				})
			}
		}
	}
	return open, nil
}

// askOwners returns what the coordinators know, by producer id. It fails if one of them is missing.
// An entry is empty if the caller may not describe the transactional id.
func askOwners(ctx context.Context, cl *kgo.Client, open []OpenTxn) (map[int64]kadm.DescribedTransaction, error) {
	admin := kadm.NewClient(cl)
	state, err := admin.ListTopicsWithInternal(ctx, config.TransactionsTopic)
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, err
	}
	for _, p := range state[config.TransactionsTopic].Partitions {
		if p.Leader < 0 {
			return nil, fmt.Errorf("%s-%d has no leader, so its transactions are not known", config.TransactionsTopic, p.Partition)
		}
	}
	var producers []int64
	for _, t := range open {
		producers = append(producers, t.ProducerID)
	}
	slices.Sort(producers)
	ids, hidden, err := listTxnsOf(ctx, cl, slices.Compact(producers))
	owners := map[int64]kadm.DescribedTransaction{}
	for _, producer := range hidden {
		owners[producer] = kadm.DescribedTransaction{}
	}
	if err != nil || len(ids) == 0 {
		return owners, err
	}
	described, err := admin.DescribeTransactions(ctx, ids...)
	for _, t := range described {
		owners[t.ProducerID], err = t, cmp.Or(err, t.Err)
	}
	return owners, err
}

// listTxnsOf returns the transactional ids of producers, and the producers whose ids the caller may not describe.
func listTxnsOf(ctx context.Context, cl *kgo.Client, producers []int64) (ids []string, hidden []int64, _ error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.ProducerIDFilters = producers
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return nil, nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, nil, err
		}
		for _, s := range resp.TransactionStates {
			ids = append(ids, s.TransactionalID)
		}
		for tag, _ := protocol.Tag(&resp.UnknownTags, protocol.HiddenTag); len(tag) >= 8; tag = tag[8:] {
			hidden = append(hidden, int64(binary.BigEndian.Uint64(tag)))
		}
	}
	return ids, hidden, nil
}

// AbortHangingTxn writes an abort marker to one partition (KIP-664).
func AbortHangingTxn(ctx context.Context, cl *kgo.Client, in Partition, firstOffset int64) (OpenTxn, error) {
	t, err := findHangingTxn(ctx, cl, in, firstOffset)
	if err != nil {
		return t, err
	}
	marker := kadm.TxnMarkers{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: max(t.coordinatorEpoch, 0)}
	marker.Topics.Add(t.Topic, t.Partition)
	written, err := kadm.NewClient(cl).WriteTxnMarkers(ctx, marker)
	written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = cmp.Or(err, p.Err) })
	return t, err
}

func findHangingTxn(ctx context.Context, cl *kgo.Client, in Partition, firstOffset int64) (OpenTxn, error) {
	at := OpenTxn{Topic: in.Topic, Partition: in.Number, FirstOffset: firstOffset}
	open, err := ListOpenTxns(ctx, cl, []string{at.Topic})
	if err != nil {
		return at, err
	}
	i, found := slices.BinarySearchFunc(open, at, compareOpenTxns)
	if !found {
		return at, fmt.Errorf("no open transaction begins at offset %d of %s-%d", at.FirstOffset, at.Topic, at.Partition)
	}
	t := open[i]
	if t.Hidden {
		return at, errors.New("the transaction may still be running. To check that, you need Describe on its transactional id")
	}
	if !t.Hanging {
		return at, fmt.Errorf("the transaction is not hanging. To abort the whole transaction, run: ottla txn abort %s", t.ID)
	}
	return t, nil
}

// ListHangingTxns is ListOpenTxns for those that no coordinator will end, or of which the caller cannot tell.
func ListHangingTxns(ctx context.Context, cl *kgo.Client, topics []string) ([]OpenTxn, error) {
	open, err := ListOpenTxns(ctx, cl, topics)
	return slices.DeleteFunc(open, func(t OpenTxn) bool { return !t.Hanging && !t.Hidden }), err
}
