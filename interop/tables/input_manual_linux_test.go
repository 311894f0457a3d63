package tables

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/interop/target"
)

const makeDataFiles = `
import duckdb, json
duckdb.sql("copy (from 'trips.csv') to 'trips.parquet'; copy (from 'trips.csv') to 'trips.csv.gz'")
rows = duckdb.sql("from 'trips.csv'")
json.dump([dict(zip(rows.columns, row)) for row in rows.fetchall()], open("trips.json", "w"), indent=2)`

// TestManualOfDataFiles runs the recipe of docs/input.md on each kind of file that it names.
func TestManualOfDataFiles(t *testing.T) {
	s := newSite(t)
	_, section, _ := strings.Cut(s.read("../../docs/input.md"), "\n## CSV, Parquet and JSON files")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := map[string]string{}
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks[block[1]] += block[2]
	}
	python := target.Installed(s, "tables", "bin", "python")
	programs := "PATH=" + filepath.Dir(python) + ":$PATH\nottla() { '" + s.ottlaArgs("")[0] + "' \"$@\"; }\n"
	s.save("rows.py", blocks["python"])
	s.save("trips.csv", "id,city,distance\n1,\"Köln, \"\"Dom\"\"\nSüd\",7.5\n2,,NaN\n")
	s.run(makeDataFiles, python, "-")

	const want = `1={"id":1,"city":"Köln, \"Dom\"\nSüd","distance":7.5}` + "\n" + `2={"id":2,"city":null,"distance":NaN}`
	for _, file := range []string{"trips.csv", "trips.parquet", "trips.csv.gz", "trips.json"} {
		s.run(programs+strings.NewReplacer("trips.csv", file, "trips", file).Replace(blocks["sh"]), "sh", "-e")
		if got := s.ottla("consume -e -K = " + file); got != want {
			t.Errorf("%s became\n%s\nand not\n%s", file, got, want)
		}
	}
	for _, file := range []string{"trips.parquet", "trips.json"} {
		if said := s.run(programs+"! ottla produce refused <"+file+" 2>&1", "sh", "-e"); !strings.Contains(said, "CSV, Parquet and JSON files") {
			t.Errorf("produce does not name the recipe for %s: %s", file, said)
		}
	}
}
