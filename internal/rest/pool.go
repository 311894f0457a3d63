package rest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/schemaregistry/serde"
)

// pool lends each request a client of its caller, and keeps idle ones.
//
// Rejected: one client for all requests of a caller. Their records would share batches,
// and a broker refuses a whole batch for one bad record.
type pool struct {
	connect func(Caller) client.Cluster
	most    int

	mu   sync.Mutex
	idle []*kafkaClient // the oldest first
}

// kafkaClient is used by one request at a time.
type kafkaClient struct {
	*kgo.Client
	caller     Caller
	registry   *sr.Client // nil if the node has none
	refusals   client.Refusals
	byKey      kgo.TopicPartitioner
	last       topicMetadata // that was written
	lastOffset int64         // of the metadata then
	written    map[string]topicShape
	throttle   atomic.Int64 // see throttles.note
	mutedUntil time.Time    // until when a throttle may hold up one of its connections
	spent      bool         // it must be replaced: refusals explains only the first failure
	close      func()
	expiry     *time.Timer

	codec      *serde.Codec
	codecSince time.Time
}

func (p *pool) take(ctx context.Context, caller Caller) (*kafkaClient, error) {
	if k := p.remove(func(k *kafkaClient) bool { return k.caller == caller }); k != nil {
		return k, nil
	}
	return p.open(ctx, caller)
}

func (p *pool) open(ctx context.Context, caller Caller) (_ *kafkaClient, err error) {
	cluster := p.connect(caller)
	k := &kafkaClient{caller: caller, registry: cluster.Registry, written: map[string]topicShape{}}
	k.Client, err = k.refusals.Connect(ctx, cluster.Connect, kgo.WithHooks(k),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(maxItems),
		kgo.ProducerBatchMaxBytes(client.MaxBatchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.MaxDecompressBatchBytes(maxBatchBytes))
	k.close = sync.OnceFunc(func() { k.Close() })
	return k, err
}

// remove returns the newest idle client that matches, or nil.
func (p *pool) remove(match func(*kafkaClient) bool) *kafkaClient {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, k := range slices.Backward(p.idle) {
		if match(k) {
			p.idle = slices.Delete(p.idle, i, i+1)
			k.expiry.Stop()
			return k
		}
	}
	return nil
}

func (p *pool) put(k *kafkaClient) {
	if k.spent {
		k.close()
		return
	}
	p.mu.Lock()
	k.expiry = time.AfterFunc(idleClient, func() {
		if p.remove(func(other *kafkaClient) bool { return other == k }) != nil {
			k.close()
		}
	})
	p.idle = append(p.idle, k)
	p.mu.Unlock()
	p.trim()
}

func (p *pool) trim() {
	surplus := func(k *kafkaClient) bool { return len(p.idle) > p.most && k == p.idle[0] }
	for k := p.remove(surplus); k != nil; k = p.remove(surplus) {
		k.close()
	}
}

// close closes the idle clients, and the others when they return.
func (p *pool) close() {
	p.mu.Lock()
	p.most = 0
	p.mu.Unlock()
	p.trim()
}

// schemas returns the codec. It is renewed often, because rights and schemas change.
func (k *kafkaClient) schemas() (*serde.Codec, error) {
	if k.registry == nil {
		return nil, invalidSchema.errorf("this node has no schema registry: add registry to ottla.http.services")
	}
	if k.codec == nil || time.Since(k.codecSince) > checkInterval {
		k.codec, k.codecSince = serde.NewTagged(k.registry), time.Now()
	}
	return k.codec, nil
}
