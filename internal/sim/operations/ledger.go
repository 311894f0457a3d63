package operations

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const bookingGroup = "bank.booking"

// bookPayments copies payments to the ledger exactly once. Only the group's offsets say where it goes on.
func (w *world) bookPayments(p *producers) {
	var offsets kadm.OffsetResponses
	eventually(payments, func() (err error) {
		offsets, err = kadm.NewClient(w.site.client(teamOf(payments))).FetchOffsets(kadm.RequireStable(context.Background()), bookingGroup)
		return cmp.Or(err, offsets.Error())
	})
	t := w.topics[payments]
	var unread []record
	for _, r := range t.stored() { // this round has just read them
		if committed, found := offsets.Lookup(payments, r.partition); !found || r.offset >= committed.At {
			unread = append(unread, r)
		}
	}
	if len(unread) == 0 {
		return
	}
	inTransaction(p.transactional(ledger), true, ledger, func(cl *kgo.Client) {
		next := map[int32]int64{}
		for _, r := range unread {
			t.handle(bookingGroup, r.position, r.message)
			w.send(cl, ledger, r.message)
			next[r.partition] = r.offset + 1
		}
		eventually(payments, func() error { return commitOffsets(cl, t, next) })
	})
}

// commitOffsets adds the offsets to the open transaction.
func commitOffsets(cl *kgo.Client, t *topic, next map[int32]int64) error {
	ctx := context.Background()
	producer, epoch, err := cl.ProducerID(ctx)
	if err != nil {
		return err
	}
	offsets := kmsg.TxnOffsetCommitRequestTopic{Topic: t.name, TopicID: t.id}
	for partition, offset := range next {
		offsets.Partitions = append(offsets.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: partition, Offset: offset, LeaderEpoch: -1})
	}
	req := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: transactionalID(ledger), ProducerID: producer, ProducerEpoch: epoch,
		Group: bookingGroup, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{offsets},
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}
