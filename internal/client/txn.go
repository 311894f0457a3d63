package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListedTxn is a transactional id in a list.
type ListedTxn struct {
	ID          string `json:"transactional_id"`
	State       string `json:"state"`
	ProducerID  int64  `json:"producer_id"`
	Coordinator int32  `json:"coordinator"` // node id
}

// Txn is a transactional id and its last transaction.
type Txn struct {
	ListedTxn
	ProducerEpoch int16              `json:"producer_epoch"`
	TimeoutMs     int32              `json:"timeout_ms"`
	StartMs       int64              `json:"start_ms"` // since 1970; -1: no transaction yet
	Partitions    map[string][]int32 `json:"partitions"`
	Error         *Problem           `json:"error,omitempty"`
	Diagnosed                        // by DiagnoseTxns
}

// ErrTooManyTxns is the likely reason why a broker ends the connection of a list without a filter.
var ErrTooManyTxns = errors.New("a broker has closed the connection, probably because the list of transactional ids is too long. " +
	"Ask for fewer, for example with --state Ongoing")

// ListTxns lists the transactional ids with these producer ids and states; nil is any.
func ListTxns(ctx context.Context, cl *kgo.Client, producers []int64, states []string) ([]ListedTxn, error) {
	found, err := kadm.NewClient(cl).ListTransactions(ctx, producers, states)
	if errors.Is(err, io.EOF) && len(producers)+len(states) == 0 {
		return nil, ErrTooManyTxns
	} else if err != nil {
		return nil, err
	}
	all := []ListedTxn{}
	for _, t := range found.Sorted() {
		all = append(all, ListedTxn{t.TxnID, t.State, t.ProducerID, t.Coordinator})
	}
	return all, nil
}

// DescribeTxns describes transactional ids, sorted.
func DescribeTxns(ctx context.Context, cl *kgo.Client, ids []string) ([]Txn, error) {
	found, err := kadm.NewClient(cl).DescribeTransactions(ctx, ids...)
	if err != nil {
		return nil, err
	}
	all := []Txn{}
	for _, t := range found.Sorted() {
		d := Txn{
			ListedTxn{t.TxnID, t.State, t.ProducerID, t.Coordinator},
			t.ProducerEpoch, t.TimeoutMillis, t.StartTimestamp, map[string][]int32{}, NewProblem(t.Err, ""), Diagnosed{},
		}
		for _, topic := range t.Topics.Sorted() {
			d.Partitions[topic.Topic] = topic.Partitions
		}
		all = append(all, d)
	}
	return all, nil
}

func findOngoingTxn(ctx context.Context, cl *kgo.Client, id string) (kadm.DescribedTransaction, error) {
	found, err := kadm.NewClient(cl).DescribeTransactions(ctx, id)
	t := found[id]
	if err := cmp.Or(err, t.Err); err != nil {
		return t, fmt.Errorf("transactional id %s: %w", id, err)
	}
	if t.State != "Ongoing" {
		return t, fmt.Errorf("transactional id %s has no ongoing transaction: its state is %s", id, t.State)
	}
	return t, nil
}

// AbortTxn takes over a transactional id, as a new instance of its producer would.
func AbortTxn(ctx context.Context, cl *kgo.Client, id string) error {
	t, err := findOngoingTxn(ctx, cl, id)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, min(t.TimeoutMillis, 60_000)
	resp, err := req.RequestWith(ctx, cl)
	for err == nil && resp.ErrorCode == kerr.ConcurrentTransactions.Code {
		time.Sleep(20 * time.Millisecond)
		resp, err = req.RequestWith(ctx, cl)
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	return err
}
