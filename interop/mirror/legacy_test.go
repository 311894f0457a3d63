package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// Consumers read the same from a source with the formats before Kafka 0.11 and from its mirror.
func TestOldMessageFormats(t *testing.T) {
	from, to := newKafka28(t).up(), newOttla(t, 1).up()
	kcat := target.Program(t, "kcat")
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()}
	formats := []struct {
		version, timestamps string
		magic               byte
	}{{"0.9.0", "CreateTime", 0}, {"0.10.2", "CreateTime", 1}, {"0.10.2", "LogAppendTime", 1}}
	const rounds, perRound = 3, 10

	var topics []string
	for id, codec := range codecs {
		producer := from.Client(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec))
		for _, f := range formats {
			topic := fmt.Sprintf("magic%d-codec%d-%s", f.magic, id, f.timestamps)
			topics = append(topics, topic)
			_, err := from.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"message.format.version": &f.version, "message.timestamp.type": &f.timestamps}, topic)
			from.check(err)
			for round := range rounds {
				records := []*kgo.Record{{Topic: topic, Key: []byte("deleted")}, {Topic: topic, Value: []byte{}}}
				for i := len(records); i < perRound; i++ {
					records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: fmt.Append(nil, strings.Repeat("old", 100), round, i)})
				}
				from.check(producer.ProduceSync(t.Context(), records...).FirstErr())
			}
			if last := from.batches(topic, 0, rounds*perRound-1)[0]; last[atMagic] != f.magic || int(last[atMagic+1]&7) != id {
				t.Fatalf("the source stores %s as %x", topic, last)
			}
		}
	}

	to.run("ottla mirror create old --from " + from.bootstrap())
	read := func(c *cluster, topic string) []string {
		out, err := c.try(kcat + ` -C -e -q -X check.crcs=true -X fetch.wait.max.ms=10 -f '%o %T %K %k %S %s\n' -b ` + c.bootstrap() + " -t " + topic)
		c.check(err)
		return strings.Split(strings.TrimSpace(out), "\n")
	}
	to.await("ottla mirror promote old")
	to.run("ottla mirror verify old")
	to.run("ottla mirror promote old --execute")
	to.Kill(to.Nodes...)
	to.up()
	for _, topic := range topics {
		want := read(from, topic)
		for i := 0; i < len(want) && strings.HasPrefix(topic, "magic0"); i++ {
			want[i] = strings.Replace(want[i], " 0 ", " -1 ", 1) // librdkafka gives such a message the time 0, where a batch says -1 for none
		}
		if err := sameItems(read(to, topic), want); err != nil || len(want) != rounds*perRound {
			t.Errorf("%s, with %d records in the source: %v", topic, len(want), err)
		}
	}
}
