package table

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// noteOpenTransactions names the partitions whose records wait behind one. It returns any range of its plan, which tells how the topic is compacted.
func (c Cluster) noteOpenTransactions(ctx context.Context, name string, note func(string)) (planned fetch.Range, _ error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	all := client.Span{From: client.AtStart, Until: client.AtEnd}
	plan, err := client.PlanRead(ctx, c.Client, client.Selection{Topics: []string{name}, Span: all, Committed: true, Open: note})
	for _, r := range plan {
		planned = *r
	}
	return planned, err
}

const missedTombstones = "the topic is compacted, and the table's last commit is older than its delete.retention.ms. " +
	"If no writer ran meanwhile, the table may lack tombstones. A new table would not have their keys"

const unknownTombstones = "the topic's configs cannot be read, so tombstones that compaction has removed would be missed unnoticed: " +
	"allow DescribeConfigs on the topic"

// noteTombstones says so if the table may lack some, or if that is unknown.
func (c Cluster) noteTombstones(ctx context.Context, t topic, v version, now time.Time, note func(string)) {
	lags := func(number int32) bool { return v.state.Positions[number].Offset < t.bounds[number].End }
	if v.state.Rows == 0 || !slices.ContainsFunc(t.partitions(), lags) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	described, err := kadm.NewClient(c.Client).DescribeTopicConfigs(ctx, t.name)
	if err != nil || len(described) != 1 || described[0].Err != nil {
		note(unknownTombstones)
		return
	}
	configs := map[string]string{}
	for _, config := range described[0].Configs {
		configs[config.Key] = config.MaybeValue()
	}
	keptMs, err := strconv.ParseInt(configs["delete.retention.ms"], 10, 64)
	last := v.lastCommit()
	if err == nil && strings.Contains(configs["cleanup.policy"], "compact") && (last == nil || now.UnixMilli()-last.UnixMilli() >= keptMs) {
		note(missedTombstones)
	}
}

// noteOnce keeps each new session from repeating a note.
func (w *writer) noteOnce(note string) {
	if note != w.lastNote {
		w.lastNote = note
		w.Notef("ottla: %s", note)
	}
}
