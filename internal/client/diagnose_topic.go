package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
	"ottla/internal/fetch"
)

// Diagnoser diagnoses groups and topics.
type Diagnoser struct {
	Client *kgo.Client
	// HideKeys keeps the keys of records out of the diagnoses.
	HideKeys bool
}

// Topics fills in Diagnosed, Writers and Readers, also for a topic that was deleted.
func (dg Diagnoser) Topics(ctx context.Context, topics []Topic) {
	ctx, cancel := diagnosisContext(ctx)
	defer cancel()
	var names []string
	ends := map[Partition]int64{}
	for _, t := range topics {
		names = append(names, t.Name)
		for _, p := range t.Partitions {
			if p.EndOffset > p.StartOffset {
				ends[Partition{Topic: t.Name, Number: p.Partition}] = p.EndOffset
			}
		}
	}
	report, d := gatherFacts(ctx, dg.Client, facts.Query{Topics: names})
	for i, known := range dg.topicFacts(ctx, report, names, ends) {
		dg.addKeys(ctx, &known)
		d.Result, d.Events = diagnosis.OfTopic(known), known.Events
		topics[i].Diagnosed, topics[i].Writers, topics[i].Readers = d, known.Writers, report.Topics[known.Name].Readers
		if !d.WatchedSince.IsZero() && slices.ContainsFunc(topics[i].Partitions, func(p PartitionDetail) bool { return p.Leader < 0 }) {
			topics[i].Incomplete = "A partition has no leader, so some clients and events may be missing."
		}
	}
}

// topicFacts completes what a report says of some topics. ends has the partitions in which to look for open transactions.
func (dg Diagnoser) topicFacts(ctx context.Context, report *facts.Report, names []string, ends map[Partition]int64) (topics []diagnosis.Topic) {
	open := dg.openTxns(ctx, ends)
	for _, name := range names {
		t := topicOf(report, name)
		t.Open = open[name]
		topics = append(topics, t)
	}
	dg.addSimilar(ctx, topics)
	return topics
}

func topicOf(report *facts.Report, name string) diagnosis.Topic {
	t := diagnosis.Topic{Topic: report.Topics[name], Name: name, Now: report.Now, Denials: report.Denials}
	t.Readers = withoutOnlookers(t.Readers)
	return t
}

// openTxns finds the transactions that hold a last stable offset below these ends. Only their details need Read.
func (dg Diagnoser) openTxns(ctx context.Context, ends map[Partition]int64) map[string]map[int32]diagnosis.OpenTxn {
	if len(ends) == 0 {
		return nil
	}
	open := map[string]map[int32]diagnosis.OpenTxn{}
	stable, _ := fetch.ListOffsets(ctx, dg.Client, fetch.At(fetch.Latest, slices.SortedFunc(maps.Keys(ends), ComparePartitions)...), true)
	for p, listed := range stable {
		if listed.Offset < 0 || listed.Offset >= ends[p] {
			continue
		}
		if open[p.Topic] == nil {
			open[p.Topic] = map[int32]diagnosis.OpenTxn{}
		}
		open[p.Topic][p.Number] = diagnosis.OpenTxn{First: listed.Offset, End: ends[p]}
	}
	if len(open) == 0 {
		return nil
	}
	details, err := ListOpenTxns(ctx, dg.Client, slices.Sorted(maps.Keys(open)))
	if err != nil {
		return open
	}
	for _, t := range details {
		if txn, ok := open[t.Topic][t.Partition]; ok && txn.First == t.FirstOffset {
			txn.ID, txn.Client, txn.LastWrite = t.ID, t.Client, time.UnixMilli(max(t.LastWriteMs, t.StartMs))
			txn.Started = facts.Millis(t.StartMs)
			open[t.Topic][t.Partition] = txn
		}
	}
	for _, partitions := range open { // the others have ended meanwhile
		maps.DeleteFunc(partitions, func(_ int32, txn diagnosis.OpenTxn) bool { return txn.LastWrite.IsZero() })
	}
	return open
}

func (dg Diagnoser) addSimilar(ctx context.Context, topics []diagnosis.Topic) {
	var all []string
	for i, t := range topics {
		if !t.WantsSimilar() {
			continue
		}
		if all == nil {
			all = TopicNames(ctx, dg.Client)()
		}
		names := diagnosis.SimilarNames(t.Name, all)
		if len(names) == 0 {
			continue
		}
		report, _ := gatherFacts(ctx, dg.Client, facts.Query{Topics: names})
		for _, name := range names {
			topics[i].Similar = append(topics[i].Similar, topicOf(report, name))
		}
	}
}

// addKeys reads the keys that the diagnosis wants. It leaves out older ones, which may be from before the topic gained partitions.
func (dg Diagnoser) addKeys(ctx context.Context, t *diagnosis.Topic) {
	const records, maxAge, maxKeyBytes = 100, 5 * time.Minute, 1 << 10
	if dg.HideKeys {
		return
	}
	var scans []*fetch.Scan
	for _, p := range t.WantsKeys() {
		scans = append(scans, &fetch.Scan{Partition: p.Partition, Next: max(p.Start, p.Stable-records), End: p.Stable})
	}
	t.Keys = map[int32][]string{}
	dg.glance(ctx, t.Name, scans, func(r *kgo.Record) bool {
		if r.Key != nil && len(r.Key) <= maxKeyBytes && t.Now.Sub(r.Timestamp) < maxAge {
			t.Keys[r.Partition] = append(t.Keys[r.Partition], string(r.Key))
		}
		return true
	})
}

// glance visits the committed records of each scan until visit returns false. It gives up at an error, or after a few
// fetches. A scan was read completely if its Next has reached its End.
func (dg Diagnoser) glance(ctx context.Context, topic string, scans []*fetch.Scan, visit func(*kgo.Record) bool) {
	const maxFetches = 12
	log := &fetch.Log{Client: dg.Client, Topic: topic, Committed: true, Timeout: fetch.Wait, FetchBytes: min(len(scans)*32<<10, 1<<20)}
	scans, stopped := slices.Clone(scans), map[*fetch.Scan]bool{}
	for range maxFetches {
		scans = slices.DeleteFunc(scans, func(s *fetch.Scan) bool { return stopped[s] || s.Next >= s.End })
		if len(scans) == 0 {
			return
		}
		chunks, err := log.Read(ctx, scans...)
		if err != nil {
			return
		}
		log.FetchBytes = 1 << 20 // the first fetch has mostly been enough, unless many records are aborted
		for _, c := range chunks {
			c.Next = c.After
			for _, r := range c.Records {
				if r.Offset < c.End && !r.Attrs.IsControl() && !visit(r) {
					c.Next, stopped[c.Scan] = r.Offset, true
					break
				}
			}
		}
	}
}
