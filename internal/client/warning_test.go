package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/acl"
	"ottla/internal/health"
)

func wantWarnings(t *testing.T, name string, all Warnings, want string) {
	t.Helper()
	var got []string
	for _, w := range all {
		got = append(got, fmt.Sprintf("%s %s %d", w.Code, w.Topic, w.Records))
	}
	if strings.Join(got, "; ") != want {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestWarningsOfOneCodeHideNoOther(t *testing.T) {
	all := append(slices.Repeat(Warnings{{Code: RecordsDeleted, Records: 2}}, 12), Warning{Code: RecordsExposed})
	if got := strings.Join(all.Lines()[10:], ""); !strings.HasPrefix(got, "[records_exposed] [records_deleted] and 2 more, with 4 records") {
		t.Error(got)
	}
}

func TestWarningsOfAReset(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, lag int64
		want          string
	}{
		"past deleted records":       {3, 10, -1, ""},
		"back from beyond the end":   {25, 20, -1, ""},
		"forward":                    {3, 12, -1, "records_skipped t 2"},
		"a queue with finished ones": {12, 12, 5, "records_repeated t 3"},
	} {
		r := OffsetReset{lags: map[Partition]int64{{Topic: "t", Number: 0}: c.lag}}
		wantWarnings(t, name, r.Warnings([]OffsetChange{{Topic: "t", Old: &c.from, New: c.to, stored: Bounds{Start: 10, End: 20}}}), c.want)
	}
}

func TestWarningsOfTheLastACL(t *testing.T) {
	only := []acl.Binding{{Type: acl.Topic, Name: "t", Pattern: acl.Literal, Principal: "User:ann", Host: "*", Operation: acl.Read, Permission: acl.Allow}}
	change, topics := aclChange{only, only}, map[string]string{"t": "t"}
	wantWarnings(t, "closed without ACLs", change.exposures(topics, false), "")
	wantWarnings(t, "open without ACLs", change.exposures(topics, true), "records_exposed t 0")
}

func TestWarningsOfUncleanElections(t *testing.T) {
	wantWarnings(t, "one has a candidate", uncleanWarnings([]Election{{Topic: "a", Candidate: -1}, {Topic: "b", Candidate: 1}}, nil), "records_lost b 0")
	kafka := kafkaNodes(health.Answers{
		1: {Status: &health.NodeStatus{Controllers: health.Answers{5: {}}}},
		2: {Status: &health.NodeStatus{}}, 3: {}, 4: {Failure: "silent"},
	})
	if !slices.Equal(kafka, []int32{3, 5}) {
		t.Errorf("Kafka runs on %v", kafka)
	}
	wantWarnings(t, "beside Kafka", uncleanWarnings([]Election{{Topic: "b"}}, kafka), "records_lost b 0; aborted_records_exposed b 0")
}

func TestWarningsOfAnUncountedDelayTopic(t *testing.T) {
	topic := Topic{Name: "later", Partitions: []PartitionDetail{{EndOffset: 1}}}
	if got := topic.SkipWarnings(0); len(got) != 1 || !got[0].Unknown {
		t.Errorf("got %+v", got)
	}
}
