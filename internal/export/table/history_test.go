package table

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
)

// hiddenCommit is another engine's change of the rows, in a catalog that shows one snapshot without its parent.
func (r *rig) hiddenCommit() {
	r.foreignCommit()
	r.expireSnapshots()
	r.catalog.Change(func(t *iceberg.Table) {
		t.Current().Parent = 0
		t.Current().Summary[iceberg.TotalRecords] += "7"
	})
}

func TestOneSnapshotTellsACommitFromARollback(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.options())
	first := r.version().Current()
	r.produceJSON(0, "2")
	for range 3 { // the last writer's commit has no rows
		r.hiddenCommit()
		r.write(r.options())
	}
	r.has("_kafka_json", "1 2")
	r.catalog.Change(func(t *iceberg.Table) { t.Snapshots, t.SnapshotID = []*iceberg.Snapshot{first}, first.ID })
	r.stops("was rolled back")
	r.hiddenCommit()
	r.stops("may have been rolled back")
	r.catalog.Change(func(t *iceberg.Table) { t.Properties["nessie.commit.id"] = "1" })
	r.write(r.options())
}

func TestRollbackToASummaryOfRelease050(t *testing.T) {
	r := newRig(t)
	o := r.options()
	r.produceJSON(0, "1")
	r.write(o)
	old := r.version()
	r.produceJSON(0, "2")
	r.write(o)
	// That release must neither skip our summaries, nor find offsets in them.
	if _, err := parseState(r.version().Current().Summary[stateKey]); err == nil {
		t.Error("release 0.5.0 would repeat rows after a rollback")
	}
	r.catalog.Change(func(t *iceberg.Table) {
		t.SnapshotID = old.SnapshotID
		t.Current().Summary[stateKey] = old.Properties[stateKey]
	})
	o.AcceptRollback = true
	r.write(o)
	r.has("_kafka_json", "1 2")
}

func TestTableRemembersWhetherToExpire(t *testing.T) {
	r := newRig(t)
	r.createTable("n:int")
	now := time.Now()
	for i, step := range []struct {
		flag      *bool
		snapshots int
	}{{nil, 3}, {nil, 4}, {new(true), 3}, {nil, 2}, {new(false), 4}, {nil, 5}} {
		now = now.AddDate(0, 1, 0)
		o := r.options()
		o.ExpireSnapshots, o.Now = step.flag, func() time.Time { return now }
		r.produceJSON(0, "1")
		r.write(o)
		if r.describe().Snapshots != step.snapshots {
			t.Fatalf("%d snapshots after step %d", r.describe().Snapshots, i)
		}
	}
	r.has("_kafka_offset", "0 1 2 3 4 5")
	r.catalog.Change(func(t *iceberg.Table) { t.Properties["padding"] = strings.Repeat("x", largeMetadataBytes) })
	if notes := r.describe().Notes; !strings.Contains(notes[0], "--expire-snapshots") {
		t.Error(notes)
	}
}

func TestCommitToAnotherBranchIsAConflict(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.intercept(withRows, func(func()) bool {
		r.catalog.Change(func(t *iceberg.Table) { t.LastSequence++ })
		return true
	}))
	r.has("_kafka_json", "1")
}

// rewrite is another engine's commit, after which the table has some files, newly added and without bounds.
func (r *rig) rewrite(files ...map[string]any) {
	var added []iceberg.DataFile
	for _, f := range files {
		partition := iceberg.Partition{"_kafka_timestamp_day": nil}
		added = append(added, iceberg.NewDataFile(f["file_path"].(string), partition, f["record_count"].(int64), f["file_size_in_bytes"].(int64), nil))
	}
	empty := r.version()
	empty.SnapshotID = -1
	snapshot, err := empty.Append(r.Context(), r.options().Storage, added, time.Now())
	r.must(err)
	snapshot.Parent, snapshot.ManifestList = r.version().SnapshotID, snapshot.ManifestList+"-foreign"
	r.must(snapshot.WriteList(r.Context()))
	r.must(snapshot.Commit(r.Context()))
}

// writeTwice returns the first snapshot and both files. The second file has the lower offset.
func (r *rig) writeTwice() (first int64, files []map[string]any) {
	r.produceJSON(0, "1 2 3")
	r.write(r.options())
	first = r.version().SnapshotID
	r.produceJSON(1, "4")
	r.write(r.options())
	return first, r.files()
}

func (r *rig) rollBack(snapshot int64) {
	r.catalog.Change(func(t *iceberg.Table) { t.SnapshotID = snapshot })
}

func (r *rig) compactAndExpire() {
	r.rewrite(r.files()...)
	r.foreignCommit()
	r.expireSnapshots()
}

func TestMaintenanceNeedsNoWriter(t *testing.T) {
	r := newRig(t)
	_, files := r.writeTwice()
	r.compactAndExpire()
	r.write(r.options())
	r.rewrite(files[1]) // deletes the older rows
	r.write(r.options())
	r.compactAndExpire()
	r.produceJSON(0, "5")
	r.write(r.options())
	r.replaceInState("last_row", "unknown") // as in release 0.5.0
	r.compactAndExpire()
	r.write(r.options())
	r.has("_kafka_json", "4 5")
}

func TestErasureStopsNoWriter(t *testing.T) {
	for erased, want := range []string{"2 3", "1 3", "1 2"} { // the last commit has the rows 2 and 3
		t.Run(want, func(t *testing.T) {
			r := newRig(t)
			r.produceJSON(0, "1")
			r.write(r.options())
			for _, day := range []int{2, 3} { // each gets a file
				record := &kgo.Record{Value: fmt.Append(nil, day), Timestamp: noon.AddDate(0, 0, day)}
				r.must(r.client.ProduceSync(t.Context(), record).FirstErr())
			}
			r.write(r.options())
			files := r.files()
			day := func(f map[string]any) string { return fmt.Sprint(f["partition"]) }
			slices.SortFunc(files, func(a, b map[string]any) int { return strings.Compare(day(a), day(b)) })
			r.rewrite(slices.Delete(files, erased, erased+1)...)
			r.compactAndExpire()
			r.write(r.options())
			r.has("_kafka_json", want)
		})
	}
}

// logMetadata adds the table as it is now to the metadata log.
func (r *rig) logMetadata() {
	r.catalog.Change(func(t *iceberg.Table) {
		text, err := json.Marshal(t)
		r.must(err)
		name := fmt.Sprintf("t/metadata/%d.json", len(t.MetadataLog))
		r.bucket.Set(name, text)
		t.MetadataLog = append(t.MetadataLog, iceberg.MetadataFile{Location: "s3://lake/" + name})
	})
}

func TestMetadataLogTellsAnErasureFromARollback(t *testing.T) {
	for _, rolledBack := range []bool{false, true} {
		t.Run(fmt.Sprint(rolledBack), func(t *testing.T) {
			r := newRig(t)
			first, files := r.writeTwice()
			if rolledBack {
				r.rollBack(first)
			}
			for range 2 {
				r.rewrite(files[0]) // without any row of the last commit
				r.foreignCommit()
				r.logMetadata()
				r.expireSnapshots()
			}
			if rolledBack {
				r.stops("may have been rolled back")
				return
			}
			r.write(r.options())
			r.has("_kafka_json", "1 2 3")
		})
	}
}

func TestClearedParentIsNoRollback(t *testing.T) {
	r := newRig(t)
	_, files := r.writeTwice()
	tagged := r.version().Current()
	r.compactAndExpire()
	r.catalog.Change(func(t *iceberg.Table) { t.Current().Parent, t.Snapshots = 0, append(t.Snapshots, tagged) })
	if problems := r.describe().Problems; len(problems) > 0 {
		t.Fatal(problems)
	}
	r.rewrite(files[0])
	r.stops("was rolled back")
}

func TestEqualRowCountHidesNoRollback(t *testing.T) {
	for _, after := range []string{"a commit", "a commit of 0.5.0", "a deletion"} {
		t.Run(after, func(t *testing.T) {
			r := newRig(t)
			first, files := r.writeTwice()
			switch after {
			case "a commit of 0.5.0":
				r.replaceInState("last_row", "unknown")
			case "a deletion":
				r.rewrite(files[1])
				r.write(r.options())
			}
			rows := r.version().Current().Summary[iceberg.TotalRecords]
			r.rollBack(first)
			r.compactAndExpire()
			r.catalog.Change(func(t *iceberg.Table) { t.Current().Summary[iceberg.TotalRecords] = rows })
			r.stops("may have been rolled back")
		})
	}
}

func TestDescribeNeedsNoBucketAfterACompaction(t *testing.T) {
	r := newRig(t)
	r.writeTwice()
	r.compactAndExpire()
	dest := r.options().Destination
	dest.Storage = &iceberg.Storage{Open: func(string, iceberg.Credentials) (objstore.Store, error) { return nil, objstore.ErrNotFound }}
	if d, err := Describe(t.Context(), dest, time.Now()); err != nil || len(d.Problems) > 0 || !strings.Contains(strings.Join(d.Notes, ""), "only the number") {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestRowsThatWerePutBackAreNotRepeated(t *testing.T) {
	r := newRig(t)
	first, files := r.writeTwice()
	r.rollBack(first)
	r.rewrite(files...)
	o := r.options()
	o.AcceptRollback = true
	if _, err := Write(t.Context(), o); !isFinal(err) || !strings.Contains(err.Error(), "would be repeated") {
		t.Fatal(err)
	}
	r.rewrite(files[0])
	r.write(o)
	r.has("_kafka_json", "1 2 3 4")
}

func TestExpiryKeepsTheOffsetsOfATag(t *testing.T) {
	r := newRig(t)
	_, files := r.writeTwice()
	r.rewrite(files...)
	r.rewrite(files...)
	tagged, o := r.version().SnapshotID, r.options()
	r.catalog.Change(func(t *iceberg.Table) { t.Refs["nightly"] = tabletest.Ref("tag", tagged) })
	r.produceJSON(0, "5")
	r.write(o)
	o.AcceptRollback, o.Now = true, func() time.Time { return time.Now().AddDate(0, 1, 0) }
	r.write(o)
	if len(r.version().Snapshots) != 4 {
		t.Errorf("%d snapshots", len(r.version().Snapshots))
	}
	r.rollBack(tagged)
	r.write(o)
	r.has("_kafka_json", "1 2 3 4 5")
}

func TestCopiedPropertiesAreRefused(t *testing.T) {
	r := newRig(t)
	r.writeTwice()
	r.createTable("n:int")
	r.catalog.Change(func(t *iceberg.Table) { t.Snapshots, t.Refs, t.SnapshotID = nil, nil, -1 })
	o := r.options()
	o.AcceptRollback = true
	for _, name := range []string{stateKey, "ottla.columns"} {
		if _, err := Write(t.Context(), o); !isFinal(err) || !strings.Contains(err.Error(), "another table") {
			t.Fatalf("with %s: %v", name, err)
		}
		r.catalog.Change(func(t *iceberg.Table) { delete(t.Properties, name) })
	}
	r.write(r.options())
	r.has("_kafka_json", "1 2 3 4")
}

func TestOutdatedStateIsNoRollback(t *testing.T) {
	r := newRig(t)
	o := r.options()
	r.write(o)
	old := r.version().Properties[stateKey]
	r.writeTwice()
	r.catalog.Change(func(t *iceberg.Table) { t.Properties[stateKey] = old })
	r.stops("missing or outdated")
	o.AcceptRollback = true
	r.write(o)
	r.has("_kafka_json", "1 2 3 4")
}

func TestWriterFillsAReplacedTable(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1 2")
	r.write(r.intercept(withRows, func(func()) bool {
		r.createTable("n:int")
		r.catalog.Change(func(t *iceberg.Table) {
			t.Snapshots, t.Refs, t.SnapshotID, t.SchemaID = nil, nil, -1, 0
			clear(t.Properties)
		})
		return true
	}))
	r.has("_kafka_json", "1 2")
	if group := r.describe().Group; !strings.HasSuffix(group, "-owners") {
		t.Error(group)
	}
}

func TestConnectTypesOutliveACommitOfRelease050(t *testing.T) {
	r := newRig(t)
	o := r.options()
	o.Rows.Connect = true
	r.write(o)
	r.replaceInState("connect", "unknown") // that release drops what it does not know
	r.produceJSON(0, `{"schema":{"type":"int8"},"payload":2}`)
	r.write(r.options())
	r.has("value", "2")
}

func TestRefusedNamespaceAsksForNoLocation(t *testing.T) {
	r := newRig(t)
	_, err := Write(t.Context(), r.through(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		r.catalog.ServeHTTP(w, req)
	}))
	if !isFinal(err) || strings.Contains(err.Error(), "--location") {
		t.Error(err)
	}
}
