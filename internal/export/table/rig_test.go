package table

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
	"ottla/ottlatest"
)

// rig is a node with the topic "t" of two partitions, and registry, catalog and bucket in memory.
type rig struct {
	*testing.T
	node     *ottlatest.Cluster
	dir      string
	client   *kgo.Client
	admin    *kadm.Client
	registry tabletest.Registry
	catalog  *tabletest.Catalog
	bucket   *objstore.Mem
}

func newRig(t *testing.T) *rig { return newRigWith(t, map[string]string{}) }

func newRigWith(t *testing.T, configs map[string]string, options ...ottlatest.Option) *rig {
	t.Parallel()
	configs["group.initial.rebalance.delay.ms"], configs["log.cleaner.backoff.ms"] = "0", "50"
	dir := t.TempDir()
	node := ottlatest.Start(t, append(options, ottlatest.With(configs), ottlatest.InDir(dir))...)
	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.HeartbeatInterval(50*time.Millisecond), kgo.MetadataMinAge(10*time.Millisecond))
	r := &rig{T: t, node: node, dir: dir, client: cl, admin: kadm.NewClient(cl), catalog: tabletest.NewCatalog("s3://lake/t"), bucket: objstore.NewMem()}
	r.must(err)
	t.Cleanup(cl.Close)
	r.createTopic()
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) createTopic() {
	_, err := r.admin.CreateTopic(r.Context(), 2, 1, map[string]*string{"retention.ms": new("-1")}, "t")
	r.must(err)
}

func (r *rig) recreateTopic() {
	_, err := r.admin.DeleteTopic(r.Context(), "t")
	r.must(err)
	r.client.PurgeTopicsFromClient("t")
	r.createTopic()
}

func (r *rig) replaceInState(old, text string) {
	r.catalog.Change(func(t *iceberg.Table) { t.Properties[stateKey] = strings.Replace(t.Properties[stateKey], old, text, 1) })
}

var noon = time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)

func (r *rig) produce(partition int32, values ...[]byte) {
	var all []*kgo.Record
	for _, v := range values {
		all = append(all, &kgo.Record{Partition: partition, Value: v, Timestamp: noon})
	}
	r.must(r.client.ProduceSync(r.Context(), all...).FirstErr())
}

func (r *rig) produceJSON(partition int32, values string) {
	r.produce(partition, bytes.Fields([]byte(values))...)
}

// options are those of a scheduled job.
func (r *rig) options() Options { return r.through(r.catalog.ServeHTTP) }

func (r *rig) through(serve http.HandlerFunc) Options {
	catalog, err := iceberg.Connect(r.Context(), &http.Client{Transport: tabletest.Direct(serve)}, "http://catalog", "")
	r.must(err)
	return Options{
		Destination: Destination{
			Cluster: Cluster{r.client, time.Minute}, Catalog: catalog, Table: iceberg.Name{"kafka", "t"},
			Storage: tabletest.Storage(r.bucket),
		},
		Topic: "t", GroupPrefix: "g",
		Rows:     rows.Options{Registry: r.registry.Client, OwnSubjects: true},
		Interval: MaxInterval, UntilEnd: true, RetryTimeout: time.Minute, Now: time.Now, Notef: r.Logf,
	}
}

// intercept returns options whose first request with a text goes to handle, and is not answered unless handle says so.
func (r *rig) intercept(text string, handle func(deliver func()) (answer bool)) Options {
	done := false
	r.Cleanup(func() {
		if !done {
			r.Errorf("no request had %s", text)
		}
	})
	return r.through(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		req = req.Clone(context.Background())
		req.Body = io.NopCloser(bytes.NewReader(body))
		if !done && bytes.Contains(body, []byte(text)) {
			done = true
			if !handle(func() { r.catalog.ServeHTTP(httptest.NewRecorder(), req) }) {
				w.WriteHeader(http.StatusGatewayTimeout)
				return
			}
		}
		r.catalog.ServeHTTP(w, req)
	})
}

func (r *rig) write(o Options) Result {
	r.Helper()
	result, err := Write(r.Context(), o)
	r.must(err)
	return result
}

// writer is outside a group. The test gives it partitions.
func (r *rig) writer(o Options) *writer {
	w, err := newWriter(o)
	r.must(err)
	r.Cleanup(w.Client.Close)
	r.must(w.create(r.Context()))
	w.first = r.topic()
	return w
}

func (r *rig) writeOnly(o Options, partition int32) error {
	return r.writer(o).write(r.Context(), r.Context(), []int32{partition})
}

// stops checks that a writer and describe both name a problem.
func (r *rig) stops(text string) {
	r.Helper()
	if _, err := Write(r.Context(), r.options()); !isFinal(err) || !strings.Contains(err.Error(), text) {
		r.Fatalf("got %v, want a stop with %q", err, text)
	}
	if problems := r.describe().Problems; len(problems) != 1 || !strings.Contains(problems[0], text) {
		r.Fatalf("describe has %q, want %q", problems, text)
	}
}

func (r *rig) describe() *Description {
	o := r.options()
	d, err := Describe(r.Context(), o.Destination, time.Now())
	r.must(err)
	return d
}

func (r *rig) version() version {
	o := r.options()
	v, err := load(r.Context(), o.Catalog, o.Table, iceberg.AllSnapshots)
	r.must(err)
	return v
}

func (r *rig) files() (all []map[string]any) {
	for _, e := range tabletest.Entries(r, r.bucket, r.version().Current()) {
		all = append(all, e["data_file"].(map[string]any))
	}
	return all
}

// has reads a column by its field id, as an engine does, and compares its sorted values but null.
func (r *rig) has(name, want string) {
	r.Helper()
	id := r.fieldID(name)
	var values []string
	for _, f := range r.files() {
		data := tabletest.File(r, r.bucket, f["file_path"].(string))
		file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
		r.must(err)
		read := make([]parquet.Row, file.NumRows())
		parquet.NewReader(file).ReadRows(read)
		for _, c := range file.Root().Columns() {
			for _, v := range slices.Concat(read...) {
				if c.ID() == id && v.Column() == c.Index() && !v.IsNull() {
					values = append(values, fmt.Sprint(v))
				}
			}
		}
	}
	slices.Sort(values)
	if strings.Join(values, " ") != want {
		r.Fatalf("%s has %q, want %s", name, values, want)
	}
}

func (r *rig) fieldID(name string) int {
	r.Helper()
	root, err := r.version().Columns()
	r.must(err)
	for _, f := range root.Fields {
		if f.Name == name {
			return f.ID
		}
	}
	r.Fatalf("no column %s in %s", name, root.Type())
	return 0
}

// foreignCommit adds a snapshot as another engine does.
func (r *rig) foreignCommit() {
	snapshot, err := r.version().Append(r.Context(), r.options().Storage, nil, time.Now())
	r.must(err)
	r.must(snapshot.WriteList(r.Context()))
	r.must(snapshot.Commit(r.Context()))
}

func (r *rig) expireSnapshots() {
	r.catalog.Change(func(t *iceberg.Table) { t.Snapshots = []*iceberg.Snapshot{t.Current()} })
}

func (r *rig) await(condition func() bool) {
	r.Helper()
	for tick, end := time.Tick(10*time.Millisecond), time.After(time.Minute); !condition(); {
		select {
		case <-tick:
		case <-end:
			r.Fatal("waited in vain")
		}
	}
}
