package txn

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// tour runs the tour with one library. name is its topic, group and transactional id.
type tour func(t *testing.T, addr, name string) (printed []string)

func program(find func(testing.TB, string) clients.Command, file string) tour {
	return func(t *testing.T, addr, name string) []string {
		return strings.Fields(run(t, find(t, file), addr, name))
	}
}

// TestTour takes each library through four transactions:
//
//  1. "first" and offset 1 are committed.
//  2. "aborted" and offset 2 are aborted.
//  3. "zombie" and offset 3 are open when a second producer starts. The commit is fenced.
//  4. The second producer commits "last".
//
// Then the library reads the topic with read_committed.
func TestTour(t *testing.T) {
	b := target.Start(t, target.Options{Set: single})
	admin := kadm.NewClient(connect(t, b.Addr))
	// Load both coordinators: kafkajs does not retry each step.
	producer(t, b.Addr, "warm")
	_, err := admin.FetchOffsets(patiently(t), "warm")
	must(t, err)
	for name, tour := range map[string]tour{
		"franz-go":     franzTour,
		"sarama":       saramaTour,
		"java":         program(clients.Java, "TxnTour"),
		"librdkafka":   program(clients.Python, "txn_confluent.py"),
		"kafka-python": program(clients.Python, "txn_kafkapython.py"),
		"aiokafka":     program(clients.Python, "txn_aio.py"),
		"kafkajs":      program(clients.Node, "txn_kafkajs.cjs"),
	} {
		t.Run(name, func(t *testing.T) {
			create(t, b.Addr, 1, name)
			if got := tour(t, b.Addr, name); !slices.Equal(got, []string{"fenced", "first", "last"}) {
				t.Errorf("got %q", got)
			}
			offsets, err := admin.FetchOffsets(patiently(t), name)
			if got := offsets[name][0].At; err != nil || got != 1 {
				t.Errorf("the offset is %d, %v", got, err)
			}
		})
	}
}

func producer(t *testing.T, addr, name string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client := connect(t, addr, append(opts, kgo.TransactionalID(name), kgo.DefaultProduceTopic(name), kgo.TransactionTimeout(10*time.Minute))...)
	_, _, err := client.ProducerID(patiently(t))
	must(t, err)
	return client
}

// write begins a transaction with one record.
func write(t *testing.T, client *kgo.Client, value string) {
	t.Helper()
	must(t, client.BeginTransaction())
	ctx, r := patiently(t), kgo.StringRecord(value)
	must(t, client.ProduceSync(ctx, r).FirstErr())
	// franz-go 1.22 turns a commit into an abort until it lists the partition.
	for ; ; time.Sleep(time.Millisecond) {
		if leader, _, _ := client.PartitionLeader(r.Topic, r.Partition); leader >= 0 {
			return
		}
		must(t, ctx.Err())
	}
}

// franzTour reads its own record: franz-go commits only offsets that it has consumed.
func franzTour(t *testing.T, addr, name string) (printed []string) {
	ctx := patiently(t)
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(addr), kgo.TransactionalID(name), kgo.DefaultProduceTopic(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name))
	must(t, err)
	defer session.Close()
	for _, value := range []string{"first", "aborted"} {
		write(t, session.Client(), value)
		must(t, session.PollRecords(ctx, 1).Err())
		_, err = session.End(ctx, value == "first")
		must(t, err)
	}
	write(t, session.Client(), "zombie")
	successor := producer(t, addr, name)
	if errors.Is(session.Client().EndTransaction(ctx, kgo.TryCommit), kerr.ProducerFenced) {
		printed = append(printed, "fenced")
	}
	write(t, successor, "last")
	must(t, successor.EndTransaction(ctx, kgo.TryCommit))
	return append(printed, reader(t, addr, name)(2)...)
}

func saramaTour(t *testing.T, addr, name string) (printed []string) {
	cfg := sarama.NewConfig()
	cfg.Version, cfg.Net.MaxOpenRequests, cfg.Consumer.IsolationLevel = sarama.MaxVersion, 1, sarama.ReadCommitted
	cfg.Producer.Idempotent, cfg.Producer.RequiredAcks, cfg.Producer.Return.Successes, cfg.Producer.Transaction.ID = true, sarama.WaitForAll, true, name
	start := func() sarama.SyncProducer {
		p, err := sarama.NewSyncProducer([]string{addr}, cfg)
		must(t, err)
		t.Cleanup(func() { p.Close() })
		return p
	}
	write := func(p sarama.SyncProducer, value string, offset int64) sarama.SyncProducer {
		must(t, p.BeginTxn())
		_, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder(value)})
		must(t, err)
		if offset > 0 {
			must(t, p.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{name: {{Offset: offset}}}, name))
		}
		return p
	}
	old := start()
	must(t, write(old, "first", 1).CommitTxn())
	must(t, write(old, "aborted", 2).AbortTxn())
	write(old, "zombie", 3)
	successor := start()
	if err := old.CommitTxn(); errors.Is(err, sarama.ErrProducerFenced) || errors.Is(err, sarama.ErrInvalidProducerEpoch) {
		printed = append(printed, "fenced")
	}
	must(t, write(successor, "last", 0).CommitTxn())
	consumer, err := sarama.NewConsumer([]string{addr}, cfg)
	must(t, err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(name, 0, 0)
	must(t, err)
	defer partition.Close()
	for range 2 {
		select {
		case m := <-partition.Messages():
			printed = append(printed, string(m.Value))
		case <-patiently(t).Done():
		}
	}
	return printed
}

// A producer commits with Ottla what it began with Kafka, and the other way round. Both write the
// same records to __transaction_state.
func TestHandOver(t *testing.T) {
	if !target.Long() {
		t.Skip("long form only")
	}
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Set: single})
	create(t, kafka.Addr, 1, "t")
	client := producer(t, kafka.Addr, "t", kgo.RetryTimeout(time.Minute))
	commit := func() { must(t, client.EndTransaction(patiently(t), kgo.TryCommit)) }
	write(t, client, "0")
	commit()
	write(t, client, "1")
	must(t, kafka.Stop())
	ottla, err := target.TakeOver(t, kafka)
	must(t, err)
	must(t, ottla.Up())
	commit()
	write(t, client, "2")
	must(t, ottla.Stop())
	must(t, kafka.Up())
	commit()
	if got := reader(t, kafka.Addr, "t")(3); !slices.Equal(got, []string{"0", "1", "2"}) {
		t.Errorf("got %q", got)
	}
	// Empty and Ongoing, then Prepare, Complete and Ongoing of Kafka, then those of Ottla.
	records := reader(t, kafka.Addr, "__transaction_state")(8)
	fixed := func(v string) string { // without epoch and timestamps; the tagged fields have 15 bytes
		return v[:10] + v[12:len(v)-31] + v[len(v)-15:]
	}
	for i := 2; i < 5; i++ {
		if fixed(records[i]) != fixed(records[i+3]) {
			t.Errorf("Kafka wrote\n%x, Ottla\n%x", records[i], records[i+3])
		}
	}
}

func TestKafkasTools(t *testing.T) {
	if !target.Full() {
		t.Skip("full form only")
	}
	b := target.Start(t, target.Options{Set: single})
	create(t, b.Addr, 1, "t")
	write(t, producer(t, b.Addr, "t"), "open")
	for _, c := range []struct{ class, args, want string }{
		{"TransactionsCommand", "list", `\nt\s.*Ongoing`},
		{"TransactionsCommand", "describe --transactional-id t", `Ongoing\s+600000.*t-0`},
		{"TransactionsCommand", "find-hanging --topic t --max-transaction-timeout 0", `^Topic.*\n$`},
		{"TransactionsCommand", "abort --topic t --partition 0 --start-offset 0", `^$`},
		{"TransactionsCommand", "describe-producers --topic t --partition 0", `None`},
		{"TransactionsCommand", "forceTerminateTransaction --transactionalId t", `^$`},
		{"consumer.ConsoleConsumer", "--topic __transaction_state --from-beginning --max-messages 4 --formatter org.apache.kafka.tools.consumer.TransactionLogMessageFormatter", `"transactionStatus":5`},
	} {
		out := run(t, tool(t, "tools."+c.class), strings.Fields("--bootstrap-server "+b.Addr+" "+c.args)...)
		if !regexp.MustCompile(c.want).MatchString(out) {
			t.Errorf("%s: %q, want %s", c.args, out, c.want)
		}
	}
}
