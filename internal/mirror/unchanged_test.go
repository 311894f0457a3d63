package mirror

import "testing"

func TestRoundsAreSkippedOnlyWhileNothingChanges(t *testing.T) {
	var u unchanged
	skipped := func(rounds int, there, here int64) (n int) {
		for range rounds {
			if u.skips(there, here) {
				n++
			}
		}
		return n
	}
	for _, step := range []struct {
		what        string
		there, here int64
		rounds      int
		want        int
	}{
		{"a source that tells no offset", 0, 5, 100, 0},
		{"the first rounds", 7, 5, settlingRounds, 0},
		{"later rounds", 7, 5, 2 * quietRounds, 2*quietRounds - 2},
		{"a change in the source", 8, 5, settlingRounds + 1, 1},
		{"a change here", 8, 6, settlingRounds + 1, 1},
	} {
		if got := skipped(step.rounds, step.there, step.here); got != step.want {
			t.Errorf("%s: %d of %d rounds are skipped, want %d", step.what, got, step.rounds, step.want)
		}
	}
}
