package client

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
	"ottla/internal/fetch"
)

// Groups fills in Diagnosed, also for a group that was deleted or has expired.
func (dg Diagnoser) Groups(ctx context.Context, groups []Group) {
	ctx, cancel := diagnosisContext(ctx)
	defer cancel()
	for i, g := range groups {
		var lag GroupLag
		if g.Error == nil {
			lag, _ = LagInRecords(ctx, dg.Client, g) // the members and events tell something without it
		}
		dg.group(ctx, g, &lag)
		groups[i].Diagnosed = lag.Diagnosed
	}
}

// Lags fills in Diagnosed, History and the blocked records of what Lags has returned.
func (dg Diagnoser) Lags(ctx context.Context, lags []GroupLag) {
	ctx, cancel := diagnosisContext(ctx)
	defer cancel()
	for i := range lags {
		dg.group(ctx, lags[i].group, &lags[i])
	}
}

func (dg Diagnoser) group(ctx context.Context, g Group, lag *GroupLag) {
	var topics []string
	ends := map[Partition]int64{}
	for _, p := range lag.Partitions {
		topics = append(topics, p.Topic)
		if p.End != nil && (p.Lag == nil || *p.Lag > 0) {
			ends[Partition{Topic: p.Topic, Number: p.Partition}] = *p.End
		}
	}
	topics = slices.Compact(topics)
	report, d := gatherFacts(ctx, dg.Client, facts.Query{Groups: []string{g.Name}, Topics: topics})
	known := groupOf(report, g, lag.Partitions)
	if known.KeyOrders = g.KeyOrders; known.Share && g.InFlight == nil {
		_, known.KeyOrders, _ = dg.InFlight(ctx, g.Name) // the other facts tell something without these
	}
	known.Topics = dg.topicFacts(ctx, report, topics, ends)
	for _, t := range known.Topics {
		dg.addLogs(ctx, t, known.Partitions)
		lag.markBlocked(t)
	}
	d.Result = diagnosis.OfGroup(known)
	if d.Has(diagnosis.HotPartition) { // only now are the keys worth reading
		for i := range known.Topics {
			dg.addKeys(ctx, &known.Topics[i])
		}
		d.Result = diagnosis.OfGroup(known)
	}
	if d.Has(diagnosis.Unassigned) && len(g.Members) == 0 {
		lag.Unassigned = uncommittedRecords(known.Partitions)
	}
	d.Events, d.WatchedSince = known.Events, cmp.Or(known.Since, d.WatchedSince)
	lag.Diagnosed = d
	if known.Lag != nil {
		lag.History = known.Lag.Lag
	}
}

func uncommittedRecords(partitions []diagnosis.Partition) (records int64) {
	for _, p := range partitions {
		if p.Committed == facts.Unknown {
			records += max(0, p.End-p.Start)
		}
	}
	return records
}

func groupOf(report *facts.Report, g Group, rows []PartitionLag) diagnosis.Group {
	known := diagnosis.Group{
		Group: report.Groups[g.Name], Name: g.Name, Now: report.Now, Denials: report.Denials,
		Stable: g.State == "Stable", Share: g.Type == ShareGroup, Streams: g.Type == StreamsGroup || g.Assignor == "stream",
	}
	users := map[string]string{}
	for _, e := range known.Events {
		if e.Kind == facts.MemberJoined {
			users[e.Member] = e.Client.User
		}
	}
	members := map[string]*diagnosis.Member{}
	for _, m := range g.Members {
		c := facts.Client{ID: m.ClientID, User: users[m.ID], Address: strings.TrimPrefix(m.Host, "/")}
		members[m.ID] = &diagnosis.Member{ID: m.ID, Client: c, Subscription: m.Subscription}
		known.Members = append(known.Members, *members[m.ID])
	}
	unknown := new(int64(facts.Unknown))
	for _, p := range rows {
		offsets := facts.GroupOffsets{Topic: p.Topic, Partition: p.Partition, Committed: *cmp.Or(p.Committed, unknown), Start: p.start, End: *cmp.Or(p.End, unknown)}
		if p.Lag != nil { // only the lag of a share group can be less than the difference
			offsets.Done = max(0, offsets.End-offsets.Committed-*p.Lag)
		}
		known.Partitions = append(known.Partitions, diagnosis.Partition{GroupOffsets: offsets, Owner: members[p.Member]})
	}
	return known
}

// addLogs adds the retention and the first unread record to the partitions of one topic.
func (dg Diagnoser) addLogs(ctx context.Context, t diagnosis.Topic, all []diagnosis.Partition) {
	partitions := map[int32]*diagnosis.Partition{}
	var scans []*fetch.Scan
	for i, p := range all {
		if p.Topic != t.Name {
			continue
		}
		partitions[p.Partition] = &all[i]
		if txn, open := t.Open[p.Partition]; open && p.Next() <= txn.First {
			p.End = txn.First
		}
		if p.Lag() > 0 {
			scans = append(scans, &fetch.Scan{Partition: p.Partition, Next: p.Next(), End: p.End})
		}
	}
	for _, log := range t.Partitions {
		if p := partitions[log.Partition]; p != nil {
			p.Retention, p.Bytes = log.Retention, log.Bytes
			if p.Committed == facts.Unknown {
				p.Unread = log.Oldest
			}
		}
	}
	dg.glance(ctx, t.Name, scans, func(r *kgo.Record) bool {
		if r.Timestamp.UnixMilli() >= 0 {
			partitions[r.Partition].Unread = r.Timestamp
		}
		return false
	})
	configured := sync.OnceValue(func() *facts.Retention { return dg.configuredRetention(ctx, t.Name) })
	for _, s := range scans {
		p := partitions[s.Partition]
		p.Finished = s.Next >= s.End
		if p.Retention == nil && !p.Finished && (len(t.Partitions) == 0 || t.Partitions[0].Compaction == nil) {
			p.Retention = configured()
		}
	}
}

// configuredRetention is for Apache Kafka and for tiered topics, whose leaders do not tell. It needs DescribeConfigs.
func (dg Diagnoser) configuredRetention(ctx context.Context, topic string) *facts.Retention {
	configs, _ := configValues(ctx, dg.Client, kmsg.ConfigResourceTypeTopic, []string{topic}, "cleanup.policy", "retention.ms")
	ms, err := strconv.ParseInt(configs[topic]["retention.ms"], 10, 64)
	if err != nil || !strings.Contains(configs[topic]["cleanup.policy"], "delete") {
		return nil
	}
	return &facts.Retention{Ms: ms, Bytes: -1}
}

func (lag *GroupLag) markBlocked(t diagnosis.Topic) {
	for i, p := range lag.Partitions {
		if txn, open := t.Open[p.Partition]; open && p.Topic == t.Name && p.Lag != nil && *p.Committed <= txn.First {
			lag.Partitions[i].Blocked = txn.End - txn.First
			lag.Blocked += txn.End - txn.First
		}
	}
}

// GroupTroubles returns the codes of each group with a diagnosis, as its coordinator sees it. Apache Kafka tells none.
// complete is false if a broker has not answered.
func GroupTroubles(ctx context.Context, cl *kgo.Client) (codes map[string][]string, complete bool) {
	report, err := AskFacts(ctx, cl, facts.Query{Troubles: true})
	if report == nil {
		return nil, err == nil
	}
	return report.Troubles, len(report.Missing) == 0
}
