package workload

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// ErasedTopic is tiered and compacted, and loses its tombstones within seconds. Only an eraser
// creates it.
const ErasedTopic = "erased"

// KeepsRecords tells whether the partitions of a topic must always start at offset 0.
func KeepsRecords(topic string) bool {
	return topic == Topic || topic == copiesTopic || topic == CompactedTopic || topic == ErasedTopic || topic == UniqueTopic
}

// Consumes tells whether a group commits only offsets that it has read.
func Consumes(group string) bool { return group == "members" || group == "copiers" }

// tiered completes the configs of a new topic, if Options.Tiered has the name.
func (c *client) tiered(name string, configs map[string]*string) map[string]*string {
	if !slices.Contains(c.options.Tiered, name) {
		return configs
	}
	all := map[string]*string{"remote.storage.enable": new("true")}
	maps.Copy(all, configs)
	return all
}

// reread reads some old records from any offset, and looks the last one up by its time.
func (c *client) reread(ctx context.Context) error {
	passes := 0
	return c.repeat(ctx, 4, func(ctx context.Context) error {
		p := c.anyPartition()
		end, err := c.listEnd(ctx, p, true)
		if err != nil {
			return err
		}
		c.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{Topic: {p.ID: kgo.NewOffset().At(c.rand.Int64N(end + 1))}})
		defer c.kafka.RemoveConsumePartitions(map[string][]int32{Topic: {p.ID}})
		passes++
		reader := history.Reader{Name: c.instance() + "." + strconv.Itoa(passes), Midway: true}
		var last *kgo.Record
		for polls := 0; last == nil || polls < 3 && last.Offset+1 < end; polls++ {
			fetches := c.kafka.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			for last = range fetches.RecordsAll() {
				c.History.Read(reader, recordOf(last))
			}
		}
		return c.findByTime(ctx, last)
	}, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{}))
}

func (c *client) findByTime(ctx context.Context, r *kgo.Record) error {
	found, err := c.listOffset(ctx, recordOf(r).Partition, r.Timestamp.UnixMilli(), false)
	// A deposed leader may not have the record.
	if err == nil && found.Offset >= 0 && (found.Offset > r.Offset || found.Timestamp < r.Timestamp.UnixMilli()) {
		c.History.Report("time-skip", "the time of %v leads to offset %d", recordOf(r), found.Offset)
	}
	return err
}

// erase writes and deletes keys. No consumer could check them, since it may miss a tombstone.
func (c *client) erase(ctx context.Context) error {
	configs := map[string]*string{
		"remote.storage.enable": new("true"), "cleanup.policy": new("compact"), "delete.retention.ms": new("2000"), "min.cleanable.dirty.ratio": new("0.2"),
	}
	return c.createAndWrite(ctx, ErasedTopic, configs, func() *kgo.Record {
		r := &kgo.Record{Topic: ErasedTopic, Key: []byte{byte('a' + c.rand.IntN(26))}}
		if c.rand.IntN(3) > 0 {
			r.Value = make([]byte, c.rand.IntN(200))
		}
		return r
	})
}

// switchTiering turns tiering on for topics that have records, and also off for churnTopic.
func (c *client) switchTiering(ctx context.Context) error {
	topics := []string{Topic, copiesTopic, CompactedTopic, churnTopic}
	return c.repeat(ctx, 10, func(ctx context.Context) error {
		topic, configs := topics[c.rand.IntN(len(topics))], []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		if topic == churnTopic && c.rand.IntN(3) == 0 {
			configs = []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("false")}, {Name: "remote.log.delete.on.disable", Value: new("true")}}
		}
		altered, err := c.admin().AlterTopicConfigs(ctx, configs, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

// Resume starts the clients again after Finish, on a cluster that was restored to an earlier time.
// It leaves out those that remember more than History.Rewind makes them forget.
func (w *Workload) Resume(o Options) {
	w.options = o
	w.clients = slices.DeleteFunc(w.clients, func(c *client) bool {
		clear(c.table.committed)
		return c.kind == "admin" || c.kind == "committer" || c.kind == KeyWorker
	})
	w.start()
}
