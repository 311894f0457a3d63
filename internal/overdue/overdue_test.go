package overdue

import (
	"strings"
	"testing"
	"time"
)

func TestWhatIsLate(t *testing.T) {
	// Each pair is At and Goal of one observation, half an hour after the last. A goal of 0 means that nothing is due.
	for name, c := range map[string]struct {
		seen [][2]int64
		late bool
	}{
		"stuck":                  {[][2]int64{{0, 10}, {0, 10}, {0, 10}}, true},
		"stuck for a short time": {[][2]int64{{0, 10}, {0, 10}}, false},
		"too slow":               {[][2]int64{{0, 10}, {3, 20}, {6, 30}}, true},
		"always some work left":  {[][2]int64{{0, 10}, {10, 20}, {20, 30}, {30, 40}}, false},
		"done in between":        {[][2]int64{{0, 10}, {0, 0}, {0, 10}, {0, 10}}, false},
		"done at last":           {[][2]int64{{0, 10}, {0, 10}, {0, 10}, {10, 20}}, false},
	} {
		var m Monitor
		for i, seen := range c.seen {
			var tasks []Task
			if seen[1] > 0 {
				tasks = []Task{{Key: Key{Retention, "t", 0}, At: seen[0], Goal: seen[1]}}
			}
			m.Observe(tasks, time.Duration(i)*time.Hour/2, time.Hour)
		}
		if got := len(m.Warnings(1)) > 0; got != c.late {
			t.Errorf("%s: late is %t", name, got)
		}
	}
}

func TestOneFindingNamesPartitionsAndReasons(t *testing.T) {
	var m Monitor
	first := Task{Key{Compaction, "state", 7}, 5, 90, "a transaction is open"}
	m.Observe([]Task{first}, 0, time.Hour)
	m.Observe([]Task{{Key{Trim, "a", 0}, 1, 2, ""}, first}, time.Hour, time.Hour)
	m.Observe([]Task{{Key{Trim, "a", 0}, 1, 2, ""}, first}, 2*time.Hour, time.Hour)
	found := m.Warnings(1)
	want := "(compaction, trim), so its partitions grow (a, state): the compaction of state-7 has been due for 2h0m0s, and is at offset 5 instead of 90, " +
		"because a transaction is open; the trim of a-0 has been due for 1h0m0s"
	if len(found) != 1 || !strings.Contains(found[0].String(), want) {
		t.Errorf("the findings are %v", found)
	}
}
