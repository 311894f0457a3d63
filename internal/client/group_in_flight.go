package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/facts"
	"ottla/internal/fetch"
	"ottla/internal/protocol"
)

// RecordsInFlight is a protocol.InFlight of a partition.
type RecordsInFlight struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	State       string `json:"state"`
	Records     int64  `json:"records"`
	FirstOffset int64  `json:"first_offset"`
	LastOffset  int64  `json:"last_offset"`
	Deliveries  int16  `json:"deliveries"`
	Member      string `json:"member,omitempty"`
}

var deliveryStates = map[int8]string{0: "available", 1: "acquired", 3: "archiving"}

// InFlight asks the leaders of a share group's partitions for the records in flight, and for
// the records that hold back their keys. Apache Kafka tells none. After an error the other
// partitions are returned.
func (dg Diagnoser) InFlight(ctx context.Context, group string) (all []RecordsInFlight, orders []facts.KeyOrder, err error) {
	led, err := laggingByLeader(ctx, dg.Client, group)
	for _, leader := range slices.Sorted(maps.Keys(led)) {
		some, someOrders, failed := leaderInFlight(ctx, dg.Client.Broker(int(leader)), group, led[leader])
		all, orders, err = append(all, some...), append(orders, someOrders...), cmp.Or(err, failed)
	}
	slices.SortFunc(orders, func(x, y facts.KeyOrder) int {
		return ComparePartitions(Partition{Topic: x.Topic, Number: x.Partition}, Partition{Topic: y.Topic, Number: y.Partition})
	})
	dg.addBlockerKeys(ctx, orders)
	slices.SortStableFunc(all, func(x, y RecordsInFlight) int {
		return ComparePartitions(Partition{Topic: x.Topic, Number: x.Partition}, Partition{Topic: y.Topic, Number: y.Partition})
	})
	return all, orders, err
}

// addBlockerKeys reads the keys of the blockers that hold back the most. It finds none if the user may not read the topic.
func (dg Diagnoser) addBlockerKeys(ctx context.Context, orders []facts.KeyOrder) {
	const maxPartitions = 10
	if dg.HideKeys {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, DetailTimeout)
	defer cancel()
	worst := slices.SortedStableFunc(slices.Values(orders), func(x, y facts.KeyOrder) int { return cmp.Compare(y.Waiting, x.Waiting) })
	for _, o := range worst[:min(len(worst), maxPartitions)] {
		for i, b := range o.Blockers {
			dg.glance(ctx, o.Topic, []*fetch.Scan{{Partition: o.Partition, Next: b.Offset, End: b.Offset + 1}}, func(r *kgo.Record) bool {
				o.Blockers[i].Key = new(keyText(r.Key))
				return false
			})
		}
	}
}

// keyText shortens and escapes a key.
func keyText(key []byte) string {
	const longest = 60 // characters
	quoted := fmt.Sprintf("%.*q", longest, key)
	if utf8.RuneCount(key) > longest {
		return quoted[1:len(quoted)-1] + "…"
	}
	return quoted[1 : len(quoted)-1]
}

// laggingByLeader returns the partitions in which a share group may have unfinished
// records.
func laggingByLeader(ctx context.Context, cl *kgo.Client, group string) (map[int32]kadm.TopicsSet, error) {
	offsets, lags, err := ShareOffsets(ctx, cl, group)
	if err != nil || len(offsets) == 0 {
		return nil, err
	}
	found, err := kadm.NewClient(cl).Metadata(ctx, slices.Collect(maps.Keys(offsets))...)
	led := map[int32]kadm.TopicsSet{}
	found.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if set := led[p.Leader]; lags[Partition{Topic: p.Topic, Number: p.Partition}] != 0 {
			set.Add(p.Topic, p.Partition)
			led[p.Leader] = set
		}
	})
	return led, err
}

func leaderInFlight(ctx context.Context, leader *kgo.Broker, group string, set kadm.TopicsSet) (all []RecordsInFlight, orders []facts.KeyOrder, err error) {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	for _, t := range SortedPartitions(set) {
		asked.Topics = append(asked.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
	protocol.SetInFlight(&req.UnknownTags, nil)
	resp, err := req.RequestWith(ctx, leader)
	if err != nil || len(resp.Groups) != 1 {
		return nil, nil, err
	}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			list, malformed := protocol.InFlightOf(&p.UnknownTags)
			err = cmp.Or(err, malformed, kerr.ErrorForCode(p.ErrorCode))
			for _, f := range list {
				all = append(all, RecordsInFlight{t.Topic, p.Partition, deliveryStates[f.State], f.Records, f.First, f.Last, f.Deliveries, f.Member})
			}
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				var o facts.KeyOrder
				if tag == protocol.KeyOrderTag && json.Unmarshal(value, &o) == nil {
					o.Topic, o.Partition = t.Topic, p.Partition
					orders = append(orders, o)
				}
			})
		}
	}
	return all, orders, err
}
