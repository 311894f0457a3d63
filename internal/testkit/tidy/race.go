package tidy

import (
	"path"
	"slices"
	"strings"
)

// raceList is the file that names the tests which `make race` runs of a package.
const raceList = "testdata/race.list"

// RaceList finds the lines of a package's list that name none of its tests. go test would pass over them in silence.
func RaceList(sources []Source, dir, list string) []Finding {
	var found []Finding
	for name := range strings.SplitSeq(list, "\n") {
		declares := func(s Source) bool {
			return s.Test && s.Package == dir && strings.Contains(s.Text, "\nfunc "+name+"(")
		}
		if name != "" && name[0] != '#' && !slices.ContainsFunc(sources, declares) {
			found = append(found, Finding{path.Join(dir, raceList), "the package has no test " + name + ": list the test that has replaced it"})
		}
	}
	return found
}
