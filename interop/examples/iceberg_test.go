package examples

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ottla/interop/target"
)

// TestIceberg wants each order in the table once, also after a restart of Connect.
func TestIceberg(t *testing.T) {
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	jvm, producer := java(t, "example-iceberg"), goProgram(t, "producer")
	s := newShop(t, t.TempDir())
	start := func(args ...string) *process { return s.start(slices.Concat(jvm, args)...) }
	port := freePort(t)
	s.copyExample("iceberg", strings.NewReplacer("localhost:9092", s.addr, "8181", port, "8083", freePort(t)))
	_, err := s.admin.CreateTopic(t.Context(), 1, 1, nil, "control-iceberg")
	must(t, err)
	catalog := start("Catalog.java")
	s.await(catalog, func() error { return says(&catalog.out, "the catalog is at") })

	var want []string
	for range 2 {
		s.ended(s.start(producer...), 0)
		want = append(want, orders...)
		connect := start("org.apache.kafka.connect.cli.ConnectStandalone", "worker.properties", "sink.properties")
		s.await(connect, func() error { return hasRows("http://127.0.0.1:"+port, len(want)) })
		s.stop(connect)
	}
	sameLines(t, "the table", s.ended(start("ReadTable.java"), 0), want)
}

func freePort(t *testing.T) string {
	port, err := target.FreePort()
	must(t, err)
	return strconv.Itoa(port)
}

// copyExample copies the files of an example into the shop's folder, with other addresses.
func (s *shop) copyExample(name string, addresses *strings.Replacer) {
	entries, err := os.ReadDir(filepath.Join(examples, name))
	must(s.t, err)
	for _, e := range entries {
		if !e.IsDir() {
			text, err := os.ReadFile(filepath.Join(examples, name, e.Name()))
			must(s.t, err)
			must(s.t, os.WriteFile(filepath.Join(s.dir, e.Name()), []byte(addresses.Replace(string(text))), 0o644))
		}
	}
}

// hasRows returns an error until a snapshot of the table has at least that many rows.
func hasRows(catalog string, want int) error {
	resp, err := http.Get(catalog + "/v1/namespaces/shop/tables/orders")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var table struct {
		Metadata struct {
			Snapshots []struct {
				Summary struct {
					Rows int `json:"total-records,string"`
				}
			}
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&table); err != nil {
		return err
	}
	for _, snapshot := range table.Metadata.Snapshots {
		if snapshot.Summary.Rows >= want {
			return nil
		}
	}
	return fmt.Errorf("no snapshot has %d rows: %s, %+v", want, resp.Status, table)
}
