package words

import (
	"slices"
	"testing"
)

func TestList(t *testing.T) {
	for n, want := range []string{"", "a", "a, b", "a, b and 1 more", "a, b and 2 more"} {
		if got := List([]string{"a", "b", "c", "d"}[:n], 2); got != want {
			t.Errorf("%d names: %q, want %q", n, got, want)
		}
	}
}

func TestLines(t *testing.T) {
	all := []string{"a", "b", "c"}
	if got := Lines(all, 2, "%d more"); !slices.Equal(got, all) {
		t.Errorf("lines that fit became %q", got)
	}
	if got := Lines(all, 1, "%d more"); !slices.Equal(got, []string{"a", "2 more"}) || all[1] != "b" {
		t.Errorf("got %q, and the argument is now %q", got, all)
	}
}
