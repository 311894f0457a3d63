package rest

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// queuePage builds the response to a receive. Each offset that a leader has locked ends in one way:
//
//   - as a record of the page;
//   - as unreadable. That counts as a delivery, so the record cannot block the queue;
//   - as a gap, if it has no record for an application;
//   - given back, if the response has no room for it or will not be sent.
type queuePage struct {
	page       *page
	unreadable []object
	// stop is why no further record is taken.
	stop error
	// decompressed counts the bytes of all batches.
	decompressed int
}

func (q *queuePage) empty() bool { return q.page.records == 0 && len(q.unreadable) == 0 }

// add adds the locked records of a partition. It returns the acknowledgements of those that it leaves out.
func (q *queuePage) add(at client.Partition, h holding, got *kmsg.ShareFetchResponseTopicPartition) (unsent []ackBatch) {
	const gap = 0
	if q.empty() {
		q.decompressed = 0
	}
	from := batches{queuePage: q, at: at, rest: got.Records}
	for _, locked := range got.AcquiredRecords {
		for offset := locked.FirstOffset; offset <= locked.LastOffset; offset++ {
			var r *kgo.Record
			err := q.stop
			if err == nil {
				r, err = from.find(offset)
			}
			if r != nil {
				err = q.addRecord(r, receipt{h, offset}, locked.DeliveryCount)
			}
			switch code := codeOf(err); {
			case err == nil && r == nil:
				unsent = append(unsent, ackOf(offset, gap))
			case err == nil:
			case code == undecodable, code == tooLarge && q.empty():
				q.unreadable = append(q.unreadable, object{
					"topic": at.Topic, "partition": at.Number, "offset": offset,
					"deliveries": locked.DeliveryCount, "receipt": receipt{h, offset}.String(), "message": err.Error(),
				})
			default:
				q.stop, unsent = err, append(unsent, ackOf(offset, protocol.GiveBack))
			}
		}
	}
	return unsent
}

func (q *queuePage) addRecord(r *kgo.Record, of receipt, deliveries int16) error {
	if err := q.page.item(r); err != nil {
		return err
	}
	out := appendInt(bytes.TrimSuffix(q.page.out, []byte("}")), `,"deliveries":`, int64(deliveries))
	q.page.out = append(appendString(append(out, `,"receipt":`...), of.String()), '}')
	return nil
}

// batches decodes the record batches of a partition, one at a time.
type batches struct {
	*queuePage
	at   client.Partition
	rest []byte

	// The current batch has the offsets below end. records are those not yet passed.
	end     int64
	records []*kgo.Record
	err     error
}

// find returns the record at an offset, nil if there is none. Offsets must ascend.
func (b *batches) find(offset int64) (*kgo.Record, error) {
	for offset >= b.end {
		batch, rest, err := record.Next(b.rest)
		if err != nil {
			return nil, b.undecodable(offset, err)
		}
		b.rest, b.end = rest, batch.NextOffset()
		b.records, b.err = b.decode(batch, offset)
	}
	for len(b.records) > 0 && b.records[0].Offset < offset {
		b.records = b.records[1:]
	}
	if len(b.records) == 0 || b.records[0].Offset > offset {
		return nil, b.err
	}
	return b.records[0], nil
}

func (b *batches) decode(batch record.Batch, from int64) ([]*kgo.Record, error) {
	if err := b.page.call.reserve(len(batch)); err != nil {
		return nil, err
	}
	d := &decompressor{call: b.page.call, bytes: b.decompressed}
	o := kgo.ProcessFetchPartitionOpts{Topic: b.at.Topic, Partition: b.at.Number, Offset: from}
	parsed, _ := kgo.ProcessFetchPartition(o, &kmsg.FetchResponseTopicPartition{Partition: b.at.Number, RecordBatches: batch}, d, nil)
	switch b.decompressed = d.bytes; {
	case d.refusal != nil:
		return nil, d.refusal
	case parsed.Err != nil:
		return nil, b.undecodable(from, parsed.Err)
	}
	return parsed.Records, nil
}

func (b *batches) undecodable(offset int64, cause error) error {
	return undecodable.errorf("the batch with offset %d of partition %d of topic %s cannot be read: %v. Use a share consumer, or reject the receipt",
		offset, b.at.Number, b.at.Topic, cause)
}
