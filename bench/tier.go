package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// tierPartitions is the number of partitions that are uploaded and read.
const tierPartitions = 4

// tierSettings keep the pauses between periodic tasks out of the measurement.
var tierSettings = []string{"remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=500", "log.initial.task.delay.ms=500"}

// tierCases move 200 MB for each second of d. Kafka has no plugin for S3, so the two brokers meet
// on a folder.
func tierCases(d time.Duration) []*testCase {
	ofFloor := func(name string, part float64) metric {
		return metric{name: name, higher: true}.to(fmt.Sprint("≥ ", part, " × floor"), func(_, o, f float64) bool { return o >= part*f })
	}
	onS3 := func(more ...metric) []metric {
		return append([]metric{ofFloor("upload MB/s", 0.8), ofFloor("cold read MB/s", 0.7), {name: "upload CPU s/GB"}, {name: "cold read CPU s/GB"}}, more...)
	}
	slower := metric{name: "produce p99, times untiered"}.to("≤ 1.15", atMost(1.15))
	return []*testCase{{
		name: "tier-minio", about: "upload to MinIO and read from it, beside a bare loop", own: tierOnS3(d, 0), metrics: onS3(slower),
	}, {
		name: "tier-minio-50ms", about: "the same through a proxy that delays and counts the requests", own: tierOnS3(d, 50*time.Millisecond),
		metrics: onS3(metric{name: "PUTs of records per GiB"}.to("≤ 20", atMost(20)), metric{name: "GETs per GiB"}.to("≤ 150", atMost(150))),
	}, {
		name: "tier-folder", about: "upload to a folder and read from it, beside Kafka's LocalTieredStorage", own: tierOnFolder(d),
		metrics: []metric{
			{name: "upload MB/s", higher: true}, {name: "cold read MB/s", higher: true},
			metric{name: "upload CPU s/GB"}.to("≤ 0.5 × Kafka", share(0.5)), metric{name: "cold read CPU s/GB"}.to("≤ 0.5 × Kafka", share(0.5)), slower,
		},
	}}
}

func tierBytes(d time.Duration) int { return int(200e6 * d.Seconds()) }

func tierOnFolder(d time.Duration) func(*ownCase) ([]map[kind]float64, error) {
	return func(c *ownCase) (values []map[kind]float64, _ error) {
		for _, k := range c.kinds {
			x, err := startTiering(c, target.TieredOnFolder(c.scope, target.Kind(k)))
			if err != nil {
				return nil, err
			}
			_, warmErr := x.move("warm", tierBytes(d))
			figures, moveErr := x.move("load", tierBytes(d))
			slower, err := x.slowdown(d)
			if err = cmp.Or(warmErr, moveErr, err); err != nil {
				return nil, err
			}
			values = column(values, k, append(figures, slower)...)
			x.broker.Kill()
		}
		return values, nil
	}
}

// tiering is a broker with tiered storage.
type tiering struct {
	side
	ctx   context.Context
	admin *kadm.Client
}

func startTiering(c *ownCase, opts target.Options) (*tiering, error) {
	opts.Set, opts.JVM = append(opts.Set, tierSettings...), target.DefaultJVM
	binary, _ := target.Binary() // runOwn has built it
	b, err := target.Launch(c.scope, opts)
	if err != nil {
		return nil, err
	}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Minute)
	c.scope.Cleanup(cancel)
	c.scope.Cleanup(admin.Close)
	return &tiering{side{kind: kind(opts.Kind), binary: binary, addr: b.Addr, pid: b.PID(), broker: b}, ctx, admin}, nil
}

func (x *tiering) configure(topic, name, value string) error {
	return configure(x.ctx, x.admin, topic, name, value)
}

func configure(ctx context.Context, admin *kadm.Client, topic, name, value string) error {
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	if err != nil {
		return err
	}
	return altered[0].Err
}

func (x *tiering) produce(topic string, partitions int, more ...string) (sample, error) {
	args := produceArgs(partitions, 1, 5, 100, 1000, "all", more...)
	args[1] = topic
	return x.load(x.ctx, args)
}

func (x *tiering) until(holds func() bool) error {
	for tick := time.Tick(50 * time.Millisecond); x.ctx.Err() == nil && !holds(); {
		<-tick
	}
	return x.ctx.Err()
}

// closed returns the size of a topic's closed segments, and the sum of their end offsets.
func (x *tiering) closed(topic string) (bytes int, ends int64) {
	for p := range tierPartitions {
		files, _ := filepath.Glob(filepath.Join(x.broker.Dir, fmt.Sprint(topic, "-", p), "*.log"))
		for i, file := range files {
			if i == len(files)-1 {
				ends += baseOffset(file)
			} else if info, err := os.Stat(file); err == nil {
				bytes += int(info.Size())
			}
		}
	}
	return bytes, ends
}

func baseOffset(segment string) int64 {
	base, _ := strconv.ParseInt(strings.TrimSuffix(filepath.Base(segment), ".log"), 10, 64) // the name is the offset
	return base
}

// fill writes a topic, and closes its segments by a few later records.
func (x *tiering) fill(topic string, bytes int) error {
	_, err := x.produce(topic, tierPartitions, "--bytes", strconv.Itoa(bytes), "--duration", "0")
	if err = cmp.Or(err, x.configure(topic, "segment.bytes", "1048576")); err != nil {
		return err
	}
	settle()
	_, err = x.produce(topic, tierPartitions, "--records", strconv.Itoa(200*tierPartitions), "--duration", "0")
	return err
}

// move uploads, evicts and reads a new topic. It returns the MB/s of upload and read, and then
// their CPU seconds per GB.
func (x *tiering) move(topic string, bytes int) ([]float64, error) {
	if err := x.fill(topic, bytes); err != nil {
		return nil, err
	}
	bytes, ends := x.closed(topic)
	before, _, _ := x.usage() // a failure shows in the load
	rate, err := megabytesPerSecond(bytes, func() error {
		if err := x.configure(topic, "remote.storage.enable", "true"); err != nil {
			return err
		}
		return x.until(func() bool {
			left := ends
			tiered, _ := x.admin.ListLatestRemoteOffsets(x.ctx, topic)
			tiered.Each(func(o kadm.ListedOffset) { left -= o.Offset + 1 })
			return left <= 0
		})
	})
	after, _, _ := x.usage()
	if err = cmp.Or(err, x.configure(topic, "local.retention.bytes", "1")); err != nil {
		return nil, err
	}
	if err := x.until(func() bool { left, _ := x.closed(topic); return left == 0 }); err != nil {
		return nil, err
	}
	settle()
	read, err := x.load(x.ctx, []string{"consume", topic, "--raw", "--once", "--duration", "0"})
	return []float64{rate, mbPerSec.of(read), (after - before) / (float64(bytes) / 1e9), cpuPerGB.of(read)}, err
}

// slowdown compares the p99 of producing 50 MB/s to a tiered topic with that to another.
func (x *tiering) slowdown(d time.Duration) (float64, error) {
	var p99s []float64
	for _, tiered := range []string{"false", "true"} {
		topic := "tiered-" + tiered
		if _, err := x.admin.CreateTopic(x.ctx, 1, 1, map[string]*string{"remote.storage.enable": &tiered, "segment.bytes": new("67108864")}, topic); err != nil {
			return 0, err
		}
		settle()
		s, err := x.produce(topic, 1, "--rate", "500", "--warmup", "1s", "--duration", d.String())
		if err != nil {
			return 0, err
		}
		p99s = append(p99s, s.LatencyMs.P99)
	}
	return p99s[1] / p99s[0], nil
}
