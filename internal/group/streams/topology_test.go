package streams

import (
	"reflect"
	"testing"
)

func TestSortedIgnoresOnlyTheOrder(t *testing.T) {
	topology := func(first, second []int16, other string) *TopologyValue {
		return &TopologyValue{Subtopologies: []Subtopology{
			{SubtopologyID: "1", SourceTopics: []string{"a", "b", "c", "d"}, CopartitionGroups: []CopartitionGroup{{SourceTopics: first}, {SourceTopics: second}}},
			{SubtopologyID: other},
		}}
	}
	one, reordered := topology([]int16{0, 1}, []int16{2, 3}, "0"), topology([]int16{3, 2}, []int16{1, 0}, "0")
	reordered.Subtopologies[0], reordered.Subtopologies[1] = reordered.Subtopologies[1], reordered.Subtopologies[0]
	if !reflect.DeepEqual(one.Sorted(), reordered.Sorted()) {
		t.Error("the order counts")
	}
	if reflect.DeepEqual(one.Sorted(), topology([]int16{0, 2}, []int16{1, 3}, "0").Sorted()) {
		t.Error("other groups are equal")
	}
	if !reflect.DeepEqual(one, topology([]int16{0, 1}, []int16{2, 3}, "0")) {
		t.Error("the original has changed")
	}
}
