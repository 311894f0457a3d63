package cli

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/record"
	"ottla/ottlatest"
)

func TestTxnCommands(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{
		"transaction.state.log.num.partitions": "1", "transaction.partition.verification.enable": "false", "ottla.transaction.hanging": "report",
	}))
	want := func(args, input string, code int, output string) {
		t.Helper()
		s := Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}, In: strings.NewReader(input)}
		got, out, errs := run(t, s, strings.Fields(args+" --timeout 1m")...)
		if got != code || !regexp.MustCompile(output).MatchString(out+errs) {
			t.Fatalf("%s: exit %d, %q; want %d and %s", args, got, out+errs, code, output)
		}
	}
	want("txn hanging", "", 0, `HANGING\n$`)
	want("topic create t h -p 1", "", 0, "")
	want("produce t --transactional-id job --acks 1", "", 2, "idempot")
	want("produce t --transactional-id job", "a\nb\n", 0, "2 of 2 records")
	want("produce t --transactional-id job -J", `{"payload":"lost"}`+"\nnonsense\n", 1, `(?s)0 of 1 record.*the transaction is aborted`)

	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.ClientID("billing"), kgo.TransactionalID("job"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("open")}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	want("txn list --state Ongoing", "", 0, `\njob +Ongoing`)
	want("txn list --state Empty", "", 0, `COORDINATOR\n$`)
	want("txn describe job nobody", "", 1, `(?s)job +Ongoing.*10m0s.*t:0\n.*nobody: TRANSACTIONAL_ID_NOT_FOUND`)
	want("topic describe t --lso", "", 0, `\nt +0 +5 .* job +billing@127.0.0.1 +20.* false\n`)
	want("consume t -e --isolation read_committed", "", 0, "^a\nb\nottla: partition 0 ends at offset 5, not 6: a transaction is open\n$")
	want("txn abort -t t -p 0 --first-offset 5", "", 1, "is not hanging")
	want("txn abort job -t t", "", 2, "give a transactional id")

	// Without verification an old client can write outside any transaction.
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 7}})
	b.Append(time.Now().UnixMilli(), nil, []byte("hangs"))
	batch, _ := b.Build()
	stray := version11{&kmsg.ProduceRequest{TransactionID: new("stray"), Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "h", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}}
	if _, err := cl.SeedBrokers()[0].Request(t.Context(), stray); err != nil {
		t.Fatal(err)
	}
	want("txn hanging", "", 0, `HANGING\nh +0 +0 +7 .* billing@.* true\n$`)
	want("txn abort -t h -p 0 --first-offset 1", "", 1, "no open transaction")
	want("txn abort -t h -p 0 --first-offset 0", "", 0, "aborted the transaction of producer 7")
	want("txn hanging --format json", "", 0, `"transactions": \[\]`)

	want("txn abort job", "", 0, "fenced")
	want("txn abort job", "", 1, "its state is Empty")
	if err := cl.EndTransaction(t.Context(), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("commit after the abort: %v", err)
	}
	want("consume t -e --isolation read_committed", "", 0, "^a\nb\n$")
	want("bench txn load --producers 2 -p 3 --records-per-txn 3 --records 30 --duration 0 --format json", "", 0, `"requests": 10,`)
	want("bench txn load --records 2 --duration 0", "", 0, `(?s)latency of a transaction.*\nof its commit +[0-9]`)
	want("bench txn load --records 3 --duration 0 --format json", "", 0, `"commit_ms": {\s+"of": "commit",\s+"count": 3,`)
	want("bench txn load --rate 10 --records 3 --duration 0 --format json", "", 0, `"seconds": (0\.[2-9]|[1-9])`) // the third is due after 0.2 s
	want("bench consume t --once --duration 0", "", 0, "^7 records")                                              // it ends with a marker
}

type version11 struct{ *kmsg.ProduceRequest }

func (version11) MaxVersion() int16 { return 11 }
