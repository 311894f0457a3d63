// Soak runs three nodes with TLS under a steady load, in real time, and checks each record:
//
//	make soak DURATION=24h RATE=5000
//
// At the end, or after an interrupt, it plots latency, memory and disk use, and compares the
// first quarter of the run with the last. It needs Linux. Start reading at run, and for the
// checks at stream.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

type options struct {
	ottla, dir string
	duration   time.Duration
	rate       int
}

func main() {
	var o options
	flag.StringVar(&o.ottla, "ottla", "../ottla", "the `program` to test")
	flag.StringVar(&o.dir, "dir", "../.soak", "the `folder` in which each run gets a folder for its data, logs and results")
	flag.DurationVar(&o.duration, "duration", time.Hour, "how long the load runs")
	flag.IntVar(&o.rate, "rate", 1000, "the `number` of records a second, each of 1,000 bytes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second interrupt ends the program at once
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

func (o options) check() error {
	switch {
	case runtime.GOOS != "linux":
		return errors.New("it runs only on Linux")
	case o.duration < 10*time.Second:
		return fmt.Errorf("a duration of %v is too short: give at least 10s", o.duration)
	case o.rate < 100 || o.rate > 200_000:
		return fmt.Errorf("a rate of %d is out of range: give 100 to 200000 records a second", o.rate)
	}
	return nil
}

func run(ctx context.Context, o options) error {
	if err := o.check(); err != nil {
		return err
	}
	dir := filepath.Join(o.dir, time.Now().Format("2006-01-02T15-04-05"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	c, err := startCluster(o.ottla, dir)
	defer c.kill()
	if err != nil {
		return err
	}
	l, err := startLoad(ctx, c, o.rate)
	if err != nil {
		return errors.Join(err, c.check())
	}
	log.Printf("%d records a second for %v. The logs and results are in %s. An interrupt ends the run with a report.", o.rate, o.duration, dir)
	samples, err := watch(ctx, c, l, o.duration, filepath.Join(dir, "samples.csv"))
	if err == nil {
		log.Print("reading the last records")
		err = l.finish()
	}
	l.stop()
	err = errors.Join(err, l.check(), c.stop())
	report, createErr := os.Create(filepath.Join(dir, "report.txt"))
	if createErr != nil {
		printReport(os.Stdout, samples, l, err)
		return errors.Join(err, createErr)
	}
	printReport(io.MultiWriter(report, os.Stdout), samples, l, err)
	if err != nil {
		return errors.Join(fmt.Errorf("the run has failed; the nodes' logs and data are in %s", dir), report.Close())
	}
	return errors.Join(report.Close(), c.removeData())
}
