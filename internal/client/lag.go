package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/facts"
	"ottla/internal/fetch"
)

// GroupLag is how far a group is behind. The sums are over the partitions for
// which it has committed an offset. Lag is UnknownLag if one of those is beyond the end.
type GroupLag struct {
	Name        string  `json:"name"`
	Type        string  `json:"type"`
	State       string  `json:"state"`
	Lag         int64   `json:"lag"`          // records, as in Kafka's tools
	LagSeconds  float64 `json:"lag_seconds"`  // of the partition that is furthest behind
	RetainedLag int64   `json:"retained_lag"` // without the records below the log start
	Uncommitted int     `json:"partitions_without_commit"`
	Unknown     int     `json:"partitions_with_unknown_lag"` // they have no leader
	UnknownAge  int     `json:"partitions_with_unknown_age"` // their next record could not be read
	BeyondEnd   int     `json:"partitions_beyond_end"`       // the group would skip their next records
	// Unassigned counts the records in partitions that have neither a commit nor a member, of topics that the members read.
	Unassigned int64          `json:"unassigned_records,omitempty"`
	Partitions []PartitionLag `json:"partitions"`
	Error      *Problem       `json:"error,omitempty"`

	// Diagnoser.Lags sets the next fields. Blocked is the sum of the partitions.
	Diagnosed
	Blocked int64           `json:"blocked,omitempty"`
	History facts.LagSeries `json:"history,omitempty"`

	group Group
}

// IsUnknown reports whether the sums say nothing: the lag of no partition is known and there may be records to read,
// or they leave out records that no member reads.
func (lag *GroupLag) IsUnknown() bool {
	known := slices.ContainsFunc(lag.Partitions, func(p PartitionLag) bool { return p.Lag != nil })
	records := slices.ContainsFunc(lag.Partitions, func(p PartitionLag) bool { return p.End == nil || *p.End > p.start })
	return lag.BeyondEnd > 0 || lag.Unassigned > 0 || !known && (records || len(lag.Partitions) == 0)
}

// PartitionLag is the lag of one partition. Unknown values are null. Without a
// committed offset there is no lag, as in Kafka's tools. Nor is there one beyond the end.
type PartitionLag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"`
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
	// RetainedLag is Lag without the records that retention or a trim has deleted.
	RetainedLag *int64 `json:"retained_lag"`
	// LagSeconds is the age of the oldest record that is not read yet, by its
	// timestamp; 0 when all are read.
	LagSeconds *float64 `json:"lag_seconds"`
	Member     string   `json:"member"`
	ClientID   string   `json:"client_id"`
	Host       string   `json:"host"`
	// Blocked is the part of the lag that read_committed cannot read yet, because a transaction is open.
	Blocked int64 `json:"blocked,omitempty"`

	start int64
}

// BeyondEnd tells whether the committed offset is beyond the end of the partition.
func (p *PartitionLag) BeyondEnd() bool {
	return p.Committed != nil && p.End != nil && *p.Committed > *p.End
}

// Lags computes the lag of groups in four steps. It fetches the members and
// assignments, the committed offsets, the end offsets, and the timestamp of the first
// record at or after each committed offset.
func Lags(ctx context.Context, cl *kgo.Client, names []string) ([]GroupLag, error) {
	groups, err := DescribeGroups(ctx, cl, names)
	if err != nil {
		return nil, err
	}
	lags := make([]GroupLag, 0, len(groups))
	for _, g := range groups {
		lag := GroupLag{Name: g.Name, Type: g.Type, State: g.State, Partitions: []PartitionLag{}, Error: g.Error, group: g}
		if g.Error == nil {
			if err := lag.measure(ctx, cl, g, true); err != nil {
				return nil, err
			}
		}
		lags = append(lags, lag)
	}
	return lags, nil
}

// LagInRecords is the lag of one group without its seconds. It reads no record, so it
// needs no right to read.
func LagInRecords(ctx context.Context, cl *kgo.Client, g Group) (GroupLag, error) {
	lag := GroupLag{Name: g.Name, Type: g.Type, State: g.State}
	err := lag.measure(ctx, cl, g, false)
	return lag, err
}

func (lag *GroupLag) measure(ctx context.Context, cl *kgo.Client, g Group, withSeconds bool) error {
	committed, shareLags, err := GroupOffsets(ctx, cl, g.Name, g.Type == ShareGroup)
	if err != nil {
		return err
	}
	rows := lagRows(g, committed)
	topics, err := topicsOfRows(ctx, cl, rows)
	if err != nil {
		return err
	}
	starts, ends, err := boundsOfLed(ctx, cl, topics)
	if err != nil {
		return err
	}
	topics.EachPartition(func(other kadm.PartitionDetail) {
		if p := (Partition{Topic: other.Topic, Number: other.Partition}); rows[p] == nil {
			rows[p] = &PartitionLag{Topic: p.Topic, Partition: p.Number}
		}
	})
	behind := map[Partition]int64{}
	for p, row := range rows {
		end, ok := ends[p]
		if !ok {
			continue // the topic is gone, or has no leader now
		}
		row.start, row.End = starts[p].Offset, &end.Offset
		if row.Committed == nil || row.BeyondEnd() {
			continue
		}
		records := lagBetween(*row.Committed, end.Offset)
		if exact, ok := shareLags[p]; ok && exact >= 0 {
			records = exact
		}
		row.Lag, row.RetainedLag = &records, new(retainedLag(records, starts[p].Offset, end.Offset))
		if *row.RetainedLag > 0 {
			behind[p] = *row.Committed
		} else {
			row.LagSeconds = new(float64)
		}
	}
	if !withSeconds {
		lag.add(rows)
		return nil
	}
	for p, first := range fetch.FirstTimes(ctx, cl, behind) {
		seconds := max(0, time.Since(first).Truncate(time.Millisecond).Seconds())
		rows[p].LagSeconds = &seconds
	}
	lag.add(rows)
	return nil
}

// lagRows creates a row for every partition that is assigned to a member or has a
// committed offset.
func lagRows(g Group, committed kadm.OffsetResponses) map[Partition]*PartitionLag {
	rows := map[Partition]*PartitionLag{}
	row := func(topic string, number int32) *PartitionLag {
		p := Partition{Topic: topic, Number: number}
		if rows[p] == nil {
			rows[p] = &PartitionLag{Topic: topic, Partition: number}
		}
		return rows[p]
	}
	for _, m := range g.Members {
		for _, t := range m.Assignment {
			for _, number := range t.Partitions {
				r := row(t.Topic, number)
				r.Member, r.ClientID, r.Host = m.ID, m.ClientID, m.Host
			}
		}
	}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At >= 0 {
			row(o.Topic, o.Partition).Committed = &o.At
		}
	})
	return rows
}

func topicsOfRows(ctx context.Context, cl *kgo.Client, rows map[Partition]*PartitionLag) (kadm.TopicDetails, error) {
	var topics kadm.TopicsSet
	for p := range rows {
		topics.Add(p.Topic)
	}
	if len(topics) == 0 { // none would mean all
		return nil, nil
	}
	return kadm.NewClient(cl).ListTopicsWithInternal(ctx, topics.Topics()...)
}

func (lag *GroupLag) add(rows map[Partition]*PartitionLag) {
	read := map[string]bool{}
	for _, row := range rows {
		read[row.Topic] = read[row.Topic] || row.Member != ""
	}
	for _, p := range slices.SortedFunc(maps.Keys(rows), ComparePartitions) {
		row := *rows[p]
		lag.Partitions = append(lag.Partitions, row)
		if row.Committed == nil {
			lag.Uncommitted++
			if read[row.Topic] && row.Member == "" && row.End != nil {
				lag.Unassigned += *row.End - row.start
			}
		} else if row.End == nil {
			lag.Unknown++
		} else if row.BeyondEnd() {
			lag.BeyondEnd++
		}
		if row.Lag != nil {
			lag.Lag += *row.Lag
			lag.RetainedLag += *row.RetainedLag
		}
		if row.LagSeconds != nil {
			lag.LagSeconds = max(lag.LagSeconds, *row.LagSeconds)
		} else if row.Lag != nil {
			lag.UnknownAge++
		}
	}
	if lag.BeyondEnd > 0 {
		lag.Lag, lag.RetainedLag = UnknownLag, UnknownLag
	}
}

// UnknownLag is the lag of a partition whose end is not known or below the committed offset, and of
// any sum with it.
const UnknownLag = facts.Unknown

func lagBetween(committed, end int64) int64 {
	if end < committed {
		return UnknownLag
	}
	return end - committed
}

// retainedLag limits a lag to the offsets that a log still has.
func retainedLag(lag, start, end int64) int64 { return min(lag, max(0, end-start)) }
