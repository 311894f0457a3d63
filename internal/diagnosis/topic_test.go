package diagnosis

import (
	"math"
	"testing"
	"time"

	"ottla/internal/facts"
)

func busyClient(id, software string) facts.TopicClient {
	return facts.TopicClient{Client: facts.Client{ID: id, Software: software}, FirstSeen: begin.Add(-time.Minute), LastSeen: begin, Timestamp: begin}
}

// busyTopic has Kafka's default configs, and has been written for an hour.
func busyTopic() Topic {
	t := Topic{Name: "orders", Now: begin}
	t.Writers = []facts.TopicClient{busyClient("shop", "librdkafka 2.3")}
	for p := range int32(2) {
		t.Partitions = append(t.Partitions, facts.Partition{
			Partition: p, End: 1000, Bytes: 50_000, RecordRate: 1, Oldest: begin.Add(-time.Hour), Open: facts.OpenSegment{Closes: begin.Add(7*day - time.Hour)},
			Retention: &facts.Retention{Ms: (7 * day).Milliseconds(), Bytes: -1, Deletions: []facts.Deletion{{At: begin.Add(7 * day)}}},
		})
	}
	return t
}

func TestTopics(t *testing.T) {
	twoLibraries := func(secondKey string) func(*Topic) {
		return func(t *Topic) {
			t.Writers = append(t.Writers, busyClient("web", "apache-kafka-java 4.0"))
			t.Keys = map[int32][]string{0: {"ann", "ann"}, 1: {secondKey}}
		}
	}
	neighbour := func(creation facts.Kind) func(*Topic) {
		return func(t *Topic) {
			t.Events = []facts.Event{{Time: begin, Kind: creation}}
			t.Similar = []Topic{{Name: "order", Now: begin, Topic: facts.Topic{Readers: []facts.TopicClient{busyClient("billing", "")}}}}
		}
	}
	refused := func(code string) func(*Topic) {
		return func(t *Topic) {
			t.Events = []facts.Event{{Time: begin, First: begin, Count: 1, Kind: facts.Refused, Request: "Produce", Error: code}}
		}
	}
	for _, c := range []struct {
		name, codes, text string
		change            func(*Topic)
	}{
		{"healthy", "", "", func(*Topic) {}},
		{"no facts", "", "", func(t *Topic) { t.Topic = facts.Topic{} }},
		{"the longest retention", "", "", func(t *Topic) { t.Partitions[0].Retention.Ms = math.MaxInt64 }},
		{"the usual delay of retention", "(retention_waits)", "", func(t *Topic) { t.Partitions[0].Oldest, t.Partitions[0].Open.Base = begin.Add(-8*day), 900 }},
		{"a short retention", "retention_waits", "segment closes, in 6 days", func(t *Topic) {
			t.Partitions[0].Retention = &facts.Retention{Ms: 60_000, Deletions: []facts.Deletion{{At: begin.Add(time.Minute)}}}
		}},
		{"a timestamp in the future", "retention_waits", "in the future", func(t *Topic) { t.Partitions[0].Retention.Ms = 60_000 }},
		{"a first record from the future", "retention_waits", "50 minutes in the future", func(t *Topic) {
			t.Partitions[0].Oldest = begin.Add(50 * time.Minute)
			t.Partitions[0].Retention = &facts.Retention{Ms: 60_000, Bytes: -1, Deletions: []facts.Deletion{{At: begin.Add(51 * time.Minute)}}}
		}},
		{"a clock that is a little ahead", "", "", func(t *Topic) { t.Partitions[0].Retention.Deletions[0].At = begin.Add(7*day + 10*time.Minute) }},
		{"keys that have moved", "(partitions_added)", "", func(t *Topic) {
			twoLibraries("ann")(t)
			t.Events = []facts.Event{{Time: begin, Kind: facts.PartitionsAdded}}
		}},
		{"a sibling of a topic that is written and read", "(similar_topic)", "similar names", func(t *Topic) {
			neighbour(facts.TopicAutoCreated)(t)
			t.Similar[0].Writers = t.Writers
		}},
		{"a small retention", "retention_waits", "50 times", func(t *Topic) { t.Partitions[0].Retention.Bytes = 1000 }},
		{"timestamps in seconds", "old_timestamps", "probably sends seconds", func(t *Topic) { t.Writers[0].Timestamp = time.UnixMilli(begin.Unix()) }},
		{"a changelog", "(compaction_waits)", "open segment", func(t *Topic) { t.Partitions[0].Compaction = &facts.Compaction{Waits: facts.WaitsForSegment} }},
		{"a hot key", "(hot_partition)", `2 of its latest 3 keys are "\x1b"`, func(t *Topic) {
			t.Partitions[1].RecordRate, t.Keys = 20, map[int32][]string{1: {"ann", "\x1b", "\x1b"}}
		}},
		{"two partitioners", "mixed_partitioners", "shop (librdkafka) and web", twoLibraries("ann")},
		{"two libraries that agree", "", "", twoLibraries("bob")},
		{"a misspelled name", "similar_topic", "but billing reads order.", neighbour(facts.TopicAutoCreated)},
		{"a similar name on purpose", "", "", neighbour(facts.TopicCreated)},
		{"a producer for each record", "producer_churn", "60 producer ids", func(t *Topic) { t.Writers[0].ProducerIDs = 60 }},
		{"a large record", "refused", "max.message.bytes", refused("MESSAGE_TOO_LARGE")},
		{"a replaced producer", "", "", refused("INVALID_PRODUCER_EPOCH")},
	} {
		t.Run(c.name, func(t *testing.T) {
			topic := busyTopic()
			c.change(&topic)
			expect(t, OfTopic(topic), c.codes, c.text)
		})
	}
}

func TestIsSimilar(t *testing.T) {
	for name, want := range map[string]bool{"odrers": true, "order": true, "Orders": true, "orders": false, "orders2": false, "offers": false, "": false} {
		if IsSimilar("orders", name) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}
