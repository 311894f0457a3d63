package table

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/iceberg"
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
		if r.write(o); r.describe().Snapshots != step.snapshots {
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
