package mirror

import (
	"fmt"
	"testing"

	"ottla/internal/mirror/link"
)

func TestOnlyChangedGroupsAreForwarded(t *testing.T) {
	const groups = 3 * repeatedPerRound
	var f forwarded
	round := func(version, offsetOfLast int64, result committed) map[string][]move {
		moves := map[string][]move{"last": {{topic: "t", to: &link.Position{Offset: offsetOfLast}}}}
		for i := range groups {
			moves[fmt.Sprint("g", i)] = []move{{topic: "t", to: &link.Position{Offset: 1}}}
		}
		f.due(version, moves)
		f.note(moves, result)
		return moves
	}
	if due := round(1, 1, committed{}); len(due) != groups+1 {
		t.Fatalf("the first round forwards %d groups", len(due))
	}
	repeated := map[string]bool{}
	for offset := range int64(3) {
		due := round(1, 2+offset, committed{})
		if len(due) != repeatedPerRound+1 || due["last"] == nil {
			t.Fatalf("%d groups are due, and the one that has changed: %t", len(due), due["last"] != nil)
		}
		for name := range due {
			repeated[name] = true
		}
	}
	if len(repeated) != groups+1 {
		t.Errorf("only %d groups have had their turn", len(repeated))
	}
	for i, failure := range []committed{{problems: map[string]string{"last": "x"}}, {own: map[string]string{"last": "x"}}} {
		round(1, 9+int64(i), failure)
		if round(1, 9+int64(i), committed{})["last"] == nil {
			t.Errorf("%+v is not repeated at once", failure)
		}
	}
	if due := round(2, 10, committed{}); len(due) != groups+1 {
		t.Errorf("a new version forwards %d groups", len(due))
	}
}
