package rest

import (
	"context"
	"sync"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/metrics"
)

// Limits are the limits that depend on the node. One principal gets half of each amount.
type Limits struct {
	// Requests is the number of requests at once, and that of consumer instances. Half
	// as many streams may be open, and a quarter as many idle clients are kept.
	Requests int
	// Bytes is the memory for the bodies and records of all requests.
	Bytes int64
	// IdleInstance is the time after which an unused consumer instance is deleted.
	IdleInstance time.Duration
}

// LimitsFor returns the limits for values of ottla.memory.max and ottla.open.files.max.
// 0 means unknown.
func LimitsFor(memory int64, files int) Limits {
	l := Limits{Requests: 256, Bytes: config.MemoryHTTP.Of(memory), IdleInstance: 5 * time.Minute}
	if files > 0 {
		l.Requests = min(max(files/12, 16), l.Requests)
	}
	return l
}

const (
	maxProduceBytes = 4 << 20                    // of a body with records, or one record of a stream
	maxBodyBytes    = 256 << 10                  // of other bodies
	maxRecordBytes  = client.MaxBatchBytes - 100 // leaves room for the headers of batch and record
	maxItems        = 10_000                     // of a list in a request, and records of a response
	maxFetchBytes   = 1 << 20                    // of the records in a response, but for the last
	maxBatchBytes   = 8 << 20                    // of a batch after decompression
	maxPartitions   = 500                        // of a read or stream, whose position must fit into a header
	maxReceipts     = 500                        // of a receive and of an acknowledgement

	bodyCopies     = 3   // a body is in memory as JSON, as records and as a batch
	recordOverhead = 300 // bytes of memory for a record beside its data

	kafkaTimeout  = 30 * time.Second
	maxWait       = 60 * time.Second // for records
	bodyTimeout   = 10 * time.Second
	writeTimeout  = 10 * time.Second // for a caller to take what is sent at once
	idleStream    = time.Minute      // between the records that a caller sends
	idleClient    = time.Minute
	checkInterval = time.Second // of logins and metadata
)

// budget is an amount that callers share. It refuses at once, and gives one principal
// at most half.
type budget struct {
	most    int64
	what    string
	metrics *metrics.Limited

	mu   sync.Mutex
	used map[string]int64 // by principal
}

func newBudget(most int64, what string, m *metrics.Limited) *budget {
	return &budget{most: most, what: what, metrics: m, used: map[string]int64{}}
}

func (b *budget) take(principal string, n int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.metrics.Used.Load()+n > b.most || b.used[principal]+n > b.most/2 {
		return b.refuse()
	}
	b.metrics.Used.Add(n)
	b.used[principal] += n
	return nil
}

func (b *budget) release(principal string, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.metrics.Used.Add(-n)
	if b.used[principal] -= n; b.used[principal] == 0 {
		delete(b.used, principal)
	}
}

func (b *budget) refuse() error {
	b.metrics.Refused.Add(1)
	return tooMany.errorf("this node allows %d %s, and %d for one principal: try again later, or use another node", b.most, b.what, b.most/2)
}

// hold takes one unit of a budget until the request ends.
func (c *call) hold(b *budget) error {
	err := b.take(c.login.Principal, 1)
	if err == nil {
		c.atEnd(func() { b.release(c.login.Principal, 1) })
	}
	return err
}

// reserve takes memory until the request ends or calls releaseMemory.
func (c *call) reserve(bytes int) error {
	if most := c.memory.most / 2; c.reserved+int64(bytes) > most {
		return tooLarge.errorf("this needs more than the %d bytes of memory that a request may have: use a Kafka client, or raise ottla.memory.max", most)
	}
	err := c.memory.take(c.login.Principal, int64(bytes))
	if err == nil {
		c.reserved += int64(bytes)
	}
	return err
}

func (c *call) releaseMemory() {
	c.memory.release(c.login.Principal, c.reserved)
	c.reserved = 0
}

// lockLarge lets one large value at a time be converted by its schema. That takes many
// times its size, which the budget does not count.
func (s *Service) lockLarge(data []byte) (unlock func()) {
	if len(data) < 32<<10 {
		return func() {}
	}
	s.converting.Lock()
	return s.converting.Unlock
}

// Budgets is a budgets.Source.
func (s *Service) Budgets(u *budgets.Uses) {
	u[budgets.HTTPRequests], u[budgets.HTTPStreams] = s.requests.use(), s.streams.use()
	u[budgets.HTTPConsumers], u[budgets.HTTPMemory] = s.instances.budget.use(), s.memory.use()
}

// use returns that of the largest principal if it is nearer to its own limit.
func (b *budget) use() budgets.Use {
	b.mu.Lock()
	defer b.mu.Unlock()
	var name string
	var most int64
	for principal, n := range b.used {
		if n > most {
			name, most = principal, n
		}
	}
	all := budgets.Use{Used: b.metrics.Used.Load(), Limit: b.most, Refusals: b.metrics.Refused.Load()}
	use := budgets.Fuller(all, budgets.Use{Used: most, Limit: b.most / 2})
	use.Users = func(_ context.Context, t *budgets.Tally) { t.Add("principal", name, most) }
	return use
}
