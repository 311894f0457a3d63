package tidy

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRaceLists(t *testing.T) {
	sources, lists := load(t), map[string]string{}
	for _, s := range sources {
		if list, err := os.ReadFile(filepath.Join(root, s.Package, raceList)); err == nil {
			lists[s.Package] = string(list)
		}
	}
	if len(lists) == 0 {
		t.Fatal("no list found")
	}
	for dir, list := range lists {
		for _, f := range RaceList(sources, dir, list) {
			t.Errorf("%s: %s", f.Where, f.What)
		}
	}
}

func TestRaceListFindsRenamedAndMovedTests(t *testing.T) {
	sources := []Source{
		{Package: "a", Test: true, Text: "\nfunc TestKept(\nfunc TestRenamedSince("},
		{Package: "a/b", Test: true, Text: "\nfunc TestMoved("},
	}
	if found := RaceList(sources, "a", "# a comment\n\nTestKept\nTestRenamed\nTestMoved\n"); len(found) != 2 {
		t.Errorf("found %v, want the last two", found)
	}
}
