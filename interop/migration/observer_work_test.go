package migration

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mixedWork gives every kind of coordinator a state that must survive its moves.
type mixedWork struct {
	*mixed
	producer     *kgo.Client
	written      int
	groups       [][]kgo.Opt
	coordinators []string // their topics
}

func (m *mixed) newWork() *mixedWork {
	m.create(m.java, "work", []int32{1, 2}, []int32{2, 1})
	m.AwaitISRs()
	w := &mixedWork{
		mixed: m, groups: [][]kgo.Opt{{kgo.ConsumerGroup("classic")}}, coordinators: []string{"__consumer_offsets", "__transaction_state"},
		producer: m.Client(kgo.TransactionalID("work"), kgo.TransactionTimeout(limit), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())),
	}
	if m.options.Version == Kafka39 {
		return w
	}
	w.groups = append(w.groups, []kgo.Opt{kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())}, []kgo.Opt{kgo.ShareGroup("share")})
	w.coordinators = append(w.coordinators, "__share_group_state")
	resp := answerOf[*kmsg.IncrementalAlterConfigsResponse](m.java, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "share",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}})
	m.check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	return w
}

// across keeps a transaction open during a change. Then each group must get its records, and no older one.
func (w *mixedWork) across(change func()) {
	w.t.Helper()
	from := w.written
	w.check(w.producer.BeginTransaction())
	w.write()
	change()
	w.write()
	w.check(w.producer.EndTransaction(w.ctx, kgo.TryCommit))
	for _, group := range w.groups {
		w.read(from, group...)
	}
}

func (w *mixedWork) write() {
	w.t.Helper()
	var records []*kgo.Record
	for i := range int32(10) { // more than one fetch of a follower
		records = append(records, &kgo.Record{Topic: "work", Partition: i % 2, Key: []byte(strconv.Itoa(w.written)), Value: make([]byte, 300_000)})
		w.written++
	}
	w.check(w.producer.ProduceSync(w.ctx, records...).FirstErr())
}

func (w *mixedWork) read(from int, group ...kgo.Opt) {
	w.t.Helper()
	client := w.Client(append(slices.Clone(group), kgo.ConsumeTopics("work"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(pollInterval))...)
	defer client.Close()
	for seen := map[int]bool{}; len(seen) < w.written-from; w.check(w.ctx.Err()) {
		for _, r := range client.PollFetches(w.ctx).Records() {
			i, _ := strconv.Atoi(string(r.Key))
			if i < from || seen[i] {
				w.t.Fatalf("group %q gets record %d again", client.OptValue(kgo.ConsumerGroup), i)
			}
			seen[i] = true
			r.Ack(kgo.AckAccept)
		}
	}
	if client.OptValue(kgo.ConsumerGroup) != "" {
		w.check(client.CommitUncommittedOffsets(w.ctx))
	} else if group != nil {
		w.check(client.FlushAcks(w.ctx))
	}
}
