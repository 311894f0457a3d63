package redrive_test

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/redrive"
	"ottla/internal/testkit/clienttest"
)

// copyLetter writes a letter with a copy of the record "key=value" at an offset of partition 0.
func (r *rig) copyLetter(topic string, offset int, record string, headers ...string) {
	r.Helper()
	key, value, _ := strings.Cut(record, "=")
	letter := &kgo.Record{Topic: "dlq", Key: []byte(key), Value: []byte(value), Headers: client.ParseHeaders(append(headers,
		redrive.LetterTopic+"="+topic, redrive.LetterPartition+"=0", fmt.Sprint(redrive.LetterOffset, "=", offset), redrive.LetterGroup+"=g"))}
	r.Check(nil, r.Kafka.ProduceSync(r.Context(), letter).FirstErr())
	clienttest.Elapse(time.Millisecond)
}

// wantWarnings takes those of the plan, each as "code topic records".
func (r *rig) wantWarnings(o redrive.Options, want string) {
	r.Helper()
	var got []string
	o.Execute, o.Warn = false, func(all client.Warnings) {
		for _, w := range all {
			if w.Code != client.RecordsRepeated {
				got = append(got, fmt.Sprint(w.Code, " ", w.Topic, " ", w.Records))
			}
		}
	}
	r.redrive(o, " to copy")
	if strings.Join(got, ", ") != want {
		r.Errorf("the plan warns of %q, want %q", got, want)
	}
}

func (r *rig) wantEnd(topic string, partition int32, want int64) {
	r.Helper()
	r.Committed(topic)
	ends, err := r.Admin.ListEndOffsets(r.Context(), topic)
	r.Check(nil, err)
	if ends[topic][partition].Offset != want {
		r.Fatalf("%s [%d] ends at %d, want %d", topic, partition, ends[topic][partition].Offset, want)
	}
}

func TestRedriveLeavesAbortedRecords(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		producer := r.NewClient(kgo.TransactionalID("p"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionTimeout(10*patience))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			r.Check(nil, producer.BeginTransaction())
			r.Write(producer, "t", 0, fmt.Sprint("k=", end))
			r.Check(nil, producer.EndTransaction(r.Context(), end))
		}
		r.letter("g", "t", 0, 0, "")
		r.copyLetter("t", 0, "k=false")
		r.copyLetter("gone", 0, "k=false", "__dlq.errors.transaction=aborted")
		r.letter("g", "t", 0, 2, "")
		r.wantWarnings(redriveOf("g"), "dead_letters_skipped dlq 3")
		r.redrive(redriveOf("g"), "1 copied, 3 left out because their transaction was aborted")
		r.wantValues("t", "true true")

		r.Check(nil, producer.BeginTransaction())
		r.Write(producer, "t", 0, "k=open")
		r.copyLetter("t", 6, "k=open", "__dlq.errors.transaction=open")
		r.redrive(redriveOf("g"), "letter 0:4: the transaction of offset 6 of t [0] or an earlier one in that partition is still open")
		r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryAbort))
		r.redrive(redriveOf("g"), "0 copied, 1 left out")

		r.copyLetter("t", 99, "k=unknown", "__dlq.errors.transaction=open")
		r.redrive(redriveOf("g"), "--skip-missing")
		r.wantValues("t", "true true")
	})
}

func TestRedriveKeepsNewerValues(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 2, "cleanup.policy=compact")
		failed := []string{"changed=a", "deleted=b", "moved=c", "twice=d", "twice=e", "same=f"}
		r.Write(r.Kafka, "t", 1, "same=older")
		r.Write(r.Kafka, "t", 0, failed...)
		r.Write(r.Kafka, "t", 0, "changed=new", "deleted")
		r.Write(r.Kafka, "t", 1, "moved=new")
		for offset, record := range failed {
			r.copyLetter("t", offset, record)
		}
		r.letter("g", "t", 0, 0, "")
		r.wantWarnings(redriveOf("g"), "dead_letters_skipped dlq 5")
		r.redrive(redriveOf("g"), "2 copied, 5 left out because their key has a newer record")
		r.wantValues("t", "a b c d e f new  e f older new")
	})
}

// Compaction has removed the record, and later the tombstone.
func TestRedriveRevivesNoDeletedKey(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "cleanup.policy=compact", "delete.retention.ms=1000", "max.compaction.lag.ms=1000", "segment.ms=1000")
		r.Write(r.Kafka, "t", 0, "first=a", "k=b", "k")
		r.copyLetter("t", 1, "k=b")
		r.letter("g", "t", 0, 1, "")
		r.Await("compaction", func() bool {
			r.Write(r.Kafka, "t", 0, "other=x")
			return string(r.Committed("t")[1].Key) != "k"
		})
		r.redrive(redriveOf("g"), "0 copied, 2 left out because their key has a newer record")
	})
}

func TestRedriveToAnotherCompactedTopic(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.Create("to", 1, "cleanup.policy=compact")
		r.Write(r.Kafka, "to", 0, "k=older")
		for offset, record := range []string{"k=a", "k=b", "changed=c"} {
			r.Write(r.Kafka, "t", 0, record)
			r.copyLetter("t", offset, record)
		}
		r.Write(r.Kafka, "to", 0, "changed=new")
		o := redriveOf("g", "0:0")
		o.Target = "to"
		r.redrive(o, "1 copied")
		o.Letters = nil
		r.redrive(o, "1 copied, 1 left out because their key has a newer record") // the copy of a is not newer than b
		r.wantValues("to", "older new a b")
	})
}

func TestRedriveToAnotherCompactedTopicKeepsTheNewestValue(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.Create("to", 1, "cleanup.policy=compact")
		records := []string{"k=a", "k=b", "k=c", "k=d"}
		r.Write(r.Kafka, "t", 0, records...)
		o := redriveOf("g")
		o.Target = "to"
		for _, offsets := range [][]int{{2, 1}, {0, 3}} {
			for _, offset := range offsets {
				r.copyLetter("t", offset, records[offset])
			}
			r.wantWarnings(o, "dead_letters_skipped dlq 1")
			r.redrive(o, "1 copied, 1 left out because their key has a newer record")
		}
		r.wantValues("to", "c d")
	})
}

// The letter is one of Apache Kafka, which does not tell the transaction.
func TestRedriveWarnsOfARecordThatMayBeAborted(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.Write(r.Kafka, "t", 0, "k=plain")
		r.copyLetter("t", 98, "k=gone")
		r.redrive(redriveOf("g"), "1 copied")
		r.copyLetter("t", 99, "k=gone")
		r.copyLetter("t", 99, "k=gone", "__dlq.errors.transaction=none")
		r.copyLetter("t", 0, "k=plain")
		r.wantWarnings(redriveOf("g"), "aborted_records_exposed t 1")

		producer := r.NewClient(kgo.TransactionalID("p"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		r.Check(nil, producer.BeginTransaction())
		r.Write(producer, "t", 0, "k=aborted")
		r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryAbort))
		r.redrive(redriveOf("g"), "--allow-aborted")

		// The group may have got the record before this change.
		committed := client.ConfigChange{Set: map[string]string{"share.isolation.level": client.ReadCommitted}}
		r.Check(client.AlterConfigs(r.Context(), r.Kafka, kmsg.ConfigResourceTypeGroupConfig, []string{"g"}, committed))
		o := redriveOf("g")
		o.AllowAborted = true
		r.wantWarnings(o, "aborted_records_exposed t 1")
		r.redrive(o, "3 copied")
	})
}

func TestRefusedLetterMakesNoOtherRepeat(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "max.message.bytes=1000")
		r.Create("u", 1)
		r.letter("g", "t", 0, 0, "a")
		r.letter("g", "t", 0, 0, noise(3000))
		r.letter("g", "u", 0, 0, "b")
		r.letter("g", "t", 0, 0, "c")
		for range 2 {
			r.redrive(redriveOf("g"), "letter 0:1: t refuses it: MESSAGE_TOO_LARGE")
			r.wantValues("t", "a")
			r.wantValues("u", "b")
			r.wantEnd("u", 0, 2) // the copy and its marker, and nothing aborted
		}
		o := redriveOf("g")
		o.SkipRefused = true
		if result := r.redrive(o, "1 copied, 1 refused by the target"); !strings.Contains(fmt.Sprint(result.Warnings), "letter 0:1") {
			r.Errorf("warnings: %q", result.Warnings)
		}
		r.redrive(redriveOf("g"), "0 copied")
		r.wantValues("t", "a c")
	})
}

func TestRedriveCountsVanishedLetters(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		trim := func(before int64) {
			r.Check(r.Admin.DeleteRecords(r.Context(), kadm.OffsetsList{{Topic: "dlq", At: before}}.Offsets()))
		}
		r.letter("g", "t", 0, 0, "lost")
		r.letter("g", "t", 0, 0, "a")
		trim(1)
		r.redrive(redriveOf("g"), "1 copied; deleted before their turn: up to 1")
		trim(2)
		r.wantWarnings(redriveOf("g"), "")
		for _, value := range []string{"lost", "b", "lost", "c"} {
			r.copyLetter("t", 0, "k="+value, noTransaction)
		}
		r.redrive(redriveOf("g", "0:3"), "1 copied")
		trim(5)
		r.wantWarnings(redriveOf("g"), "dead_letters_skipped dlq 2")
		r.redrive(redriveOf("g"), "1 copied; deleted before their turn: up to 2")
		r.wantWarnings(redriveOf("g"), "")

		r.Recreate("dlq", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000", "segment.ms=1000")
		for _, record := range []string{"first=d", "k=lost", "k=lost", "k=e"} {
			r.copyLetter("t", 0, record)
		}
		r.Await("compaction", func() bool { return len(r.Committed("dlq")) == 2 })
		r.redrive(redriveOf("g"), "2 copied; deleted before their turn: up to 2")
	})
}

func TestRedriveKeepsCompression(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "max.message.bytes=10000")
		r.Write(r.NewClient(kgo.ProducerBatchCompression(kgo.GzipCompression())), "t", 0, "k="+strings.Repeat("x", 500_000))
		r.letter("g", "t", 0, 0, "")
		r.redrive(redriveOf("g"), "1 copied")
		if all := r.Committed("t"); all[1].Attrs.CompressionType() != all[0].Attrs.CompressionType() || len(all[1].Value) != 500_000 {
			r.Errorf("the copy has codec %d and %d bytes", all[1].Attrs.CompressionType(), len(all[1].Value))
		}
	})
}

// noise returns a text that compression does not shorten by half.
func noise(size int) string {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(rand.Text())
	}
	return text.String()
}

// A producer writes the key after the search for newer records, and before the copy.
func TestRedriveYieldsToAConcurrentWrite(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "cleanup.policy=compact")
		r.Write(r.Kafka, "t", 0, "k=old")
		r.copyLetter("t", 0, "k=old")
		overtake := sync.OnceFunc(func() { r.Write(r.Kafka, "t", 0, "k=new") })
		tapped := client.Cluster{Options: append(slices.Clone(r.Options), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := r.Net.Host("tapped").Dial(ctx, network, addr)
			return beforeProduce{conn, overtake}, err
		}))}
		if _, err := redrive.Run(r.Context(), tapped.Connect, redriveOf("g")); !strings.Contains(fmt.Sprint(err), "written to t meanwhile") {
			r.Errorf("error: %v", err)
		}
		r.redrive(redriveOf("g"), "0 copied, 1 left out because their key has a newer record")
		r.wantValues("t", "old new")
	})
}

type beforeProduce struct {
	net.Conn
	call func()
}

func (c beforeProduce) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Produce {
		c.call()
	}
	return c.Conn.Write(request)
}

// Release 0.4.0 promotes a topic without its former id, and its mirror has copied the progress.
func TestRedriveDoubtsTheProgressOfAnUnknownTopic(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.letter("g", "t", 0, 0, "a")
		copied := kadm.OffsetsList{{Topic: "dlq", At: 1, LeaderEpoch: -1, Metadata: "redrive AAAAAAAAAAAAAAAAAAAAAQ"}}
		r.Check(nil, r.Admin.CommitAllOffsets(r.Context(), redrive.ProgressGroup("g"), copied.Offsets()))
		r.redrive(redriveOf("g"), "redriven before")
	})
}

func TestRedriveOfManyLettersAroundARefusedOne(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		const letters = 2500
		r.Create("dlq", 1)
		r.Create("t", 1, "max.message.bytes=1000")
		r.Create("u", 1)
		r.letter("g", "t", 0, 0, noise(3000))
		for range letters {
			r.letter("g", "u", 0, 0, "x")
		}
		for range 4 {
			r.redrive(redriveOf("g"), "letter 0:0: t refuses it")
		}
		o := redriveOf("g")
		o.SkipRefused = true
		r.redrive(o, "1 refused")
		r.wantValues("u", strings.TrimSpace(strings.Repeat("x ", letters)))
	})
}
