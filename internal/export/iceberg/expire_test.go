package iceberg_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
)

// lake is a table with some snapshots, whose owner keeps three in each branch.
type lake struct {
	*testing.T
	server *tabletest.Catalog
	load   func() *iceberg.Table
	bucket *objstore.Mem
}

func newLake(t *testing.T, snapshots int) lake {
	l := lake{T: t, bucket: objstore.NewMem()}
	l.server, l.load = newTable(t)
	l.set("history.expire.min-snapshots-to-keep", "3")
	l.append(snapshots)
	return l
}

func (l lake) set(name, value string) {
	l.server.Change(func(t *iceberg.Table) { t.Properties[name] = value })
}

func (l lake) append(n int) { appendFiles(l.T, l.load, l.bucket, n) }

func (l lake) remove(files ...string) {
	must(l.T, l.load().Overwrite(l.Context(), tabletest.Storage(l.bucket), files...))
}

func (l lake) expire(table *iceberg.Table) error {
	_, err := table.Expire(l.Context(), tabletest.Storage(l.bucket), time.Now().AddDate(0, 1, 0))
	return err
}

func (l lake) dataFiles(s *iceberg.Snapshot) (all []string) {
	for _, e := range tabletest.Entries(l, l.bucket, s) {
		if e["status"] != int32(2) {
			all = append(all, e["data_file"].(map[string]any)["file_path"].(string))
		}
	}
	return all
}

// orphans reads all files of all snapshots, and counts the others.
func (l lake) orphans() int {
	used := map[string]bool{}
	for _, s := range l.load().Snapshots {
		used[s.ManifestList] = true
		for _, m := range tabletest.Records(l, l.bucket, s.ManifestList) {
			used[m["manifest_path"].(string)] = true
		}
		for _, location := range l.dataFiles(s) {
			used[location] = tabletest.File(l, l.bucket, location) != nil
		}
	}
	return len(l.bucket.Objects("")) - len(used)
}

func TestExpiryLeavesNoOrphans(t *testing.T) {
	l := newLake(t, 12)
	l.remove(l.dataFiles(l.load().Current())[:5]...)
	for range 4 {
		must(t, l.expire(l.load()))
		l.append(1)
	}
	if snapshots, orphans := len(l.load().Snapshots), l.orphans(); snapshots != 4 || orphans != 0 {
		t.Errorf("%d snapshots and %d orphans", snapshots, orphans)
	}
}

func TestExpiryDeletesExactlyWhatIsUnused(t *testing.T) {
	defer iceberg.DeleteInSmallSteps()()
	for seed := range uint64(8) {
		l, random := newLake(t, 8), rand.New(rand.NewPCG(seed, 0))
		for range 50 {
			table := l.load()
			some := table.Snapshots[random.IntN(len(table.Snapshots))].ID
			switch random.IntN(7) {
			case 0:
				files := l.dataFiles(table.Current())
				l.remove(files[random.IntN(len(files)+1):]...)
			case 1:
				kind := []string{"tag", "branch"}[random.IntN(2)]
				l.server.Change(func(t *iceberg.Table) { t.Refs[fmt.Sprint(random.IntN(2))] = tabletest.Ref(kind, some) })
			case 2:
				l.server.Change(func(t *iceberg.Table) { t.SnapshotID = some })
			case 3:
				must(t, l.expire(table))
				if orphans := l.orphans(); orphans != 0 {
					t.Fatalf("%d orphans with seed %d", orphans, seed)
				}
			default:
				l.append(2)
			}
		}
	}
}

func TestExpiryDeletesStatistics(t *testing.T) {
	l := newLake(t, 5)
	l.server.Change(func(t *iceberg.Table) {
		describe := func(place int, name string) iceberg.Statistics {
			l.bucket.Set("t/metadata/"+name, []byte("numbers"))
			return iceberg.Statistics{Snapshot: t.Snapshots[place].ID, Location: "s3://lake/t/metadata/" + name}
		}
		t.Statistics = []iceberg.Statistics{describe(0, "old"), describe(1, "shared"), describe(4, "shared")}
		t.PartitionStatistics = []iceberg.Statistics{describe(0, "old-partitions"), describe(4, "new-partitions")}
	})
	must(t, l.expire(l.load()))
	table := l.load()
	for _, file := range append(table.Statistics, table.PartitionStatistics...) {
		tabletest.File(t, l.bucket, file.Location)
	}
	if len(table.Statistics) != 1 || len(table.PartitionStatistics) != 1 || l.orphans() != 2 {
		t.Errorf("%d files for %v and %v", l.orphans(), table.Statistics, table.PartitionStatistics)
	}
}

// The file is removed twice, and only the abandoned removal expires.
func TestExpirySparesTheFilesOfAParent(t *testing.T) {
	l := newLake(t, 1)
	parent := l.load().Current()
	for range 2 {
		l.server.Change(func(t *iceberg.Table) { t.SnapshotID = parent.ID })
		l.remove(l.dataFiles(parent)...)
	}
	must(t, l.expire(l.load()))
	if snapshots, orphans := len(l.load().Snapshots), l.orphans(); snapshots != 2 || orphans != 0 {
		t.Errorf("%d snapshots and %d orphans", snapshots, orphans)
	}
}

func TestExpiryInDoubtDeletesNothing(t *testing.T) {
	tag := func(place int) func(*iceberg.Table) {
		return func(t *iceberg.Table) { t.Refs["t"] = tabletest.Ref("tag", t.Snapshots[place].ID) }
	}
	// The table changes before or after it is loaded.
	for name, c := range map[string]struct{ before, after func(*iceberg.Table) }{
		"no gc":           {before: func(t *iceberg.Table) { t.Properties["gc.enabled"] = "False" }},
		"no gc meanwhile": {after: func(t *iceberg.Table) { t.Properties["gc.enabled"] = "false" }},
		"Nessie":          {before: func(t *iceberg.Table) { t.Properties["nessie.commit.id"] = "1" }},
		"a rollback":      {after: func(t *iceberg.Table) { t.SnapshotID = t.Snapshots[3].ID }},
		"a moved tag":     {before: tag(4), after: tag(3)},
		"a new tag":       {after: tag(0)},
		"another folder":  {before: func(t *iceberg.Table) { t.Location += "2" }},
		"a lost list":     {before: func(t *iceberg.Table) { t.Snapshots[2].ManifestList += "2" }},
	} {
		l := newLake(t, 5)
		if c.before != nil {
			l.server.Change(c.before)
		}
		table := l.load()
		if c.after != nil {
			l.server.Change(c.after)
		}
		if err := l.expire(table); len(l.bucket.Objects("")) != 15 {
			t.Errorf("%s: files were deleted (%v)", name, err)
		}
	}
}

func TestIgnoredExpiryDeletesNothing(t *testing.T) {
	l := newLake(t, 12)
	c := connect(t, func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodGet {
			l.server.ServeHTTP(w, req)
		}
	})
	table, err := c.Load(t.Context(), strings.Fields("kafka t"), iceberg.AllSnapshots)
	must(t, err)
	must(t, l.expire(table))
	l.orphans()
}

func TestManifestsProveDescent(t *testing.T) {
	l := newLake(t, 2)
	first, second := l.load().Snapshots[0], l.load().Current()
	for _, want := range []bool{true, false} {
		l.remove(l.dataFiles(first)...)
		l.append(1)
		if got, err := tabletest.Storage(l.bucket).BuildsOn(t.Context(), l.load().Current(), second.ID, second.Sequence); got != want || err != nil {
			t.Errorf("got %v, %v", got, err)
		}
		l.server.Change(func(t *iceberg.Table) { t.SnapshotID = first.ID })
	}
}
