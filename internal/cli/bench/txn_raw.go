package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/record"
)

// The first versions of transaction.version 2 (KIP-890): Produce adds its partitions to the
// transaction, and EndTxn returns the next epoch.
const (
	txnProduceVersion = 12
	endTxnVersion     = 5
)

// RawProducer sends the requests of a transaction over raw connections: one Produce to each
// leader, then EndTxn. It does not follow a leader or a coordinator that moves.
type RawProducer struct {
	// ID is the transactional id. ProducerID and Epoch are from InitProducerId.
	ID         string
	ProducerID int64
	Epoch      int16
	// Coordinator is the address of the id's coordinator. Brokers are the leaders of the topic.
	Coordinator string
	Brokers     []Broker

	wires   map[string]*wire // by address
	builder record.Builder
	batches []byte // of the current transaction
}

// txnRequest is a request of a transaction, and the connection for it.
type txnRequest struct {
	kmsg.Request
	wire *wire
}

func (p *RawProducer) produce(ctx context.Context, records []*kgo.Record) error {
	values := make(map[int32][][]byte)
	for _, r := range records {
		values[r.Partition] = append(values[r.Partition], r.Value)
	}
	p.batches = p.batches[:0]
	var requests []txnRequest
	for _, b := range p.Brokers {
		topic := kmsg.ProduceRequestTopic{Topic: records[0].Topic}
		for _, partition := range b.Partitions {
			if values[partition] == nil {
				continue
			}
			batch, err := p.batch(values[partition])
			if err != nil {
				return err
			}
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
			delete(values, partition)
		}
		if len(topic.Partitions) == 0 {
			continue
		}
		w, err := p.wire(ctx, b.Addr)
		if err != nil {
			return err
		}
		requests = append(requests, txnRequest{&kmsg.ProduceRequest{
			Version: txnProduceVersion, TransactionID: &p.ID, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic},
		}, w})
	}
	if len(values) > 0 {
		return fmt.Errorf("partitions that do not exist or have no leader: %d", len(values))
	}
	return exchange(requests, func(resp kmsg.Response) error { return produceFailure(resp.(*kmsg.ProduceResponse)) })
}

// batch returns the only batch of a partition in this epoch. It is valid until the next transaction.
func (p *RawProducer) batch(values [][]byte) ([]byte, error) {
	p.builder.Reset(record.BuilderOptions{LeaderEpoch: -1, Transactional: true, Producer: &record.ProducerInfo{ID: p.ProducerID, Epoch: p.Epoch}})
	now := time.Now().UnixMilli()
	for _, value := range values {
		p.builder.Append(now, nil, value)
	}
	batch, err := p.builder.Build()
	at := len(p.batches)
	p.batches = append(p.batches, batch...)
	return p.batches[at:], err
}

func (p *RawProducer) end(ctx context.Context, commit bool) error {
	w, err := p.wire(ctx, p.Coordinator)
	if err != nil {
		return err
	}
	req := &kmsg.EndTxnRequest{Version: endTxnVersion, TransactionalID: p.ID, ProducerID: p.ProducerID, ProducerEpoch: p.Epoch, Commit: commit}
	return exchange([]txnRequest{{req, w}}, func(resp kmsg.Response) error {
		ended := resp.(*kmsg.EndTxnResponse)
		if ended.ErrorCode != 0 {
			return refused("EndTxn of "+p.ID, ended.ErrorCode)
		}
		p.ProducerID, p.Epoch = ended.ProducerID, ended.ProducerEpoch
		return nil
	})
}

// wire returns the connection to a broker. It is closed when ctx is done.
func (p *RawProducer) wire(ctx context.Context, addr string) (*wire, error) {
	if w := p.wires[addr]; w != nil {
		return w, nil
	}
	w, err := dialWire(ctx, Broker{Addr: addr, Dial: p.Brokers[0].Dial})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = w.conn.Close() }) // the load is over
	if p.wires == nil {
		p.wires = map[string]*wire{}
	}
	p.wires[addr] = w
	return w, nil
}

// exchange sends the requests at once and passes each response to take. It repeats those that met
// the transaction before (CONCURRENT_TRANSACTIONS). It needs no pause, because the broker has
// waited. A closed connection ends it.
func exchange(requests []txnRequest, take func(kmsg.Response) error) (failed error) {
	for len(requests) > 0 && failed == nil {
		for _, r := range requests {
			if err := errors.Join(r.wire.send(newFrame(r.Request)), r.wire.flush()); err != nil {
				return err
			}
		}
		requests = slices.DeleteFunc(requests, func(r txnRequest) bool {
			resp, err := r.response()
			if err == nil {
				err = take(resp)
			}
			if errors.Is(err, kerr.ConcurrentTransactions) {
				return false
			}
			failed = errors.Join(failed, err)
			return true
		})
	}
	return failed
}

func (r txnRequest) response() (kmsg.Response, error) {
	body, err := r.wire.receive(true)
	if err != nil {
		return nil, err
	}
	resp := r.ResponseKind()
	return resp, resp.ReadFrom(body)
}
