package client

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// Bounds holds a partition's start and end offsets, as reported by the cluster. at
// maps timestamps to offsets.
type Bounds struct {
	Start, End int64
	at         map[int64]int64
	epoch      *int32 // of the leader that has listed End
	offline    bool   // it has no leader, and its offsets are 0
}

// resolve converts the span to offsets of one partition. until is -1 for an unbounded
// read.
func (s Span) resolve(b Bounds) (from, until int64) {
	from = clamp(b.offset(s.From), b.Start, b.End)
	if s.Until.Kind == Unset {
		return from, -1
	}
	return from, max(from, clamp(b.offset(s.Until), b.Start, b.End))
}

func (b Bounds) offset(p Position) int64 {
	switch p.Kind {
	case FromStart:
		return saturated(b.Start, p.N)
	case FromEnd:
		return b.End - p.N
	case ByTime:
		return b.at[p.N]
	default:
		return p.N
	}
}

// saturated is a+b for b ≥ 0 without overflow.
func saturated(a, b int64) int64 {
	if b > math.MaxInt64-a {
		return math.MaxInt64
	}
	return a + b
}

func clamp(n, low, high int64) int64 { return max(low, min(n, high)) }

// consumerOffset leaves it to a consumer to find the position.
func (p Position) consumerOffset() kgo.Offset {
	switch o := kgo.NewOffset(); p.Kind {
	case FromStart:
		return o.AtStart().Relative(p.N)
	case FromEnd:
		return o.AtEnd().Relative(-p.N)
	case ByTime:
		return o.AfterMilli(p.N)
	default:
		return o.At(p.N)
	}
}

// ListBounds returns the start and end offsets of the partitions of a selection, and the offsets
// for the times in its span. It takes the topics as names.
func ListBounds(ctx context.Context, cl *kgo.Client, s Selection) (map[Partition]*Bounds, error) {
	led, offline, err := s.partitions(ctx, cl)
	if err != nil {
		return nil, err
	}
	if len(offline) > 0 && (s.Offline == nil || len(led) == 0) {
		return nil, offlineError(offline)
	}
	all := map[Partition]*Bounds{}
	for _, p := range led {
		all[p] = &Bounds{at: map[int64]int64{}}
	}
	for _, ms := range append([]int64{fetch.Earliest, fetch.Latest}, s.Span.times()...) {
		found, err := fetch.ListOffsets(ctx, cl, fetch.At(ms, led...), s.Committed)
		if err != nil {
			return nil, err
		}
		for p, b := range all {
			if b.at[ms] = found[p].Offset; b.at[ms] < 0 { // no record is that new
				b.at[ms] = b.End
			}
			if ms == fetch.Latest {
				b.epoch = found[p].KnownEpoch()
			}
			b.Start, b.End = b.at[fetch.Earliest], b.at[fetch.Latest]
		}
	}
	if len(offline) > 0 {
		offline.Each(func(topic string, number int32) {
			all[Partition{Topic: topic, Number: number}] = &Bounds{offline: true}
		})
		s.Offline(offlineError(offline))
	}
	return all, nil
}

// partitions divides the chosen partitions by whether they have a leader.
func (s Selection) partitions(ctx context.Context, cl *kgo.Client) (led []Partition, offline kadm.TopicsSet, _ error) {
	meta, err := MetadataOf(ctx, cl, s.Topics)
	if err != nil {
		return nil, nil, fetch.MayPass(err)
	}
	for _, t := range meta.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, nil, fetch.MayPass(fmt.Errorf("topic %s: %w", Deref(t.Topic), err))
		}
		chosen, err := choosePartitions(t, s.Partitions)
		if err != nil {
			return nil, nil, err
		}
		for _, p := range chosen {
			if p.Leader < 0 {
				offline.Add(Deref(t.Topic), p.Partition)
			} else {
				led = append(led, Partition{Topic: Deref(t.Topic), Number: p.Partition})
			}
		}
	}
	return led, offline, nil
}

func offlineError(partitions kadm.TopicsSet) error {
	return fetch.MayPass(fmt.Errorf("partition %.500s has no leader, so its records cannot be read. Choose other partitions, or see 'ottla cluster health'",
		FormatPartitions(SortedPartitions(partitions))))
}
