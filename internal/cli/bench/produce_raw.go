package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/record"
)

// RawProduce is a load of Produce requests over raw connections.
type RawProduce struct {
	Topic   string
	Brokers []Broker
	// Connections is the number of connections, each with up to InFlight
	// outstanding requests.
	Connections, InFlight int
	// A request has BatchesPerRequest batches, each for a different partition.
	// A batch has RecordsPerBatch records with values of RecordBytes bytes.
	BatchesPerRequest, RecordsPerBatch, RecordBytes int
	Compression                                     record.Compression
	// Acks is 1 or -1.
	Acks int16
	// Timeout is the request timeout for acks=all.
	Timeout time.Duration
	// Rate is in requests per second over all connections; 0: as fast as
	// responses arrive.
	Rate float64
	Span Span
}

// produceVersion is supported by every Kafka since 2.4. It is the newest
// version with topic names and without fields that a raw load would have to
// fill.
const produceVersion = 9

// Run runs the load.
func (l *RawProduce) Run(ctx context.Context, report func(Progress)) (*Result, error) {
	batch, err := l.batch()
	if err != nil {
		return nil, err
	}
	left := allowance{span: &l.Span}
	return run(ctx, l.Span, l.Connections, report, func(ctx context.Context, m *meter, number int) error {
		_, partitions := share(l.Brokers, number, l.Connections)
		return l.produce(ctx, m, number, &left, l.requests(batch, partitions))
	})
}

// produce runs one connection, which sends the requests in turn.
func (l *RawProduce) produce(ctx context.Context, m *meter, number int, left *allowance, requests []preparedRequest) error {
	addr, _ := share(l.Brokers, number, l.Connections)
	w, err := dialWire(ctx, Broker{Addr: addr, Dial: l.Brokers[0].Dial})
	if err != nil {
		return err
	}
	defer w.conn.Close() //nolint:errcheck // the load is over
	p := producing{load: l, wire: w, meter: m, number: number, left: left, frames: requests}
	return p.run(ctx)
}

// batch encodes the record batch that is sent repeatedly. Half of each value is
// random, so that compression has a realistic effect.
func (l *RawProduce) batch() ([]byte, error) {
	rng := rand.New(rand.NewPCG(1, 2))
	b := record.NewBuilder(record.BuilderOptions{Compression: l.Compression, Level: record.DefaultLevel, Codecs: record.NewCodecs(), LeaderEpoch: -1})
	now := time.Now().UnixMilli()
	value := make([]byte, l.RecordBytes)
	for range l.RecordsPerBatch {
		for i := range value {
			value[i] = 'x'
			if i%2 == 0 {
				value[i] = byte(rng.Uint32())
			}
		}
		b.Append(now, nil, value)
	}
	batch, err := b.Build()
	return batch, err
}

// producing is one connection of the load.
type producing struct {
	load   *RawProduce
	wire   *wire
	meter  *meter
	number int
	left   *allowance
	frames []preparedRequest
	// pending has the requests that were sent, and inFlight has a token for each until its response is read.
	pending  chan sentRequest
	inFlight chan struct{}
}

// preparedRequest is an encoded request and the size of its contents.
type preparedRequest struct {
	frame          frame
	records, bytes int64
	update         func() // if not nil, changes the frame before each use
}

// sentRequest is a request without a response yet. Responses arrive in request
// order.
type sentRequest struct {
	due            time.Time
	records, bytes int64
}

// requests encodes the requests that bring a batch to each partition.
func (l *RawProduce) requests(batch []byte, partitions []int32) (list []preparedRequest) {
	for len(partitions) > 0 {
		n := min(l.BatchesPerRequest, len(partitions))
		req := kmsg.NewPtrProduceRequest()
		req.Version, req.Acks, req.TimeoutMillis = produceVersion, l.Acks, int32(l.Timeout.Milliseconds())
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic = l.Topic
		for _, number := range partitions[:n] {
			part := kmsg.NewProduceRequestTopicPartition()
			part.Partition, part.Records = number, batch
			topic.Partitions = append(topic.Partitions, part)
		}
		req.Topics = append(req.Topics, topic)
		list = append(list, preparedRequest{frame: newFrame(req), records: int64(n * l.RecordsPerBatch), bytes: int64(n * len(batch))})
		partitions = partitions[n:]
	}
	return list
}

// run sends until ctx is done or the limit is reached. Then it waits for
// outstanding responses.
func (p *producing) run(ctx context.Context) error {
	defer p.wire.limit(ctx)()
	p.pending, p.inFlight = make(chan sentRequest, p.load.InFlight), make(chan struct{}, p.load.InFlight)
	received := make(chan error, 1)
	go func() { received <- p.receive() }()
	sendErr := p.send(ctx)
	close(p.pending)
	receiveErr := <-received
	return cmp.Or(receiveErr, sendErr) // an unreadable response also ends the sender
}

func (p *producing) send(ctx context.Context) error {
	pace := newPace(p.load.Rate, p.number, p.load.Connections)
	for i := 0; ; i++ {
		r := &p.frames[i%len(p.frames)]
		if !p.left.take(r.records, r.bytes) {
			return p.wire.flush()
		}
		due, err := pace.due(ctx, p.wire.flush)
		if ctx.Err() != nil {
			return p.wire.flush()
		}
		if err != nil {
			return err
		}
		select {
		case p.inFlight <- struct{}{}:
		default:
			if err := p.wire.flush(); err != nil {
				return err
			}
			select {
			case p.inFlight <- struct{}{}:
			case <-ctx.Done():
				return nil
			}
			if p.load.Rate == 0 { // without a rate, a request is due when it may be sent
				due = time.Now()
			}
		}
		p.pending <- sentRequest{due, r.records, r.bytes}
		if r.update != nil {
			r.update()
		}
		if err := p.wire.send(r.frame); err != nil {
			return err
		}
	}
}

// receive reads responses until no request is left.
func (p *producing) receive() error {
	resp := kmsg.NewPtrProduceResponse()
	for sent := range p.pending {
		if err := p.wire.receiveProduce(resp); err != nil {
			_ = p.wire.conn.Close()                            // ends the sender
			for more := true; more; sent, more = <-p.pending { // until the sender has ended
				p.meter.waited(p.number, sent.due)
				<-p.inFlight
			}
			return err
		}
		if err := produceFailure(resp); err != nil {
			p.meter.fail(err)
		} else {
			p.meter.done(p.number, sent.due, sent.records, sent.bytes)
		}
		<-p.inFlight
	}
	return nil
}

// receiveProduce reads the response to a Produce request.
func (w *wire) receiveProduce(resp *kmsg.ProduceResponse) error {
	body, err := w.receive(true)
	if err != nil {
		return err
	}
	*resp = kmsg.ProduceResponse{Version: produceVersion}
	return resp.UnsafeReadFrom(body)
}

func produceFailure(resp *kmsg.ProduceResponse) error {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if part := &t.Partitions[j]; part.ErrorCode != 0 {
				return refused(fmt.Sprintf("%s-%d", t.Topic, part.Partition), part.ErrorCode)
			}
		}
	}
	return nil
}
