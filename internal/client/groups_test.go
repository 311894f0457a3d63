package client

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client/display"
)

func TestRanges(t *testing.T) {
	for want, in := range map[string][]int32{
		"": nil, "3": {3}, "0-2": {0, 1, 2}, "0-1,3,5-7": {0, 1, 3, 5, 6, 7}, "1,3": {1, 3},
	} {
		if got := ranges(in); got != want {
			t.Errorf("%v: %q, want %q", in, got, want)
		}
	}
	if got := FormatPartitions([]TopicPartitions{{"a", []int32{0, 1}}, {"b", []int32{4}}}); got != "a:0-1 b:4" {
		t.Error(got)
	}
}

func TestParseTopics(t *testing.T) {
	got, err := ParseTopics([]string{"a", "b:0,3", "b:5"})
	if err != nil || fmt.Sprint(got) != "map[a:[] b:[0 3 5]]" || got["a"] != nil {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range [][]string{{""}, {":1"}, {"a:"}, {"a:-1"}, {"a:x"}, {"a", "a"}, {"a:1", "a"}, {"a", "a:1"}} {
		if got, err := ParseTopics(bad); err == nil {
			t.Errorf("%q became %v", bad, got)
		}
	}
}

// TestResetChange: where a partition of the offsets 10 to 20 goes, with 15 or
// nothing committed.
func TestResetChange(t *testing.T) {
	p := Partition{Topic: "t", Number: 0}
	ends := Bounds{Start: 10, End: 20, at: map[int64]int64{1000: 17}}
	for _, c := range []struct {
		name           string
		r              OffsetReset
		known, unknown int64 // the new offset; -1: refused
	}{
		{"earliest", OffsetReset{Goal: ResetGoal{to: AtStart}}, 10, 10},
		{"latest", OffsetReset{Goal: ResetGoal{to: AtEnd}}, 20, 20},
		{"offset", OffsetReset{Goal: ResetGoal{to: Position{Absolute, 12}}}, 12, 12},
		{"offset below", OffsetReset{Goal: ResetGoal{to: Position{Absolute, 2}}}, 10, 10},
		{"offset above", OffsetReset{Goal: ResetGoal{to: Position{Absolute, 99}}}, 20, 20},
		{"time", OffsetReset{Goal: ResetGoal{to: Position{ByTime, 1000}}}, 17, 17},
		{"current", OffsetReset{Goal: ResetGoal{to: AtEnd, current: true}}, 15, 20},
		{"back", OffsetReset{Goal: ResetGoal{to: Position{N: -2}, relative: true}}, 13, -1},
		{"forward", OffsetReset{Goal: ResetGoal{to: Position{N: 2}, relative: true}}, 17, -1},
		{"far back", OffsetReset{Goal: ResetGoal{to: Position{N: -1 << 63}, relative: true}}, 10, -1},
		{"far forward", OffsetReset{Goal: ResetGoal{to: Position{N: 1<<63 - 1}, relative: true}}, 20, -1},
		{"file", OffsetReset{Fixed: map[Partition]int64{p: 11}}, 11, 11},
	} {
		for i, want := range []int64{c.known, c.unknown} {
			committed := []map[Partition]int64{{p: 15}, {}}[i]
			change, err := c.r.change(p, ends, committed)
			if (err != nil) != (want == -1) || err == nil && change.New != want {
				t.Errorf("%s with %v: %+v, %v; want %d", c.name, committed, change, err, want)
			}
			if err == nil && len(committed) > 0 && *change.Records != 15-want {
				t.Errorf("%s: %d records", c.name, *change.Records)
			}
		}
	}
}

// TestChoose: which partitions a reset means.
func TestChoose(t *testing.T) {
	ends := map[Partition]*Bounds{}
	for _, p := range []Partition{{Topic: "a", Number: 0}, {Topic: "a", Number: 1}, {Topic: "b", Number: 0}, {Topic: "b", Number: 1}} {
		ends[p] = &Bounds{}
	}
	committed := map[Partition]int64{{Topic: "b", Number: 1}: 3}
	for want, r := range map[string]OffsetReset{
		"[b [1]]":       {},
		"[a [0] a [1]]": {Topics: map[string][]int32{"a": nil}},
		"[a [1] b [0]]": {Topics: map[string][]int32{"a": {1, 1}, "b": {0}}},
		"[a [0] b [1]]": {Fixed: map[Partition]int64{{Topic: "b", Number: 1}: 1, {Topic: "a", Number: 0}: 1}},
	} {
		if got, err := r.choose(ends, committed); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%v, %v; want %s", got, err, want)
		}
	}
	r := OffsetReset{Topics: map[string][]int32{"a": {7}}}
	if _, err := r.choose(ends, committed); err == nil || !strings.Contains(err.Error(), "no partition 7") {
		t.Error(err)
	}
}

// TestLagRows: a row for what is owned and for what is committed, once.
func TestLagRows(t *testing.T) {
	g := Group{Members: []GroupMember{{ID: "m", Assignment: []TopicPartitions{{"t", []int32{0, 1}}}}}}
	rows := lagRows(g, kadm.OffsetResponses{"t": {
		1: {Offset: kadm.Offset{Topic: "t", Partition: 1, At: 5}},
		2: {Offset: kadm.Offset{Topic: "t", Partition: 2, At: 6}},
		3: {Offset: kadm.Offset{Topic: "t", Partition: 3, At: -1}},
	}})
	var got []string
	for _, p := range slices.SortedFunc(maps.Keys(rows), ComparePartitions) {
		got = append(got, fmt.Sprintf("%d %s %s", p.Number, rows[p].Member, display.Optional(rows[p].Committed)))
	}
	if text := strings.Join(got, "|"); text != "0 m |1 m 5|2  6" {
		t.Error(text)
	}
}
