package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

// sameRates are transactions per second that Kafka can bear, by producers and partitions.
// Without a rate the faster broker gets more load, and its commits wait for the clients' CPU.
var sameRates = map[[2]int]string{{50, 100}: "30", {128, 1}: "2000"}

// The figures of transactions. The latency of one lasts from its first record until its commit is
// answered. Kafka refuses that record until the markers of the transaction before are written, so
// the time of EndTxn alone shows only a part of what a commit costs the producer.
var (
	txnPerSec = rqPerSec.named("transactions/s")
	cpuPerTxn = cpuPerRq.named("broker CPU µs/transaction")
	endTxnP50 = metric{name: "EndTxn p50 ms", of: func(s sample) float64 { return s.CommitMs.P50 }}
	endTxnP99 = metric{name: "EndTxn p99 ms", of: func(s sample) float64 { return s.CommitMs.P99 }}
)

// transactions are the cases of transactions. Kafka always answers from the page cache.
func transactions(with func(...string) []string) (list []*testCase) {
	const half = "≤ half of Kafka's"
	latencies := []metric{p50, p99.to(half, share(0.5)), endTxnP50, endTxnP99.to(half, share(0.5))}
	for _, shape := range [][2]int{{1, 1}, {1, 10}, {1, 100}, {50, 1}, {50, 10}, {50, 100}, {128, 1}} {
		producers, partitions := strconv.Itoa(shape[0]), strconv.Itoa(shape[1])
		name := "txn-" + producers + "x" + partitions
		about := fmt.Sprintf("%s producers, one 100 B record to each of %s partitions a transaction", producers, partitions)
		load := with("txn", "load", "--producers", producers, "--partitions", partitions, "--records-per-txn", partitions)
		rate, cpu := txnPerSec, cpuPerTxn
		switch shape {
		case [2]int{1, 1}:
			rate = rate.to("≥ 20 × Kafka's", times(20))
		case [2]int{128, 1}:
			cpu = cpu.to("≤ a third of Kafka's", share(1.0/3))
		}
		list = append(list, &testCase{
			name: name, about: about + ", page cache", floor: true, setOttla: pageCache, load: load,
			metrics: append([]metric{rate, cpu}, latencies...),
		}, &testCase{
			name: name + "-raw", about: about + ", page cache, without a client", floor: true, setOttla: pageCache, load: slices.Concat(load, []string{"--raw"}),
			metrics: append([]metric{rate, cpu}, latencies...),
		}, &testCase{
			name: name + "-durable", about: about + ", flushed by Ottla alone", load: load,
			metrics: []metric{txnPerSec.to("≥ Kafka's from the page cache", times(1)), cpuPerTxn, p50, p99, endTxnP50, endTxnP99},
		})
		if perSecond, ok := sameRates[shape]; ok {
			list = append(list, &testCase{
				name: name + "-paced", about: about + ", " + perSecond + " transactions/s, page cache", setOttla: pageCache,
				load: slices.Concat(load, []string{"--rate", perSecond}), metrics: append([]metric{txnPerSec}, latencies...),
			})
		}
	}
	return append(list, &testCase{
		name: "txn-read", about: "page-cached transactions, 1 reader, both isolation levels in turn", own: readLevels(with("consume", "load", "--raw")),
		metrics: []metric{
			{name: "read_uncommitted CPU s/GB"}, {name: "read_committed CPU s/GB"},
			metric{name: "committed / uncommitted"}.to("≤ 1.03", atMost(1.03)),
		},
	}, &testCase{
		name: "txn-load", about: "100,000 transactional ids: start after kill -9 until all are listed", own: loadIDs,
		metrics: []metric{{name: "ms"}, {name: "resident MB"}},
	})
}

// readLevels measures the broker's CPU time for the same log at both isolation levels.
func readLevels(consume []string) func(*ownCase) ([]map[kind]float64, error) {
	fill := []string{"txn", "load", "--partitions", "6", "--records-per-txn", "600", "--record-bytes", "1000", "--bytes", "300000000", "--duration", "0"}
	read := [2][]string{
		slices.Concat(consume, []string{"-X", "isolation.level=read_uncommitted"}),
		slices.Concat(consume, []string{"-X", "isolation.level=read_committed"}),
	}
	return func(c *ownCase) ([]map[kind]float64, error) {
		return c.each(pageCache, 3, func(x *side) ([]float64, error) {
			for _, args := range [][]string{fill, read[1]} { // the warm-up
				if _, err := x.load(c.ctx, args); err != nil {
					return nil, err
				}
				settle()
			}
			var cost [2]float64
			for _, level := range []int{0, 1, 1, 0} { // this order cancels a drift
				s, err := x.load(c.ctx, read[level])
				if err != nil {
					return nil, err
				}
				cost[level] += cpuPerGB.of(s) / 2
			}
			return []float64{cost[0], cost[1], cost[1] / cost[0]}, nil
		})
	}
}

const manyIDs = 100_000

// loadIDs measures the start of a broker with many transactional ids.
func loadIDs(c *ownCase) ([]map[kind]float64, error) {
	return c.each(pageCache, 2, func(x *side) ([]float64, error) {
		ctx, cancel := context.WithTimeout(c.ctx, 5*time.Minute)
		defer cancel()
		errs := make([]error, 8)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = initIDs(ctx, x.addr, i, len(errs)) })
		}
		all.Wait()
		x.broker.Kill()
		began := time.Now()
		if err := errors.Join(errors.Join(errs...), x.broker.Up()); err != nil {
			return nil, err
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(x.addr))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		err = askUntil(ctx, client, kmsg.NewPtrListTransactionsRequest(), func(r *kmsg.ListTransactionsResponse) bool { return len(r.TransactionStates) == manyIDs })
		took := time.Since(began)
		resident, unknown := target.ResidentMB(x.broker.PID(), "VmRSS")
		return []float64{took.Seconds() * 1000, resident}, errors.Join(err, unknown)
	})
}

// initIDs initializes every step-th id.
func initIDs(ctx context.Context, addr string, first, step int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: "creates-the-topic"})
	for i := first; i < manyIDs && err == nil; i += step {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = new("id-"+strconv.Itoa(i)), 60_000
		err = askUntil(ctx, client, req, func(r *kmsg.InitProducerIDResponse) bool { return r.ErrorCode == 0 })
	}
	return err
}

// askUntil repeats a request to the only broker until its response is good.
func askUntil[R kmsg.Response](ctx context.Context, client *kgo.Client, req kmsg.Request, good func(R) bool) error {
	for ; ; time.Sleep(10 * time.Millisecond) {
		resp, err := client.SeedBrokers()[0].Request(ctx, req)
		if err != nil || good(resp.(R)) {
			return err
		}
	}
}
