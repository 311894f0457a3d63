package table

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/objstore"
	"ottla/internal/testkit/race"
	"ottla/internal/testkit/tabletest"
)

// meter counts the work of commits.
type meter struct {
	objstore.Store
	requests, stored atomic.Int64
	total, inCatalog time.Duration
}

func (m *meter) String() string {
	return fmt.Sprintf("%d requests, %d bytes stored, %d ms with %d in the catalog", m.requests.Load(), m.stored.Load(), m.total.Milliseconds(), m.inCatalog.Milliseconds())
}

func (m *meter) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	m.requests.Add(1)
	m.stored.Add(size)
	return m.Store.Put(ctx, key, body, size)
}

func (m *meter) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	m.requests.Add(1)
	return m.Store.Get(ctx, key, pos, length)
}

func (m *meter) Delete(ctx context.Context, key string) error {
	m.requests.Add(1)
	return m.Store.Delete(ctx, key)
}

// month is a session for 100 partitions, with a virtual clock and without a cluster.
type month struct {
	*rig
	s      *session
	meter  meter
	now    time.Time
	random *rand.Rand
}

func newMonth(t *testing.T) *month {
	const location = "s3://lake/warehouse/kafka/orders_5c1f3a52-8f0e-4b7d-9a36-2d4e6b8c0f17"
	m := &month{rig: &rig{T: t, catalog: tabletest.NewCatalog(location), bucket: objstore.NewMem()}, now: noon, random: rand.New(rand.NewPCG(1, 1))}
	w := &writer{Options: m.through(func(w http.ResponseWriter, req *http.Request) {
		start := time.Now()
		m.catalog.ServeHTTP(w, req)
		m.meter.requests.Add(1)
		m.meter.inCatalog += time.Since(start)
	})}
	m.meter.Store = m.bucket
	w.Storage, w.Now, w.Notef = tabletest.Storage(&m.meter), func() time.Time { return m.now }, func(string, ...any) {}
	m.must(w.create(t.Context()))
	m.s = &session{writer: w, decoder: rows.NewDecoder(w.Rows), lastRead: positions{}}
	for number := range int32(100) {
		m.s.partitions = append(m.s.partitions, number)
	}
	m.s.end = positions{}.of(m.s.partitions)
	m.must(m.s.adopt(m.version()))
	return m
}

// commit adds a record of each partition. It leaves out only the requests to the cluster.
func (m *month) commit() {
	s, ctx, start := m.s, m.Context(), time.Now()
	m.now = m.now.Add(time.Minute)
	s.batch, s.start = newBatch(m.now), maps.Clone(s.end)
	for _, number := range s.partitions {
		r := &kgo.Record{Partition: number, Offset: s.end[number].Offset + m.random.Int64N(1000), Timestamp: m.now, Value: []byte("1")}
		m.must(s.add(ctx, r))
		s.advance(r)
	}
	m.must(s.closeFiles(ctx, 0))
	v, err := s.load(ctx)
	m.must(err)
	m.must(s.commitTo(ctx, v))
	s.expire(ctx)
	m.meter.total += time.Since(start)
}

// compareWithNew commits to this table and a new one in turn, so that the machine has the same load for both.
func (m *month) compareWithNew() {
	fresh := newMonth(m.T)
	m.meter = meter{Store: m.bucket}
	for range expiryStep {
		m.commit()
		fresh.commit()
	}
	first, last := &fresh.meter, &m.meter
	m.Logf("%d commits at first: %v; now: %v", expiryStep, first, last)
	if last.requests.Load() > 2*first.requests.Load() || last.stored.Load() > 2*first.stored.Load() {
		m.Error("a commit takes more than twice the work of the first ones")
	}
}

func TestMonthOfCommits(t *testing.T) {
	m, commits, comparisons, maxBytes := newMonth(t), 43_200, 5, 1_200_000
	if race.Less(os.Getenv("OTTLA_TEST"), "") != "full" {
		t.Parallel()
		commits, comparisons, maxBytes = 2*expiryStep, 1, 110_000
		m.catalog.Change(func(t *iceberg.Table) { t.Properties["history.expire.max-snapshot-age-ms"] = "1800000" })
	}
	for range commits - comparisons*expiryStep {
		m.commit()
	}
	for range comparisons {
		m.compareWithNew()
	}
	v := m.version()
	t.Logf("%d snapshots in %d bytes", len(v.Snapshots), v.Bytes)
	if others := len(m.bucket.Objects("")) - commits; v.Bytes > maxBytes || others > 3*len(v.Snapshots) {
		t.Errorf("%d bytes of metadata, and %d lists and manifests", v.Bytes, others)
	}
	files := m.files()
	for _, f := range files {
		tabletest.File(t, m.bucket, f["file_path"].(string))
	}
	if len(files) != commits {
		t.Errorf("%d files", len(files))
	}
}
