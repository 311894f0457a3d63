package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"ottla/bench/volume"
)

// background is work that competes with the producers for a volume.
type background struct {
	// start begins the work, and may go on until ctx ends.
	start func(ctx context.Context) error
	// done returns the bytes so far.
	done func(ctx context.Context) (int, error)
	// bytes is the size of the work. Endless work goes on beyond it.
	bytes   int
	endless bool
}

// progress is how far background work has come in a round.
type progress struct {
	bytes, share float64
	seconds      float64 // until the work or the round ended
}

// run starts the work and follows it until it is finished or ctx ends.
func (w *background) run(ctx context.Context) (p progress, _ error) {
	began := time.Now()
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { return w.start(running) })
	group.Go(func() error {
		for w.endless || p.share < 1 {
			if err := rest(running, 250*time.Millisecond); err != nil {
				return err
			}
			done, err := w.done(running)
			if err != nil {
				return err
			}
			p = progress{float64(done), float64(done) / float64(w.bytes), time.Since(began).Seconds()}
		}
		return nil
	})
	if err := group.Wait(); ctx.Err() == nil {
		return p, err
	}
	return p, nil // the end of the round has interrupted it
}

const (
	backlogTopic       = "backlog"
	backlogPartitions  = 16
	backlogReaders     = 4
	backlogRecordBytes = 10_000
	// A partition has that many closed segments, and next to nothing in the active one.
	backlogSegments = 4
)

// backlog is a topic whose only replicas are on the first node, and not in the page cache.
type backlog struct {
	*cloudBroker
	records int   // of each partition
	node    int32 // the id of the first node
}

// newBacklog writes as much as a volume transfers in d.
func (b *cloudBroker) newBacklog(d time.Duration) (*backlog, error) {
	const minSegmentRecords = 200
	segmentRecords := max(minSegmentRecords, int(d.Seconds()*volume.BytesPerSecond/b.options.cloud.slow)/(backlogPartitions*backlogSegments*backlogRecordBytes))
	l := &backlog{b, backlogSegments * segmentRecords, 1}
	topic := kmsg.CreateTopicsRequestTopic{Topic: backlogTopic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(backlogPartitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{l.node}})
	}
	if err := b.createTopic(topic, map[string]string{"min.insync.replicas": "1", "segment.bytes": strconv.Itoa(segmentRecords * backlogRecordBytes)}); err != nil {
		return nil, err
	}
	if err := b.fill(backlogTopic, backlogPartitions, l.records, backlogRecordBytes); err != nil {
		return nil, err
	}
	err := b.eachVolume(syncVolume)
	for p := range backlogPartitions {
		err = cmp.Or(err, l.evict(p))
	}
	return l, err
}

func (l *backlog) partitionBytes() int { return l.records * backlogRecordBytes }

// segments lists the segment files of a partition on the node with that index.
func (l *backlog) segments(node, partition int) []string {
	files, _ := filepath.Glob(filepath.Join(l.dirs[node], fmt.Sprint(backlogTopic, "-", partition), "*.log")) // the pattern is valid
	return files
}

// evict drops the records of a partition from the page cache. They must not be dirty.
func (l *backlog) evict(partition int) (err error) {
	for _, name := range l.segments(0, partition) {
		err = cmp.Or(err, withFile(name, func(f *os.File) error { return dropCache(f, 0) }))
	}
	return err
}

// size returns the bytes of a partition on the node with that index.
func (l *backlog) size(node, partition int) (bytes int, _ error) {
	for _, name := range l.segments(node, partition) {
		if info, err := os.Stat(name); err == nil {
			bytes += int(info.Size())
		} else if !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
	}
	return bytes, nil
}

// work is background work on the whole backlog. done returns the bytes of one partition.
func (l *backlog) work(start func(context.Context) error, done func(partition int) (int, error)) *background {
	return &background{start: start, bytes: backlogPartitions * l.partitionBytes(), done: func(context.Context) (sum int, _ error) {
		for p := range backlogPartitions {
			bytes, err := done(p)
			if err != nil {
				return 0, err
			}
			sum += min(bytes, l.partitionBytes())
		}
		return sum, nil
	}}
}

// eachReader returns work that runs read for all readers of a backlog at once.
func eachReader(read func(ctx context.Context, reader int) error) func(context.Context) error {
	return func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		for reader := range backlogReaders {
			group.Go(func() error { return read(ctx, reader) })
		}
		return group.Wait()
	}
}

// readBacklog lets consumers read a backlog again and again, each time from the volume.
func readBacklog(b *cloudBroker) (*background, error) {
	l, err := b.newBacklog(min(b.options.duration, time.Duration(b.options.cloud.slow*float64(8*time.Second))))
	if err != nil {
		return nil, err
	}
	var records atomic.Int64
	start := eachReader(func(ctx context.Context, reader int) (err error) {
		for err == nil {
			err = l.readOnce(ctx, reader, &records)
		}
		return err
	})
	done := func(context.Context) (int, error) { return int(records.Load()) * backlogRecordBytes, nil }
	return &background{start: start, done: done, bytes: backlogPartitions * l.partitionBytes(), endless: true}, nil
}

// readOnce evicts and reads the partitions of one reader. It fails when ctx ends.
func (l *backlog) readOnce(ctx context.Context, reader int, records *atomic.Int64) error {
	offsets := map[int32]kgo.Offset{}
	for p := reader; p < backlogPartitions; p += backlogReaders {
		if err := l.evict(p); err != nil {
			return err
		}
		offsets[int32(p)] = kgo.NewOffset().At(0)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{backlogTopic: offsets}))
	if err != nil {
		return err
	}
	defer client.Close()
	for left := len(offsets) * l.records; left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		left -= fetches.NumRecords()
		records.Add(int64(fetches.NumRecords()))
	}
	return nil
}

// finiteBacklog is for work that can be done only once. It takes at least half of a round,
// and can be finished within one.
func (b *cloudBroker) finiteBacklog() (*backlog, error) { return b.newBacklog(b.options.duration / 2) }

// compactBacklog counts the partitions whose compaction has finished. It removes every other record.
func compactBacklog(b *cloudBroker) (*background, error) {
	l, err := b.finiteBacklog()
	if err != nil {
		return nil, err
	}
	start := func(ctx context.Context) error {
		return configure(ctx, b.admin, backlogTopic, "cleanup.policy", "compact")
	}
	return l.work(start, func(partition int) (int, error) {
		if bytes, err := l.size(0, partition); err != nil || bytes > l.partitionBytes()*6/10 {
			return 0, err
		}
		return l.partitionBytes(), nil
	}), nil
}

// replicateBacklog gives the backlog a follower on the second node. Unlike a restart, that leaves a JVM warm.
func replicateBacklog(b *cloudBroker) (*background, error) {
	l, err := b.finiteBacklog()
	if err != nil {
		return nil, err
	}
	start := func(ctx context.Context) error {
		var request kadm.AlterPartitionAssignmentsReq
		for p := range int32(backlogPartitions) {
			request.Assign(backlogTopic, p, []int32{l.node, l.node + 1})
		}
		response, err := b.admin.AlterPartitionAssignments(ctx, request)
		return cmp.Or(err, response.Error())
	}
	return l.work(start, func(partition int) (int, error) { return l.size(1, partition) }), nil
}

// uploadBacklog turns on tiered storage for the backlog.
func uploadBacklog(b *cloudBroker) (*background, error) {
	l, err := b.finiteBacklog()
	if err != nil {
		return nil, err
	}
	closed := 0 // the active segments stay
	for p := range backlogPartitions {
		files := l.segments(0, p)
		closed += int(baseOffset(files[len(files)-1]))
	}
	return &background{
		bytes: closed * backlogRecordBytes,
		start: func(ctx context.Context) error {
			return configure(ctx, b.admin, backlogTopic, "remote.storage.enable", "true")
		},
		done: func(ctx context.Context) (int, error) {
			last, err := b.admin.ListLatestRemoteOffsets(ctx, backlogTopic)
			return (sumOfOffsets(last) + backlogPartitions) * backlogRecordBytes, err
		},
	}, nil
}

func sumOfOffsets(offsets kadm.ListedOffsets) (sum int) {
	offsets.Each(func(o kadm.ListedOffset) { sum += int(o.Offset) })
	return sum
}

// The load's topic at its retention limit: at 10 MB/s ten segments a second are rolled and deleted.
const retentionSegmentBytes, retentionBytes = 1 << 20, 4 << 20

var retentionConfigs = map[string]string{"segment.bytes": strconv.Itoa(retentionSegmentBytes), "retention.bytes": strconv.Itoa(retentionBytes)}

// deleteSegments fills the load's topic up to its limit. The work is done once when as much has been deleted.
func deleteSegments(b *cloudBroker) (*background, error) {
	const records = (retentionBytes + retentionSegmentBytes*3/4) / keyedRecordBytes // just before the first deletion
	return &background{
		bytes: cloudPartitions * retentionBytes, endless: true,
		start: func(context.Context) error { return nil },
		done: func(ctx context.Context) (int, error) {
			starts, err := b.admin.ListStartOffsets(ctx, keyedTopic)
			return sumOfOffsets(starts) * keyedRecordBytes, err
		},
	}, b.fill(keyedTopic, cloudPartitions, records, keyedRecordBytes)
}
