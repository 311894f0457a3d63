package client

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/fetch"
)

// Partition names a partition of a topic.
type Partition = fetch.Partition

// ComparePartitions orders partitions by topic and number.
func ComparePartitions(x, y Partition) int {
	if c := strings.Compare(x.Topic, y.Topic); c != 0 {
		return c
	}
	return int(x.Number) - int(y.Number)
}

// TopicPartitions are partitions of one topic, in order.
type TopicPartitions struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// SortedPartitions lists a set by topic and number.
func SortedPartitions(set kadm.TopicsSet) []TopicPartitions {
	all := []TopicPartitions{}
	for _, topic := range slices.Sorted(maps.Keys(set)) {
		all = append(all, TopicPartitions{topic, slices.Sorted(maps.Keys(set[topic]))})
	}
	return all
}

// FormatPartitions formats partitions like "orders:0-3,7 payments:1".
func FormatPartitions(all []TopicPartitions) string {
	var parts []string
	for _, t := range all {
		parts = append(parts, t.Topic+":"+ranges(t.Partitions))
	}
	return strings.Join(parts, " ")
}

// ranges prints sorted numbers as "0-3,7".
func ranges(sorted []int32) string {
	var parts []string
	for i := 0; i < len(sorted); {
		last := i
		for last+1 < len(sorted) && sorted[last+1] == sorted[last]+1 {
			last++
		}
		text := strconv.Itoa(int(sorted[i]))
		if last > i {
			text += "-" + strconv.Itoa(int(sorted[last]))
		}
		parts = append(parts, text)
		i = last + 1
	}
	return strings.Join(parts, ",")
}

// ParseTopics reads a list of "T" for all partitions of a topic,
// "T:0,3" for some. A nil list is all of them.
func ParseTopics(values []string) (map[string][]int32, error) {
	topics := map[string][]int32{}
	for _, value := range values {
		topic, numbers, some := strings.Cut(value, ":")
		before, twice := topics[topic]
		if topic == "" || twice && (before == nil || !some) {
			return nil, fmt.Errorf("%q: a topic is missing or given twice", value)
		}
		if !some {
			topics[topic] = nil
			continue
		}
		for _, text := range strings.Split(numbers, ",") {
			n, err := strconv.ParseInt(text, 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%q: %q is not a partition", value, text)
			}
			topics[topic] = append(topics[topic], int32(n))
		}
	}
	return topics, nil
}
