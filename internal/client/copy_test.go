package client_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// It leaves out zstd: the finalizer of franz-go's decoder cannot run outside the bubble.
func TestCopyKeepsTheCompression(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()} {
			from, to := fmt.Sprint("from", i), fmt.Sprint("to", i)
			r.Create(from, 1)
			r.Create(to, 1)
			producer := r.NewClient(kgo.ProducerBatchCompression(codec))
			r.Check(nil, producer.ProduceSync(r.Context(), &kgo.Record{Topic: from, Value: make([]byte, 10_000)}).FirstErr())
			r.Check(client.Copy(r.Context(), r.Connect, r.Connect, client.CopyOptions{Source: from, Target: to, Span: client.Span{From: client.AtStart}, Timeout: patience}))
			if got := r.Committed(to)[0].Attrs.CompressionType(); int(got) != i {
				r.Errorf("the codec %d became %d", i, got)
			}
		}
	})
}

func TestNewestPrefersTheKeyAsItIsGiven(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1)
		for _, key := range []string{`7`, `"7"`, `eve`, `"eve"`, `"8"`} {
			r.Check(nil, r.Kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte("v")}).FirstErr())
		}
		for given, want := range map[string]string{`7`: `7`, `"7"`: `"7"`, `eve`: `eve`, `8`: `"8"`} {
			found, err := client.Newest(r.Context(), r.Kafka, client.KeyQuery{Topic: "t", Key: client.Key{Bytes: []byte(given), JSON: true}, Timeout: patience})
			r.Check(nil, err)
			if string(found.Record.Key) != want {
				r.Errorf("%s has found the key %s", given, found.Record.Key)
			}
		}
	})
}
