package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/timetext"
	"ottla/internal/topicrule"
)

// TrimmedPartition is the result of trimming one partition.
type TrimmedPartition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Start     int64    `json:"start_offset"` // before
	Before    int64    `json:"before_offset"`
	Records   int64    `json:"offsets"` // offsets to delete; compaction may have left fewer records
	Trimmed   bool     `json:"trimmed"`
	Error     *Problem `json:"error,omitempty"`
}

// PlanTrim computes the new start offset of each partition.
func PlanTrim(ctx context.Context, cl *kgo.Client, names []string, only []int32, before Position) ([]TrimmedPartition, error) {
	what := Span{From: before}
	topics, err := FindTopics(ctx, cl, names, false)
	if err != nil {
		return nil, err
	}
	all, err := ListBounds(ctx, cl, Selection{Topics: topics.Names(), Span: what})
	if err != nil {
		return nil, err
	}
	plan, protected := []TrimmedPartition{}, Protections(ctx, cl, topics.Names(), topicrule.NotTrimmed)
	for p, b := range all {
		if len(only) > 0 && !slices.Contains(only, p.Number) {
			continue
		}
		if before.Kind == Absolute && before.N > 2*b.End && timetext.MayBeTime(before.N, time.Now()) {
			return nil, &InputError{fmt.Errorf("offset %d is far beyond the end of %s [%d], and looks like a time. For a time, write @TIME. To delete all records, write end",
				before.N, p.Topic, p.Number)}
		}
		from, _ := what.resolve(*b)
		plan = append(plan, TrimmedPartition{Topic: p.Topic, Partition: p.Number, Start: b.Start, Before: from, Records: from - b.Start, Error: protected[p.Topic]})
	}
	slices.SortFunc(plan, func(x, y TrimmedPartition) int {
		return ComparePartitions(Partition{Topic: x.Topic, Number: x.Partition}, Partition{Topic: y.Topic, Number: y.Partition})
	})
	return plan, nil
}

// withoutRefused leaves out the topics whose protection or cleanup.policy forbids a trim. One whose policy cannot be read stays.
func withoutRefused(ctx context.Context, cl *kgo.Client, plan []TrimmedPartition) []TrimmedPartition {
	refused := map[string]bool{}
	topics := Proposal{Trimmed: plan}.trimmedRecords().topics()
	_ = eachConfig(ctx, cl, kmsg.ConfigResourceTypeTopic, topics, []string{"cleanup.policy"}, func(topic string, c describedConfig) {
		refused[topic] = c.Value != nil && !strings.Contains(*c.Value, "delete")
	})
	return slices.DeleteFunc(slices.Clone(plan), func(t TrimmedPartition) bool { return refused[t.Topic] || t.Error != nil })
}

// Trim deletes the records of a plan, and notes the results in it.
func Trim(ctx context.Context, cl *kgo.Client, plan []TrimmedPartition) error {
	offsets := kadm.Offsets{}
	for _, t := range plan {
		if t.Records > 0 && t.Error == nil {
			offsets.AddOffset(t.Topic, t.Partition, t.Before, -1)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	answers, err := kadm.NewClient(cl).DeleteRecords(ctx, offsets)
	if err != nil && len(answers) == 0 {
		return err
	}
	for i := range plan {
		t := &plan[i]
		answer, asked := answers.Lookup(t.Topic, t.Partition)
		t.Error = cmp.Or(t.Error, NewProblem(answer.Err, ""))
		t.Trimmed = asked && t.Error == nil
	}
	return nil
}
