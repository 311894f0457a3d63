package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *cluster) sendLettersToDLQ() {
	c.connect(1).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{
		"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.t", "errors.deadletterqueue.copy.record.enable": "true",
	})
	c.settle()
}

// reject has a member reject n records of t, and leave.
func (c *cluster) reject(t *testing.T, n int) {
	member := c.queueClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	defer member.Close()
	for n > 0 {
		for r := range member.PollFetches(t.Context()).RecordsAll() {
			r.Ack(kgo.AckReject)
			n--
		}
	}
	c.world(1).must(member.FlushAcks(t.Context()))
}

// letters waits for n letters.
func (c *cluster) letters(n int) (all []*kgo.Record) {
	reader := c.queueClient(kgo.ConsumeTopics("dlq.t"))
	defer reader.Close()
	c.await("the letters", func() bool {
		all = append(all, reader.PollFetches(nil).Records()...) //nolint:staticcheck // without a context it does not wait
		return len(all) >= n
	})
	return all
}

func TestDeadLettersResumeWithoutAFetch(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 2, 3, 1)
		c.sendLettersToDLQ()
		c.connect(2).mustProduce("t", 0, "bad")
		c.reject(t, 1)
		c.stop(2)
		c.await("a warning of the new leader", func() bool {
			return strings.Contains(fmt.Sprint(c.nodes[3].warnings()), "topic dlq.t does not exist")
		})
		c.start(2)
		c.connect(1).mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
		if got := c.letters(1)[0]; string(got.Value) != "bad" {
			t.Errorf("the letter has %q", got.Value)
		}
	})
}

func TestDeadLettersStayCompressed(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true", "max.message.bytes", "10000")
		c.sendLettersToDLQ()
		producer := c.queueClient(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.GzipCompression()))
		defer producer.Close()
		sizes := []int{1000, 500_000, 2000}
		for _, size := range sizes {
			c.world(1).must(producer.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, size))).FirstErr())
		}
		c.reject(t, len(sizes))
		for i, letter := range c.letters(len(sizes)) {
			if letter.Attrs.CompressionType() != uint8(kgo.CodecGzip) || len(letter.Value) != sizes[i] {
				t.Errorf("letter %d has codec %d and %d bytes", i, letter.Attrs.CompressionType(), len(letter.Value))
			}
		}
	})
}

func TestDeadLettersTellTheirTransaction(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
		c.sendLettersToDLQ()
		c.connect(1).mustProduce("t", 0, "none")
		producer := c.queueClient(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("p"))
		defer producer.Close()
		for _, outcome := range []string{"aborted", "committed", "open"} {
			c.world(1).must(producer.BeginTransaction())
			c.world(1).must(producer.ProduceSync(t.Context(), kgo.StringRecord(outcome)).FirstErr())
			if outcome != "open" {
				c.world(1).must(producer.EndTransaction(t.Context(), outcome == "committed"))
			}
		}
		c.reject(t, 4)
		for _, letter := range c.letters(4) {
			if !slices.ContainsFunc(letter.Headers, func(h kgo.RecordHeader) bool {
				return h.Key == "__dlq.errors.transaction" && string(h.Value) == string(letter.Value)
			}) {
				t.Errorf("the letter of %s has the headers %s", letter.Value, letter.Headers)
			}
		}
	})
}
