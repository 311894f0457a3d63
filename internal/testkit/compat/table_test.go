package compat

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
)

// TestGoldenTable lets a writer continue a stored table. The writer recognizes partition 0 by the
// checksum of its last record, and the emptied partition 1 by its checkpoint.
func TestGoldenTable(t *testing.T) {
	t.Parallel()
	eachFolder(t, "tables", writeTable, func(s *shell, m manifest) {
		l := newLake(s)
		l.load(s.dir)
		startGolden(s, m, "")
		s.await("table describe kafka.events"+l.flags, `"rows": 3,`)
		s.must("4 | produce events -p 0")
		s.must("5 | produce events -p 1")
		if out := s.must(writeEvents + l.flags); !strings.Contains(out, `"rows": 2,`) {
			s.t.Errorf("want only the two new rows: %s", out)
		}
		if rows := l.rowsInManifests(); rows != 5 {
			s.t.Errorf("the manifests list %d rows, want 5", rows)
		}
	})
}

const writeEvents = "table write events --table kafka.events --until-end"

func writeTable(s *shell, _ *manifest) {
	l := newLake(s)
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain))
	s.connectTo(ready(), "")
	s.must("topic create events -p 2")
	s.must("1 | produce events -p 1")
	s.must(writeEvents + l.flags)
	s.must("topic trim events --before end --execute")
	s.must("2,3 | produce events -p 0")
	s.must(writeEvents + l.flags)
	endNodes(s, syscall.SIGTERM, node)
	l.save(filepath.Join(s.dir, "data"))
}

// lake is a catalog and an S3 bucket. A table in a folder could not be copied, because its manifests have absolute paths.
type lake struct {
	t       *testing.T
	catalog *tabletest.Catalog
	bucket  *objstore.Mem
	// flags lead a command to both.
	flags string
}

func newLake(s *shell) *lake {
	l := &lake{t: s.t, catalog: tabletest.NewCatalog("s3://lake/events"), bucket: objstore.NewMem()}
	catalog, s3 := httptest.NewServer(l.catalog), httptest.NewServer(http.HandlerFunc(l.serveObject))
	s.t.Cleanup(catalog.Close)
	s.t.Cleanup(s3.Close)
	l.flags = " --format json --catalog " + catalog.URL + setFlags(`ottla.bucket.credentials=static ottla.bucket.addressing=path
		ottla.bucket.access.key=test ottla.bucket.secret.key=`+password+" ottla.bucket.endpoint="+s3.URL)
	return l
}

func (l *lake) serveObject(w http.ResponseWriter, req *http.Request) {
	key := strings.TrimPrefix(req.URL.Path, "/lake/")
	if req.Method == http.MethodPut {
		if data, err := io.ReadAll(req.Body); err != nil || l.put(key, data) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	} else if data, found := l.bucket.Bytes(key); found {
		http.ServeContent(w, req, key, time.Now(), bytes.NewReader(data))
	} else {
		http.NotFound(w, req)
	}
}

func (l *lake) put(key string, data []byte) error {
	return l.bucket.Put(l.t.Context(), key, bytes.NewReader(data), int64(len(data)))
}

// storedLake is the file lake.json.
type storedLake struct {
	Table   iceberg.Table
	Objects map[string][]byte
}

func (l *lake) save(dir string) {
	stored := storedLake{Objects: map[string][]byte{}}
	l.catalog.Change(func(table *iceberg.Table) { stored.Table = *table })
	for object, err := range l.bucket.List(l.t.Context(), "") {
		check(l.t, err)
		stored.Objects[object.Key], _ = l.bucket.Bytes(object.Key)
	}
	text, err := json.Marshal(stored)
	check(l.t, err)
	check(l.t, writeFile(filepath.Join(dir, "lake.json"), text))
}

func (l *lake) load(dir string) {
	var stored storedLake
	text, err := os.ReadFile(filepath.Join(dir, "lake.json"))
	check(l.t, err)
	check(l.t, json.Unmarshal(text, &stored))
	l.catalog.Change(func(table *iceberg.Table) { *table = stored.Table })
	for key, data := range stored.Objects {
		check(l.t, l.put(key, data))
	}
}

func (l *lake) rowsInManifests() (rows int64) {
	l.catalog.Change(func(table *iceberg.Table) {
		for _, entry := range tabletest.Entries(l.t, l.bucket, table.Current()) {
			file := entry["data_file"].(map[string]any)
			rows += file["record_count"].(int64)
			if partition := file["partition"].(map[string]any); partition[table.Specs[0].Fields[0].Name] == nil {
				l.t.Errorf("iceberg-rust would read the partition %v as null", partition)
			}
		}
	})
	return rows
}
