package table

import (
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/rows"
	"ottla/internal/testkit/tabletest"
)

// meter counts the work of commits.
type meter struct {
	objstore.Store
	requests, stored atomic.Int64
	inCatalog        time.Duration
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
	s, ctx := m.s, m.Context()
	m.now = m.now.Add(time.Minute)
	s.batch, s.start = newBatch(m.now), maps.Clone(s.end)
	for _, number := range s.partitions {
		r := &kgo.Record{Partition: number, Offset: s.end[number].Offset + m.random.Int64N(1000), Timestamp: m.now, Value: []byte("1")}
		m.must(s.add(ctx, r))
		s.advance(r)
	}
	m.must(s.closeFiles(ctx, 0))
	_, err := s.load(ctx) // as verifyBatch does
	m.must(err)
	v, err := s.load(ctx)
	m.must(err)
	m.must(s.commitTo(ctx, v))
	s.expire(ctx)
}

// measure returns the averages of some commits.
func (m *month) measure(commits int64) (requests, stored float64) {
	m.meter = meter{Store: m.bucket}
	start := time.Now()
	for range commits {
		m.commit()
	}
	each, inCatalog := time.Since(start)/time.Duration(commits), m.meter.inCatalog/time.Duration(commits)
	requests, stored = float64(m.meter.requests.Load())/float64(commits), float64(m.meter.stored.Load())/float64(commits)
	v := m.version()
	m.Logf("up to commit %d: %.1f requests, %.0f bytes stored, %v with %v in the catalog; %d snapshots in %d bytes",
		v.LastSequence, requests, stored, each, inCatalog, len(v.Snapshots), v.Bytes)
	return requests, stored
}

func TestMonthOfCommits(t *testing.T) {
	m, commits, maxBytes := newMonth(t), int64(43_200), 1_200_000
	if form := os.Getenv("OTTLA_TEST"); form != "long" && form != "full" {
		t.Parallel()
		commits, maxBytes = 3*expiryStep, 110_000
		m.catalog.Change(func(t *iceberg.Table) { t.Properties["history.expire.max-snapshot-age-ms"] = "1800000" })
	}
	m.measure(commits - expiryStep)
	// A new table is measured beside the old one, so that the machine has the same load.
	firstRequests, firstStored := newMonth(t).measure(expiryStep)
	if requests, stored := m.measure(expiryStep); requests > 2*firstRequests || stored > 2*firstStored {
		t.Error("a commit takes more than twice the work of the first ones")
	}
	v := m.version()
	if others := len(m.bucket.Objects("")) - int(commits); v.Bytes > maxBytes || others > 3*len(v.Snapshots) {
		t.Errorf("%d bytes of metadata, and %d lists and manifests", v.Bytes, others)
	}
	files := m.files()
	for _, f := range files {
		tabletest.File(t, m.bucket, f["file_path"].(string))
	}
	if len(files) != int(commits) {
		t.Errorf("%d files", len(files))
	}
}
