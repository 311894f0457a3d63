package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// catchUpCase lets a follower fall behind on that many partitions.
func catchUpCase(partitions int, d time.Duration) *testCase {
	return &testCase{
		name:  fmt.Sprintf("cluster-catch-up-%dp", partitions),
		about: fmt.Sprintf("a follower of %d partitions is 200 MB behind for each second of -duration", partitions),
		own: onCluster(3, func(x *observed) ([]float64, error) {
			rate, err := x.fallBehind(partitions, int(200e6*d.Seconds()))
			return []float64{rate}, err
		}),
		metrics: []metric{{name: "MB/s", higher: true}},
	}
}

// fallBehind pauses a node while the others get records. It returns the MB/s from
// SIGCONT until the node is in every ISR.
func (x *observed) fallBehind(partitions, bytes int) (float64, error) {
	// A first record makes the files of each log.
	if _, err := x.load(x.ctx, produceArgs(partitions, clusterNodes, 10, 1, 100, "all", "--records", strconv.Itoa(3*partitions), "--duration", "0")); err != nil {
		return 0, err
	}
	controller, err := x.heal()
	if err != nil {
		return 0, err
	}
	await := func(holds func(partitionState) bool) error {
		return x.until(func() bool {
			ok := x.all(controller, holds)
			if !ok {
				<-time.After(time.Duration(partitions) * 10 * time.Microsecond) // each poll costs CPU for each partition
			}
			return ok
		})
	}
	node := notController(0, controller)
	x.addr = x.nodes[controller].Addr
	if err := errors.Join(signalNode("-STOP")(x, node), await(func(p partitionState) bool { return !inSync(p) })); err != nil {
		return 0, err
	}
	written, err := x.load(x.ctx, produceArgs(partitions, 2, 5, 100, 1000, "all", "--bytes", strconv.Itoa(bytes), "--duration", "0"))
	if err != nil {
		return 0, err
	}
	return megabytesPerSecond(int(written.Bytes), func() error { return errors.Join(signalNode("-CONT")(x, node), await(inSync)) })
}

// megabytesPerSecond times work on a quiet disk.
func megabytesPerSecond(bytes int, work func() error) (float64, error) {
	settle()
	began := time.Now()
	err := work()
	return float64(bytes) / 1e6 / time.Since(began).Seconds(), err
}
