package examples

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

func TestGo(t *testing.T) {
	checkLanguage(t, "go", goProgram(t, "producer"), goProgram(t, "consumer"))
}

func TestPython(t *testing.T) {
	python := filepath.Join(filepath.Dir(target.Installed(t, "example-python", ".stamp")), "bin", "python")
	checkLanguage(t, "python", []string{python, "producer.py"}, []string{python, "consumer.py"})
}

func TestPythonWorkersKeepTheSequence(t *testing.T) {
	python := filepath.Join(filepath.Dir(target.Installed(t, "example-python", ".stamp")), "bin", "python")
	checkWorker(t, "python", []string{python, "producer.py"}, []string{python, "worker.py"})
}

func TestJavaWorkersKeepTheSequence(t *testing.T) {
	if !target.Long() {
		t.Skip("it starts two more JVMs; OTTLA_TEST=long runs it")
	}
	checkWorker(t, "java", java(t, "example-java", "OrderProducer.java"), java(t, "example-java", "OrderWorker.java"))
}

// checkWorker lets the milk of customer 2 fail twice. That customer's salt must wait for it.
func checkWorker(t *testing.T, language string, producer, worker []string) {
	t.Parallel()
	ottla, err := target.Binary()
	must(t, err)
	s := newShop(t, filepath.Join(examples, language))
	s.ended(s.start(ottla, "group", "config", "shipping", "-b", s.addr,
		"--set", "share.auto.offset.reset=earliest", "--set", "ottla.share.retry.backoff.ms=100", "--set", "ottla.share.order=key"), 0)
	s.ended(s.start(producer...), 0)
	p := s.start(worker...)
	s.await(p, func() error {
		if shipped := strings.Count(p.out.Tail(100), "shipped"); shipped < len(orders) {
			return fmt.Errorf("%d orders are shipped", shipped)
		}
		return nil
	})
	shipped := s.stop(p)
	if milk, salt := slices.Index(shipped, "shipped "+orders[1]), slices.Index(shipped, "shipped "+orders[4]); len(shipped) != len(orders) || milk < 0 || salt < milk {
		t.Errorf("the worker printed %q", shipped)
	}
	must(t, says(&p.log, "order 2 failed in delivery 2"))
}

func TestJava(t *testing.T) {
	checkLanguage(t, "java", java(t, "example-java", "OrderProducer.java"), java(t, "example-java", "OrderConsumer.java"))
}

func checkLanguage(t *testing.T, language string, producer, consumer []string) {
	t.Parallel()
	s, group := newShop(t, filepath.Join(examples, language)), "billing-"+language
	s.checkProducer(producer)
	s.checkConsumer(consumer, group)
	s.checkBadOrder(consumer, group)
	s.checkRefusedOrder(producer)
}

// checkProducer compares what the producer prints with what the topic holds.
func (s *shop) checkProducer(producer []string) {
	printed := s.ended(s.start(producer...), 0)
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	var stored, places []string
	for len(stored) < len(orders) {
		fetches := s.client.PollFetches(ctx)
		must(s.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			var o struct {
				ID             int
				Customer, Item string
			}
			must(s.t, json.Unmarshal(r.Value, &o))
			// All languages must agree with Java's partitioner.
			partition := kgo.StickyKeyPartitioner(nil).ForTopic(r.Topic).Partition(&kgo.Record{Key: []byte(o.Customer)}, 3)
			stored = append(stored, fmt.Sprintf("order %d: %s for %s", o.ID, o.Item, r.Key))
			places = append(places, fmt.Sprintf("wrote %s to partition %d at offset %d", o.Customer, partition, r.Offset))
		}
	}
	sameLines(s.t, "the topic", stored, orders)
	sameLines(s.t, "the producer's output", printed, places)
}

// checkConsumer wants each order billed and committed, and the group left after a signal.
func (s *shop) checkConsumer(consumer []string, group string) {
	p := s.start(consumer...)
	s.await(p, func() error { return s.committed(group, len(orders)) })
	var want []string
	for _, o := range orders {
		want = append(want, "billed "+o)
	}
	sameLines(s.t, "the consumer's output", s.stop(p), want)
	groups, err := s.admin.DescribeGroups(s.t.Context(), group)
	must(s.t, err)
	if state := groups[group].State; state != "Empty" {
		s.t.Errorf("after the consumer's end its group is %q", state)
	}
}

// checkBadOrder wants the consumer to resume behind its commit, and not to commit a record at which it fails.
func (s *shop) checkBadOrder(consumer []string, group string) {
	write := func(value string) *kgo.Record {
		r, err := s.client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "orders", Key: []byte("customer-1"), Value: []byte(value)}).First()
		must(s.t, err)
		return r
	}
	write(`{"id":7,"customer":"customer-1","item":"jam"}`)
	p := s.start(consumer...)
	s.await(p, func() error { return s.committed(group, len(orders)+1) })
	bad := write("no JSON")
	sameLines(s.t, "the output after a restart", s.ended(p, 1), []string{"billed order 7: jam for customer-1"})
	must(s.t, says(&p.log, fmt.Sprintf("partition %d, offset %d is no order", bad.Partition, bad.Offset)))
	must(s.t, s.committed(group, len(orders)+1))
}

// checkRefusedOrder wants the producer to fail, and to claim no success, if the broker refuses its records.
func (s *shop) checkRefusedOrder(producer []string) {
	_, err := s.admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("70")}}, "orders")
	must(s.t, err)
	p := s.start(producer...)
	sameLines(s.t, "the output for refused orders", s.ended(p, 1), nil)
	must(s.t, says(&p.log, "large")) // each client names MESSAGE_TOO_LARGE in its own way
}

// committed returns an error unless the group has committed exactly that many records.
func (s *shop) committed(group string, want int) error {
	offsets, err := s.admin.FetchOffsets(s.t.Context(), group)
	if err != nil {
		return err
	}
	got := 0
	offsets.Each(func(o kadm.OffsetResponse) { got += int(max(o.At, 0)) })
	if got != want {
		return fmt.Errorf("%s has committed %d records, want %d", group, got, want)
	}
	return nil
}
