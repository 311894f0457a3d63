package table

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/schemaregistry/format"
)

const withRows = "added-records"

func TestUncertainCommitsCountOnce(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	lostReply := r.intercept(withRows, func(deliver func()) bool {
		deliver()
		return false
	})
	if result := r.write(lostReply); result.Rows != 1 {
		t.Errorf("%+v", result)
	}

	r.produceJSON(1, "2")
	var late func()
	r.write(r.intercept(withRows, func(deliver func()) bool {
		late = deliver
		return false
	}))
	r.produceJSON(0, "3")
	overtaken := r.intercept(withRows, func(func()) bool {
		r.produceJSON(0, "4")
		r.write(r.options())
		return true
	})
	if result := r.write(overtaken); result.Rows != 0 {
		t.Errorf("%+v", result)
	}
	late()
	r.has("_kafka_json", "1 2 3 4")
}

func TestConflictKeepsTheFiles(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.intercept(withRows, func(func()) bool {
		r.foreignCommit()
		return true
	}))
	r.has("_kafka_json", "1")
	if stored := r.bucket.Objects("t/data/"); len(stored) != 1 {
		t.Errorf("%v", stored)
	}
}

func TestReservedNamesAreRenamed(t *testing.T) {
	r := newRig(t)
	r.produce(0, r.registry.Avro(t, "_partition=int", "_Deleted=int", "_kafka_offset=long")(`{"_partition":1,"_Deleted":2,"_kafka_offset":3}`))
	r.write(r.options())
	r.has("_partition__2", "1")
	r.has("_Deleted__2", "2")
	r.has("_kafka_offset__2", "3")
	r.has("_kafka_offset", "0")
}

func TestRollbackStopsTheWriter(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.options())
	first, accepting := r.version().SnapshotID, r.options()
	accepting.AcceptRollback = true
	r.produceJSON(0, "2")
	r.write(r.options())
	for _, afterwards := range []func(){func() {}, r.foreignCommit, r.expireSnapshots} {
		r.catalog.Change(func(t *iceberg.Table) { t.SnapshotID = first })
		afterwards()
		r.stops("--accept-rollback")
		r.write(accepting)
		r.has("_kafka_json", "1 2")
	}
}

func TestRollbackWithoutHistoryStopsTheWriter(t *testing.T) {
	r := newRig(t)
	o := r.options()
	r.write(o)
	empty := r.version().SnapshotID
	r.produceJSON(0, "1")
	r.write(o)
	r.catalog.Change(func(t *iceberg.Table) { t.SnapshotID = empty })
	r.foreignCommit()
	r.expireSnapshots()
	r.stops("may have been rolled back")
	o.AcceptDeletions = true
	r.write(o)
	r.produceJSON(0, "2")
	r.write(r.options())
	r.has("_kafka_json", "2")
}

func TestOffsetsOutliveTheirSnapshots(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.options())
	r.foreignCommit()
	r.foreignCommit()
	r.expireSnapshots()
	r.produceJSON(0, "2")
	r.write(r.options())
	r.has("_kafka_json", "1 2")
}

func TestNoFileInvitesAGuess(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.options())
	// Readers that bypass the catalog take a metadata.json or version-hint.text for the truth.
	harmless := regexp.MustCompile(`^t/(data|metadata)/ottla_[-0-9a-f]+(\.parquet|-m0\.avro|-snap\.avro)$`)
	for _, o := range r.bucket.Objects("") {
		if !harmless.MatchString(o.Key) {
			t.Errorf("the writer has stored %s", o.Key)
		}
	}
}

func TestConcurrentSchemaChangesKeepTheirIDs(t *testing.T) {
	r := newRig(t)
	r.produce(0, r.registry.Avro(t, "a=int")(`{"a":1}`))
	r.write(r.intercept("add-schema", func(func()) bool {
		r.produce(1, r.registry.Avro(t, "b=int")(`{"b":2}`))
		r.must(r.writeOnly(r.options(), 1))
		return true
	}))
	r.has("a", "1")
	r.has("b", "2")
	r.has("_kafka_partition", "0 1")
}

func TestFilesCloseOnlyWhenTheUnionGrows(t *testing.T) {
	r := newRig(t)
	old, wider := r.registry.Avro(t, "n=int")(`{"n":1}`), r.registry.Avro(t, "s=string", "n=long")(`{"n":5000000000,"s":"x"}`)
	r.produce(0, old, wider, old, nil, wider, old)
	r.write(r.options())
	if n := len(r.files()); n != 2 {
		t.Errorf("%d files", n)
	}
	r.catalog.Change(func(t *iceberg.Table) {
		t.Schemas[t.SchemaID] = bytes.Replace(t.Schemas[t.SchemaID], []byte(`"s"`), []byte(`"renamed"`), 1)
	})
	r.produce(0, wider)
	r.write(r.options())
	r.has("n", "1 1 1 5000000000 5000000000 5000000000")
	r.has("renamed", "x x x")
}

func TestRegistryOutageIsWaitedFor(t *testing.T) {
	r := newRig(t)
	foreign := r.registry.Add(t, "other-value", format.Avro, `"int"`)
	r.produce(0, []byte("0"), r.registry.Avro(t, "n=int")(`{"n":1}`), foreign("2"))
	r.registry.Outage.Store(http.StatusServiceUnavailable)
	o := r.options()
	o.Notef = func(format string, _ ...any) {
		if strings.Contains(format, "trying again") {
			r.registry.Outage.Store(0)
		}
	}
	r.write(o)
	r.has("n", "1")
	r.has("_kafka_offset", "0 1 2")
	r.has("_kafka_error", "schema 1 belongs to other-value, not to this topic: --subject admits it")

	r.produce(0, foreign("3"))
	o.Rows.Subjects = []string{"other-value"}
	r.write(o)
	r.has("value", "3")
	if d := r.describe(); d.Bad != 1 || d.Rows != 4 {
		t.Errorf("%+v", d)
	}
}

func TestReturningOffsetsStopTheWriter(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1 2")
	r.write(r.options())
	right := r.version().Properties[stateKey]
	for _, lost := range []string{`"offset":3,"epoch":0`, `"offset":3,"epoch":-1`, `"offset":1,"epoch":1`} {
		r.catalog.Change(func(t *iceberg.Table) {
			t.Properties[stateKey] = strings.Replace(right, `"offset":2,"epoch":0`, lost, 1)
		})
		r.stops("unclean election")
	}
	// Another record has the same offset and epoch.
	r.catalog.Change(func(t *iceberg.Table) {
		t.Properties[stateKey] = strings.Replace(right, `"checksum":`, `"checksum":1,"was":`, 1)
	})
	r.stops("After a restore")
	r.catalog.Change(func(t *iceberg.Table) {
		t.Properties[stateKey] = strings.Replace(right, `"cluster_id":"`, `"cluster_id":"x`, 1)
	})
	r.stops("another cluster")
	r.catalog.Change(func(t *iceberg.Table) { t.Properties[stateKey] = right })
	r.recreateTopic()
	r.stops("created again")
}

func TestGapStopsTheWriter(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "0 1")
	r.deleteRecordsBefore(1) // a new table begins at the start
	o := r.options()
	r.write(o)
	r.produceJSON(0, "2 3 4")
	r.deleteRecordsBefore(4)
	r.stops("offsets 2 to 3 of partition 0")
	o.AcceptGap = true
	r.write(o)
	r.has("_kafka_json", "1 4")
	if d := r.describe(); fmt.Sprint(d.Gaps, d.Missing, d.Problems) != "[offsets 2 to 3 of partition 0] 2 []" {
		t.Errorf("%+v", d)
	}
}

func TestTrimBeforeTheFetchIsAGap(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "0 1 2")
	_, err := Write(t.Context(), r.intercept("add-snapshot", func(func()) bool {
		r.deleteRecordsBefore(2)
		return true
	}))
	if err == nil || !strings.Contains(err.Error(), "offsets 0 to 1") {
		t.Fatal(err)
	}
}

func TestAbortedTailAdvancesTheOffsets(t *testing.T) {
	r := newRig(t)
	cl, err := kgo.NewClient(append(r.client.Opts(), kgo.TransactionalID("x"))...)
	r.must(err)
	defer cl.Close()
	r.must(cl.BeginTransaction())
	r.must(cl.ProduceSync(t.Context(), kgo.StringRecord("1")).FirstErr())
	r.write(r.options())
	r.must(cl.EndTransaction(t.Context(), kgo.TryAbort))
	r.await(func() bool { return *r.describe().Partitions[0].Lag == 2 })
	r.write(r.options())
	if d := r.describe(); d.Rows != 0 || *d.Partitions[0].Lag != 0 {
		t.Errorf("%+v", d)
	}
}

func TestOldFilesAreNotCommitted(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	now := time.Now()
	o := r.intercept(withRows, func(func()) bool {
		now = now.Add(maxFileAge + time.Second)
		r.bucket.Remove(r.bucket.Objects("t/data/")[0].Key) // as an orphan
		return false
	})
	o.Now = func() time.Time { return now }
	r.write(o)
	r.has("_kafka_json", "1")
}

func TestScatteredTimestampsMakeAFileADay(t *testing.T) {
	r := newRig(t)
	const days = 5 * maxOpenFiles
	all := []*kgo.Record{{Timestamp: time.UnixMilli(-1)}}
	for i := range 10 * days {
		all = append(all, &kgo.Record{Timestamp: noon.AddDate(0, 0, i%days)})
	}
	r.must(r.client.ProduceSync(t.Context(), all...).FirstErr())
	r.write(r.options())
	counts := map[any]int64{}
	for _, f := range r.files() {
		counts[f["partition"].(map[string]any)["_kafka_timestamp_day"]] = f["record_count"].(int64)
	}
	if d := r.describe(); d.Files != days+1 || d.Rows != int64(len(all)) || counts[nil] != 1 || counts[noon.Add(-12*time.Hour)] != 10 {
		t.Errorf("%d files with %v", d.Files, counts)
	}
}

func TestBoundsHideNoRow(t *testing.T) {
	r := newRig(t)
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":%d}`
	encode := r.registry.Avro(t, "f=double", "small="+fmt.Sprintf(decimal, 5), "large="+fmt.Sprintf(decimal, 30), "s=string", "e=string", "n=int")
	r.produce(0,
		encode(`{"f":"NaN","small":-129,"large":128,"s":"0123456789abcdeé-low","e":"","n":-1}`),
		encode(`{"f":1,"small":1,"large":-1,"s":"é123456789abcde\udbff\udfff-high","e":"z","n":1}`), nil)
	r.write(r.options())
	got := map[int]string{}
	for _, side := range []string{"lower_bounds", "upper_bounds"} {
		for _, b := range r.files()[0][side].([]any) {
			bound := b.(map[string]any)
			got[int(bound["key"].(int32))] += fmt.Sprintf("%s|", bound["value"])
		}
	}
	for name, want := range map[string]string{
		"f": "", "small": "\xff\x7f|\x01|", "large": "\xff|\x00\x80|", "s": "0123456789abcdeé|é123456789abcdf|", "e": "|z|",
		"n": "\xff\xff\xff\xff|\x01\x00\x00\x00|", "_kafka_key": "",
	} {
		if bounds := got[r.fieldID(name)]; bounds != want {
			t.Errorf("%s has the bounds %q, want %q", name, bounds, want)
		}
	}
}

func TestGroupSpreadsThePartitions(t *testing.T) {
	r := newRig(t)
	r.write(r.options())
	var withOne atomic.Int32
	start := func() (stop func() Result) {
		ctx, cancel := context.WithCancel(t.Context())
		o, done := r.options(), make(chan Result)
		o.UntilEnd, o.Interval = false, 20*time.Millisecond
		o.Notef = func(format string, args ...any) {
			if strings.HasPrefix(format, "writing") && len(args[0].([]int32)) == 1 {
				withOne.Add(1)
			}
		}
		go func() {
			result, err := Write(ctx, o)
			if err != nil {
				t.Error(err)
			}
			done <- result
		}()
		stop = sync.OnceValue(func() Result {
			cancel()
			return <-done
		})
		t.Cleanup(func() { stop() })
		return stop
	}
	groupAt := func(offset int64) func() bool {
		return func() bool {
			at, _ := r.admin.FetchOffsets(t.Context(), r.version().state.Group)
			return at["t"][0].At == offset && at["t"][1].At == offset
		}
	}
	first, second := start(), start()
	r.await(func() bool { return withOne.Load() >= 2 })
	r.produceJSON(0, "1")
	r.produceJSON(1, "2")
	r.await(groupAt(1))
	r.foreignCommit()
	r.await(func() bool { return !r.version().foreign() })
	a := first()
	r.produceJSON(0, "3")
	r.produceJSON(1, "4")
	r.await(groupAt(2))
	if b := second(); a.Rows != 1 || b.Rows != 3 {
		t.Errorf("%+v and %+v", a, b)
	}
	r.has("_kafka_json", "1 2 3 4")
}

func TestMaintenanceNotes(t *testing.T) {
	table := &iceberg.Table{SnapshotID: 1}
	for range 1000 {
		summary := map[string]string{iceberg.TotalFiles: "1000", iceberg.TotalBytes: "5000000"}
		table.Snapshots = append(table.Snapshots, &iceberg.Snapshot{ID: 1, TimestampMs: noon.UnixMilli(), Summary: summary})
	}
	table.Snapshots[0].Summary["operation"] = "replace"
	if soon, later := maintenance(table, noon), maintenance(table, noon.AddDate(0, 1, 0)); len(soon) != 0 || len(later) != 2 {
		t.Errorf("%q, and a month later %q", soon, later)
	}
}

func TestWriterContinuesOnlyInACopy(t *testing.T) {
	r := newRig(t)
	o := r.options()
	o.AcceptCopy = true
	r.produceJSON(0, "1 2")
	r.write(o)
	r.recreateTopic()
	for _, want := range []string{"ends before offset 2", "no longer has the record"} {
		r.must(r.client.ProduceSync(t.Context(), kgo.StringRecord("9")).FirstErr())
		if _, err := Write(t.Context(), o); !isFinal(err) || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	r.recreateTopic()
	r.produceJSON(0, "1 2 3")
	r.stops("--accept-copy")
	r.write(o)
	r.write(r.options())
	r.has("_kafka_json", "1 2 3")
}

func TestCopyIsComparedInThePartitionsOfOtherWriters(t *testing.T) {
	r := newRig(t)
	o := r.options()
	o.AcceptCopy = true
	r.produceJSON(0, "1")
	r.produceJSON(1, "2")
	r.write(o)
	r.recreateTopic()
	r.produceJSON(0, "1 3")
	r.produceJSON(1, "9")
	if err := r.writeOnly(o, 0); !isFinal(err) || !strings.Contains(err.Error(), "partition 1 no longer") {
		t.Fatal(err)
	}
	r.has("_kafka_json", "1 2")
}

func TestTableRemembersHowToDecode(t *testing.T) {
	r := newRig(t)
	r.registry.Add(t, "plain", format.JSON, `{"properties":{"n":{"type":"integer"}}}`)
	other := r.registry.Add(t, "other-value", format.Avro, `"int"`)
	o := r.options()
	o.Rows.JSONSchema, o.Rows.Subjects = 1, []string{"other-value"}
	r.write(o)
	r.produce(0, []byte(`{"n":5}`), other("6"))
	r.write(r.options())
	r.has("n", "5")
	r.has("value", "6")
}
