package interop

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// durableQueue is a broker with one producer, which waits for flushes, and one worker, which acknowledges each record.
type durableQueue struct {
	name string
	pid  int
	send func(value []byte)
	// work returns when it has acknowledged n records.
	work func(ctx context.Context, n int) error
}

// cpuPerRecord passes records of 100 bytes through the queue, and returns the broker's CPU time for each.
func (q durableQueue) cpuPerRecord(t *testing.T, rate, n int) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	before, errBefore := target.CPUSeconds(q.pid)
	done := make(chan error, 1)
	go func() { done <- q.work(ctx, n) }()
	ticks := time.Tick(10 * time.Millisecond)
	for began, sent := time.Now(), 0; sent < n; <-ticks {
		for ; sent < min(n, int(time.Since(began).Seconds()*float64(rate))); sent++ {
			q.send(fmt.Appendf(nil, "%-100d", sent))
		}
	}
	errWork := <-done
	after, errAfter := target.CPUSeconds(q.pid)
	if err := cmp.Or(errBefore, errWork, errAfter); err != nil {
		t.Fatalf("%s: %v", q.name, err)
	}
	return time.Duration((after - before) / float64(n) * float64(time.Second))
}

// TestBenchQueues prints the comparison of docs/messaging.md.
func TestBenchQueues(t *testing.T) {
	if os.Getenv("OTTLA_BENCH") != "queues" {
		t.Skip("only with OTTLA_BENCH=queues, after scripts/peers.sh rabbitmq")
	}
	const rate = 5000
	var rabbit time.Duration
	for _, q := range append([]durableQueue{quorumQueue(t)}, shareQueues(t)...) {
		q.cpuPerRecord(t, rate, 2*rate) // warms it
		cpu := q.cpuPerRecord(t, rate, 10*rate)
		rabbit = cmp.Or(rabbit, cpu)
		t.Logf("%s: %v of CPU a record at %d records/s, %.2f of RabbitMQ's", q.name, cpu, rate, float64(cpu)/float64(rabbit))
	}
}

// shareQueues are a share group on a node with its defaults, without and with a delay topic before it.
func shareQueues(t *testing.T) (queues []durableQueue) {
	b := target.Start(t, target.Options{Kind: target.Ottla})
	createDelayTopic(t, b.Addr)
	configureQueue(t, b, map[string]string{"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"})
	producer, worker := queueClient(t, b, kgo.ProducerBatchCompression(kgo.NoCompression())), queueClient(t, b, kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
	t.Cleanup(producer.Close)
	t.Cleanup(worker.Close)
	work := func(ctx context.Context, n int) error {
		for n > 0 && ctx.Err() == nil {
			for r := range worker.PollFetches(ctx).RecordsAll() {
				r.Ack(kgo.AckAccept)
				n--
			}
		}
		return cmp.Or(worker.FlushAcks(ctx), ctx.Err())
	}
	for _, topic := range []string{"jobs", "later"} {
		send := func(value []byte) {
			producer.Produce(t.Context(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		queues = append(queues, durableQueue{"Ottla, written to " + topic, b.PID(), send, work})
	}
	return queues
}

func quorumQueue(t *testing.T) durableQueue {
	pid, connect := startRabbitMQ(t)
	producer, worker := connect(), connect()
	_, errDeclare := producer.QueueDeclare("jobs", true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	errConfirm, errPrefetch := producer.Confirm(false), worker.Qos(2000, 0, false)
	deliveries, errConsume := worker.Consume("jobs", "", false, false, false, false, nil)
	if err := cmp.Or(errDeclare, errConfirm, errPrefetch, errConsume); err != nil {
		t.Fatal(err)
	}
	send := func(value []byte) {
		if err := producer.PublishWithContext(t.Context(), "", "jobs", false, false, amqp.Publishing{Body: value, DeliveryMode: amqp.Persistent}); err != nil {
			t.Fatal(err)
		}
	}
	// One acknowledgement covers 50 records, as that of a share consumer covers a fetch.
	work := func(ctx context.Context, n int) (err error) {
		for ; n > 0 && err == nil; n-- {
			select {
			case d := <-deliveries:
				if n%50 == 1 {
					err = d.Ack(true)
				}
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return err
	}
	return durableQueue{"RabbitMQ", pid, send, work}
}

// startRabbitMQ runs the unpacked packages with all their ports on loopback.
func startRabbitMQ(t *testing.T) (pid int, connect func() *amqp.Channel) {
	lib, dir := target.Installed(t, "rabbitmq", "usr", "lib"), t.TempDir()
	var ports [3]int
	for i := range ports {
		ports[i], _ = target.FreePort() // 0 fails below
	}
	conf := fmt.Sprintf("listeners.tcp.1 = 127.0.0.1:%d\ndistribution.listener.interface = 127.0.0.1\n", ports[0])
	scripts, _ := filepath.Glob(lib + "/rabbitmq/lib/*/sbin/rabbitmq-server")
	if err := os.WriteFile(dir+"/rabbitmq.conf", []byte(conf), 0o600); err != nil || len(scripts) != 1 {
		t.Fatal(scripts, err)
	}
	var b *target.Broker
	for _, program := range []string{"epmd", scripts[0]} {
		var err error
		if b, err = target.Spawn("env", "PATH="+lib+"/erlang/bin:"+os.Getenv("PATH"), "HOME="+dir, "ERL_EPMD_ADDRESS=127.0.0.1",
			fmt.Sprint("ERL_EPMD_PORT=", ports[1]), fmt.Sprint("RABBITMQ_DIST_PORT=", ports[2]), "RABBITMQ_NODENAME=bench@localhost",
			"RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq.conf", "RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir,
			"RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins", "RUNNING_UNDER_SYSTEMD=true", program); err != nil { // the last keeps the pid
			t.Fatal(err)
		}
		t.Cleanup(b.Kill)
	}
	return b.PID(), func() *amqp.Channel {
		for began, ticks := time.Now(), time.Tick(200*time.Millisecond); time.Since(began) < time.Minute; <-ticks {
			if conn, err := amqp.Dial(fmt.Sprintf("amqp://guest:guest@127.0.0.1:%d/", ports[0])); err == nil {
				t.Cleanup(func() { _ = conn.Close() })
				if channel, err := conn.Channel(); err == nil {
					return channel
				}
			}
		}
		t.Fatalf("RabbitMQ does not start:\n%s", b.Log())
		return nil
	}
}
