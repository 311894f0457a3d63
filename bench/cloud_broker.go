package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/bench/volume"
	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

// cloudSettings shorten the pauses of periodic tasks, which are longer than a round.
// They are all that differs from the defaults, except that a new group begins at once.
var cloudSettings = []string{
	"log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=1000", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000",
	"remote.log.manager.task.interval.ms=1000", "group.initial.rebalance.delay.ms=0",
}

// setUpLimit limits each step that prepares a round.
const setUpLimit = 5 * time.Minute

// cloudBroker is one node or three, each on a volume. The volumes have limits only during a round.
type cloudBroker struct {
	*side
	ctx        context.Context
	scope      *scope // ends with the nodes
	options    *options
	client     *kgo.Client
	admin      *kadm.Client
	volumes    []*volume.Volume
	fileSystem volume.FileSystem
	// flush gives new topics a flush for each write. So one warm Kafka serves both of its sides.
	flush bool
}

func startCloudBroker(ctx context.Context, s *scope, c *cloudCase, k kind, o *options) (_ *cloudBroker, err error) {
	b := &cloudBroker{ctx: ctx, scope: s, options: o, fileSystem: c.fileSystem}
	how := setup{kind: k, nodes: c.nodes, set: slices.Concat(cloudSettings, replicas(c.nodes)), http: o.cloud.profile != ""}
	if k.program() == ottla {
		how.set = append(how.set, o.cloud.set...)
	}
	switch k {
	case ottlaCached:
		how.set = append(how.set, pageCache...)
	case ottlaBefore:
		how.binary = o.before
	}
	if c.bucket {
		for key, value := range s3test.MinIO(s).Settings("cloud") {
			how.set = append(how.set, key+"="+value)
		}
	}
	if how.dirs, err = b.mountVolumes(s, c.nodes); err != nil {
		return nil, err
	}
	if b.side, err = how.start(s); err != nil {
		return nil, err
	}
	var addrs []string
	for _, node := range b.processes() {
		addrs = append(addrs, node.Addr)
	}
	if b.client, err = kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(10*time.Millisecond)); err != nil {
		return nil, err
	}
	s.Cleanup(b.client.Close)
	b.admin = kadm.NewClient(b.client)
	b.admin.SetTimeoutMillis(int32(setUpLimit.Milliseconds()))
	return b, nil
}

// mountVolumes returns a data folder on each.
func (b *cloudBroker) mountVolumes(s *scope, n int) (dirs []string, _ error) {
	for range n {
		v, err := volume.Start(b.fileSystem)
		if err != nil {
			return nil, err
		}
		s.Cleanup(func() {
			if err := v.Close(); err != nil {
				s.Logf("closing the volume %s: %v", v.Dir, err)
			}
		})
		dir := filepath.Join(v.Dir, "data") // Kafka refuses lost+found
		if err := os.Mkdir(dir, 0o755); err != nil {
			return nil, err
		}
		b.volumes, dirs = append(b.volumes, v), append(dirs, dir)
	}
	return dirs, nil
}

func (b *cloudBroker) eachVolume(do func(*volume.Volume) error) (err error) {
	for _, v := range b.volumes {
		err = errors.Join(err, do(v))
	}
	return err
}

func (b *cloudBroker) limit(l volume.Limits) error {
	return b.eachVolume(func(v *volume.Volume) error { return v.Limit(l) })
}

func (b *cloudBroker) processes() []*target.Broker {
	if b.broker != nil {
		return []*target.Broker{b.broker}
	}
	return b.nodes
}

func (b *cloudBroker) saveLogs(c *cloudCase, k kind) error {
	dir := b.options.cloud.logs
	if dir == "" {
		return nil
	}
	err := os.MkdirAll(dir, 0o755)
	for i, node := range b.processes() {
		err = cmp.Or(err, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%s-%d.log", c.name, k, i+1)), []byte(node.Log()+"\n"), 0o644))
	}
	return err
}

// operations returns those of each volume since its start.
func (b *cloudBroker) operations() (list []volume.Counters, err error) {
	err = b.eachVolume(func(v *volume.Volume) error {
		c, err := v.Counters()
		list = append(list, c)
		return err
	})
	return list, err
}

func since(before, after []volume.Counters) (list []volume.Counters) {
	for i, c := range after {
		list = append(list, c.Since(before[i]))
	}
	return list
}

// warmUp loads Kafka until it is warm, for at most the time of -warmup.
func (b *cloudBroker) warmUp() error {
	const step = 5 * time.Second
	began := time.Now()
	err := b.createKeyedTopic(keyedTopic, cloudPartitions, nil)
	var loads []sample
	for err == nil && time.Since(began) < b.options.warmup && !isWarm(loads) {
		now, before := time.Now(), b.compiling()
		_, err = keyedLoad{addr: b.addr, producers: cloudProducers, rate: quarterRate, slow: 1, from: now, to: now.Add(step)}.run(b.ctx)
		loads = append(loads, sample{loaded: loaded{Seconds: step.Seconds()}, counters: counters{compiling: b.compiling() - before}})
	}
	fmt.Fprintf(os.Stderr, "Kafka's warm-up took %.0f s; warm: %t\n", time.Since(began).Seconds(), isWarm(loads))
	return err
}

// createKeyedTopic returns when each partition has a record, and so has its files on all nodes.
func (b *cloudBroker) createKeyedTopic(name string, partitions int, configs map[string]string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: int16(len(b.volumes))}
	if err := b.createTopic(topic, configs); err != nil {
		return err
	}
	return b.fill(name, partitions, 1, keyedRecordBytes)
}

func (b *cloudBroker) createTopic(topic kmsg.CreateTopicsRequestTopic, configs map[string]string) error {
	for name, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	if b.flush {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "flush.messages", Value: new("1")})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(b.ctx, b.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// fill appends records to each partition. Each key occurs twice.
func (b *cloudBroker) fill(topic string, partitions, records, recordBytes int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(128<<10), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.ctx, setUpLimit)
	defer cancel()
	value, first := make([]byte, recordBytes), kgo.AbortingFirstErrPromise(client)
	for i := 0; i < partitions*records && ctx.Err() == nil; i++ {
		client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Key: strconv.AppendInt(nil, int64(i/partitions/2), 10), Value: value}, first.Promise())
	}
	if err := client.Flush(ctx); err != nil {
		return fmt.Errorf("filling %s: %w", topic, err)
	}
	return cmp.Or(first.Err(), ctx.Err())
}

// deleteTopics returns when the files of the last case are gone.
func (b *cloudBroker) deleteTopics() error {
	ctx, cancel := context.WithTimeout(b.ctx, setUpLimit)
	defer cancel()
	for _, topic := range []string{keyedTopic, backlogTopic} {
		if len(logsOf(b.dirs[0], topic)) > 0 {
			if err := b.deleteTopic(ctx, topic); err != nil {
				return fmt.Errorf("deleting %s: %w", topic, err)
			}
		}
	}
	b.client.PurgeTopicsFromClient(keyedTopic, backlogTopic)
	return nil
}
