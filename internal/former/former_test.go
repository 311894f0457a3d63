package former

import (
	"math"
	"slices"
	"testing"
)

func TestCopyOfACopy(t *testing.T) {
	first := OfCopy(Topic{Name: "a", ID: "A", Ends: []int64{10, 20}, Partial: true, Promoted: true}, nil)
	second := OfCopy(Topic{Name: "b", ID: "B", Ends: []int64{5, 30, 7}}, slices.Concat(Parse(first.String()), first))
	if got, want := second.String(), "b:B:5/30/7,a:A:5/20:partial:mirror"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	a, b, c := Identity{"a", "A", nil}, Identity{"b", "B", first}, Identity{"c", "C", second}
	sibling := Identity{"d", "D", Parse("a:A:8/8")}
	for i, c := range [][2]int64{
		{c.EndOf("C", 9), math.MaxInt64}, {c.EndOf("B", 1), 30}, {c.EndOf("A", 1), 20}, {c.EndOf("A", 2), 0}, {c.EndOf("D", 0), 0},
		{c.EndOfName("c", 0), math.MaxInt64}, {c.EndOfName("a", 0), 5}, {c.EndOfName("d", 0), 0},
		{a.Shares(b, 0), 10}, {b.Shares(a, 0), 10}, {b.Shares(c, 1), 30}, {c.Shares(sibling, 0), 5}, {sibling.Shares(c, 1), 8},
		{Identity{"e", "E", Parse("x::5")}.Shares(Identity{"f", "F", Parse("y::5")}, 0), 0},
	} {
		if c[0] != c[1] {
			t.Errorf("case %d: got %d, want %d", i, c[0], c[1])
		}
	}
}

func TestParseLeavesOutWhatItCannotRead(t *testing.T) {
	if got := Parse(",a,a:A,a:A:,a:A:-1,a:A:1/x,b:B:2:more").String(); got != "b:B:2" {
		t.Errorf("got %q", got)
	}
}

func TestTextFitsAConfig(t *testing.T) {
	text := Topics{{Name: "a", ID: "A", Ends: slices.Repeat([]int64{123_456_789}, 10_000)}, {Name: "b", ID: "B", Ends: []int64{1}}}.String()
	got := Parse(text)
	if len(text) > math.MaxInt16 || len(got) != 1 || got[0].End(3000) != 123_456_789 || got[0].End(9999) != 0 {
		t.Errorf("%d bytes with %d topics", len(text), len(got))
	}
}
