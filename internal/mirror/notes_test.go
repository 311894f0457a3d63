package mirror

import "testing"

func TestFirstNeededOffset(t *testing.T) {
	for name, row := range map[string]struct {
		note
		end, want int64
	}{
		"a log with records":              {note{Starts: []int64{0, 0}}, 7, 7},
		"an empty source":                 {note{Starts: []int64{5, 0}}, 0, 0},
		"a source that began later":       {note{Starts: []int64{0, 40}}, 0, 40},
		"an added partition":              {note{Starts: []int64{40}}, 0, 0},
		"a start that was not told":       {note{Starts: []int64{0, -1}}, 0, -1},
		"the same, after it was current":  {note{Starts: []int64{0, -1}, CurrentMs: 1}, 0, 0},
		"an earlier release's new topic":  {note{}, 0, -1},
		"an earlier release's idle topic": {note{CurrentMs: 1}, 0, 0},
	} {
		if got := row.firstNeeded(1, row.end); got != row.want {
			t.Errorf("%s: got %d, want %d", name, got, row.want)
		}
	}
}
