//go:build unix

package year

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// growth is why a figure may grow, and by how much at most in 365 days. The load is given in days,
// so that is also its growth in a real year of this load, summed over the four nodes.
type growth struct {
	reason  string
	perYear float64
}

// mayGrow has the figures that need not level off.
var mayGrow = map[string]growth{
	"budget: activity":        {"the events of groups, topics and ids that are gone stay until the budget of 4 to 32 MiB a node is full", 15e6},
	"disk bytes: _schemas":    {"the registry keeps a record for each subject that was deleted for good", 600e3},
	"disk bytes: inventories": {"each of the two copies on a node grows by 256 KiB before it is written anew", 2.1e6},
}

// noise is by how much a figure may differ between two thirds by chance: a share of it, plus an amount.
var noise = map[string]struct{ share, amount float64 }{
	"heap bytes": {0.02, 0}, "goroutines": {0.01, 0}, "descriptors": {0.03, 0}, "connections": {0.05, 0},
	"series": {0.01, 0}, "budget": {0.05, 1}, "files": {0.03, 0}, "objects": {0.1, 0},
	"disk bytes": {0.15, 4096}, "bucket bytes": {0.2, 4096},
	"idle allocations": {0.05, 0}, "start bytes read": {0.15, 0},
	// Other programs on the machine change these a lot.
	"idle CPU ms": {0.5, 0}, "start CPU ms": {0.5, 10},
}

// judge returns an error for each figure that keeps growing: it has grown by more than twice its noise since
// the first third, and has not stopped in the last. A third has so many days.
func judge(thirds [3]figures, days int, allowed map[string]growth) (errs []error) {
	for _, name := range names(thirds) {
		first, second, last := thirds[0][name], thirds[1][name], thirds[2][name]
		family, _, _ := strings.Cut(name, ":")
		chance := noise[family].share*first + noise[family].amount
		step := allowed[name].perYear * float64(days) / 365
		if last-first > 2*(step+chance) && last-second > step+chance/2 {
			errs = append(errs, fmt.Errorf("%q keeps growing: %.0f, %.0f, %.0f. Remove the cause, or give the reason and the size in mayGrow", name, first, second, last))
		}
	}
	return errs
}

func names(thirds [3]figures) []string {
	all := figures{}
	for _, f := range thirds {
		maps.Copy(all, f)
	}
	return slices.Sorted(maps.Keys(all))
}

func table(thirds [3]figures) string {
	var b strings.Builder
	for _, name := range names(thirds) {
		fmt.Fprintf(&b, "%-36s %10.0f %10.0f %10.0f", name, thirds[0][name], thirds[1][name], thirds[2][name])
		if g, listed := mayGrow[name]; listed {
			fmt.Fprintf(&b, "  may grow by %.0f a year: %s", g.perYear, g.reason)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		values  [3]float64
		perYear float64
		fails   bool
	}{
		"level":                       {values: [3]float64{1000, 1010, 1015}},
		"steady growth":               {values: [3]float64{1000, 1020, 1040}, fails: true},
		"levels off late":             {values: [3]float64{1000, 1500, 1500}},
		"begins late":                 {values: [3]float64{1000, 1000, 1100}, fails: true},
		"appears late":                {values: [3]float64{0, 0, 5}, fails: true},
		"returns to its first value":  {values: [3]float64{1000, 900, 1000}},
		"grows as listed":             {values: [3]float64{1000, 1100, 1200}, perYear: 300},
		"grows faster than is listed": {values: [3]float64{1000, 1200, 1400}, perYear: 300, fails: true},
	} {
		thirds := [3]figures{{"series": c.values[0]}, {"series": c.values[1]}, {"series": c.values[2]}}
		if errs := judge(thirds, 122, map[string]growth{"series": {perYear: c.perYear}}); (len(errs) > 0) != c.fails {
			t.Errorf("%s: got %v, want a failure: %v", name, errs, c.fails)
		}
	}
}
