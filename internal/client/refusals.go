package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Refusals keeps why brokers refused the records of a client that writes to one topic
// (KIP-467). franz-go passes on only the error code, so this reads the responses too.
//
// Rejected: sending a refused record again by a raw request. It might then be written.
type Refusals struct {
	mu         sync.Mutex
	partitions map[int32]*refusal
}

// refusal is the state of a partition. Only for its first refused batch is it known
// which records it had: they are the first to fail.
type refusal struct {
	first, last kmsg.ProduceResponseTopicPartition
	failed      int32
}

// Connect returns a client of connect whose refusals are kept.
func (r *Refusals) Connect(ctx context.Context, connect ConnectFunc, more ...kgo.Opt) (*kgo.Client, error) {
	plain, err := connect(ctx, more...)
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	r.partitions = map[int32]*refusal{}
	dial, _ := plain.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)) // it includes TLS
	return kgo.NewClient(append(slices.Clone(plain.Opts()), kgo.DialTLSConfig(nil), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &produceConn{Conn: conn, refusals: r}, nil
	}))...)
}

// Explain adds the broker's reason to the result of a record. Call it once for each
// record, in order. atFault tells that the broker named this very record.
func (r *Refusals) Explain(record *kgo.Record, err error) (atFault bool, _ error) {
	known, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return false, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitions[record.Partition]
	if p == nil && known.Code == kerr.PolicyViolation.Code { // not from Produce, so from Metadata, which has no message
		return false, ErrorForCode(known.Code, new("a policy or quota may keep the topic from being created automatically; 'ottla topic create --dry-run' says why"))
	}
	if p == nil || known.Code != p.first.ErrorCode && known.Code != p.last.ErrorCode {
		return false, err
	}
	p.failed++
	for _, named := range p.first.ErrorRecords {
		if named.RelativeOffset == p.failed-1 && known.Code == p.first.ErrorCode {
			return true, ErrorForCode(known.Code, cmp.Or(named.ErrorMessage, p.first.ErrorMessage))
		}
	}
	batch := p.last
	if known.Code != batch.ErrorCode {
		batch = p.first
	}
	return false, ErrorForCode(known.Code, new(fmt.Sprintf("a batch of partition %d was refused: %s", record.Partition, *batch.ErrorMessage)))
}

func (r *Refusals) note(version int16, frame []byte) {
	resp, b := kmsg.ProduceResponse{Version: version}, kbin.Reader{Src: frame}
	b.Int32()
	if resp.IsFlexible() {
		kmsg.SkipTags(&b)
	}
	if resp.ReadFrom(b.Src) != nil || len(resp.Topics) != 1 {
		return // the client reports it
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range resp.Topics[0].Partitions {
		// The batches behind a refused one are out of order.
		if p.ErrorMessage == nil || p.ErrorCode == kerr.OutOfOrderSequenceNumber.Code || kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)) {
			continue
		}
		if r.partitions[p.Partition] == nil {
			r.partitions[p.Partition] = &refusal{first: p}
		}
		r.partitions[p.Partition].last = p
	}
}

// produceConn shows the Produce responses of a connection to Refusals. franz-go writes
// each request at once, never has a Produce in flight with another request, and limits
// the size of a response.
type produceConn struct {
	net.Conn
	refusals *Refusals
	version  atomic.Int32 // of the last request, if it was a Produce; else 0
	unread   []byte       // the beginning of a response
}

func (c *produceConn) Write(request []byte) (int, error) {
	b := kbin.Reader{Src: request}
	_, key, version := b.Int32(), b.Int16(), b.Int16()
	if kmsg.Key(key) != kmsg.Produce {
		version = 0
	}
	c.version.Store(int32(version))
	return c.Conn.Write(request)
}

func (c *produceConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	version := int16(c.version.Load())
	if version == 0 {
		return n, err
	}
	for c.unread = append(c.unread, p[:n]...); len(c.unread) >= 4; {
		end := 4 + int64(binary.BigEndian.Uint32(c.unread))
		if int64(len(c.unread)) < end {
			break
		}
		c.refusals.note(version, c.unread[4:end])
		c.unread = c.unread[end:]
	}
	return n, err
}
