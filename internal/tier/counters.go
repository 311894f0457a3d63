package tier

import (
	"context"
	"io"
	"maps"
	"sync"
	"sync/atomic"

	"ottla/internal/budgets"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
)

// Counters are the totals of a node since its start.
type Counters struct {
	All    Traffic
	Topics map[string]Traffic
	// CacheBytes is the memory of downloaded records. Of their downloads Queued wait and Running
	// are under way. Copiers is the number of partitions that are being worked on.
	CacheBytes               int64
	Queued, Running, Copiers int
}

// Traffic counts uploads, downloads, deletions, and followers that began from the bucket.
type Traffic struct{ Copy, Fetch, Delete, Start Requests }

// Requests counts requests of one kind.
type Requests struct{ Count, Errors, Bytes int64 }

// Counters returns the current totals.
func (s *Service) Counters() Counters {
	c := Counters{All: s.counters.all.load(), Topics: map[string]Traffic{}}
	c.CacheBytes, c.Queued, c.Running = s.blocks.usage()
	s.mu.Lock()
	c.Copiers = s.copiers
	s.mu.Unlock()
	s.counters.mu.Lock()
	defer s.counters.mu.Unlock()
	for name, t := range s.counters.topics {
		c.Topics[name] = t.load()
	}
	return c
}

type counters struct {
	all    traffic
	mu     sync.Mutex
	topics map[string]*traffic
}

func (c *counters) of(topic string) *traffic {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.topics[topic]
	if t == nil {
		t = new(traffic)
		t.put.sum, t.get.sum, t.remove.sum, t.start.sum = &c.all.put, &c.all.get, &c.all.remove, &c.all.start
		c.topics[topic] = t
	}
	return t
}

func (c *counters) forgetDeleted(img *metadata.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.topics, func(name string, _ *traffic) bool { return img.TopicByName(name) == nil })
}

type traffic struct{ put, get, remove, start requests }

func (t *traffic) load() Traffic {
	return Traffic{t.put.load(), t.get.load(), t.remove.load(), t.start.load()}
}

type requests struct {
	total, errors, bytes atomic.Int64
	sum                  *requests // over all topics
}

func (r *requests) load() Requests { return Requests{r.total.Load(), r.errors.Load(), r.bytes.Load()} }

func (r *requests) count(bytes int64, err error) {
	for ; r != nil; r = r.sum {
		r.total.Add(1)
		if err != nil {
			r.errors.Add(1)
		} else {
			r.bytes.Add(bytes)
		}
	}
}

// countingStore counts the requests of a topic.
type countingStore struct {
	objstore.Store
	traffic *traffic
}

func (s countingStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	err := s.Store.Put(ctx, key, body, size)
	s.traffic.put.count(size, err)
	return err
}

func (s countingStore) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, pos, length)
	s.traffic.get.count(length, err)
	return body, err
}

func (s countingStore) Delete(ctx context.Context, key string) error {
	err := s.Store.Delete(ctx, key)
	s.traffic.remove.count(0, err)
	return err
}

// Budgets is a budgets.Source.
func (s *Service) Budgets(u *budgets.Uses) {
	blocks, _, _ := s.blocks.usage()
	indexes, _, _ := s.indexes.usage()
	u[budgets.BucketCache] = budgets.Use{Used: blocks, Limit: s.blocks.limit}
	u[budgets.BucketIndexes] = budgets.Use{Used: indexes, Limit: s.indexes.limit}
}
