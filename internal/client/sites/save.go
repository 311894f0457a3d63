package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/mirror/link"
)

// SavedTopic is a topic whose records beyond its cuts are saved before they are given up.
type SavedTopic struct {
	Topic string `json:"topic"`
	// As is the topic that gets those records.
	As string `json:"saved_as"`
	// Offsets counts those beyond the cuts. Records counts the saved records.
	Offsets int64 `json:"offsets_beyond"`
	Records int64 `json:"records"`

	id       string
	replicas int16
	// cuts has one entry for each partition.
	cuts []link.Cut
	// Records below starts are saved too. It may be nil.
	starts map[int32]int64
}

// newSavedTopic takes the cuts of the first partitions. The others are saved whole.
func newSavedTopic(t *kmsg.MetadataResponseTopic, cuts []link.Cut) *SavedTopic {
	s := &SavedTopic{Topic: client.Deref(t.Topic), id: client.FormatID(t.TopicID), replicas: -1, cuts: make([]link.Cut, len(t.Partitions))}
	copy(s.cuts, cuts)
	if len(t.Partitions) > 0 {
		s.replicas = int16(len(t.Partitions[0].Replicas))
	}
	s.As = s.name(s.id)
	return s
}

// name takes the id of the topic that the records were written to. So two sites that save the same records choose the same name.
func (s *SavedTopic) name(origin string) string {
	identity := []byte(origin)
	for partition, cut := range s.cuts {
		if cut.Offset > 0 { // one site may have more partitions
			identity = fmt.Appendf(identity, " %d:%d", partition, cut.Offset)
		}
	}
	return link.SavedName(s.Topic, fmt.Sprintf("%08x", crc32.ChecksumIEEE(identity)))
}

// beyond tells whether a record is to be saved.
func (s *SavedTopic) beyond(r *kgo.Record) bool {
	cut := s.cuts[r.Partition]
	return r.Offset >= cut.Offset || r.Offset < s.starts[r.Partition] || slices.ContainsFunc(cut.Aborted, func(t link.Transaction) bool {
		return t.ProducerID == r.ProducerID && r.Offset >= t.FirstOffset
	})
}

// ranges are those that have such records.
func (s *SavedTopic) ranges() map[int32]fetch.Range {
	ranges := map[int32]fetch.Range{}
	for partition, cut := range s.cuts {
		from := cut.Stable()
		if s.starts[int32(partition)] > 0 {
			from = 0
		}
		ranges[int32(partition)] = fetch.Range{Next: from, Until: math.MaxInt64}
	}
	return ranges
}

// saver copies records within one cluster.
type saver struct {
	cl      *kgo.Client
	connect client.ConnectFunc
	timeout time.Duration
}

// save copies the committed records beyond the cuts. After an interruption the copy may have some twice.
func (x saver) save(ctx context.Context, s *SavedTopic) error {
	return x.copy(ctx, s, true, s.beyond)
}

// copy succeeds only if the saved topic has grown by all the wanted records, because the caller then deletes them.
func (x saver) copy(ctx context.Context, s *SavedTopic, committed bool, wanted func(*kgo.Record) bool) error {
	if err := x.create(ctx, s); err != nil {
		return err
	}
	o := client.CopyOptions{Source: s.Topic, Target: s.As, Ranges: s.ranges(), Uncommitted: !committed, Timeout: x.timeout}
	o.Match = func(_ context.Context, r *kgo.Record) (bool, error) { return wanted(r), nil }
	var before int64
	var copied *client.CopyResult
	err := fetch.Retry(ctx, x.timeout, func() (err error) {
		if before, err = x.written(ctx, s.As); err == nil {
			copied, err = client.Copy(ctx, x.connect, x.connect, o)
		}
		if copied == nil { // nothing is written, and a broker may not know the topic yet
			return fetch.MayPass(err)
		}
		return err
	})
	if err != nil || !copied.Complete {
		return cmp.Or(err, ctx.Err(), errors.New("the copy has ended early"))
	}
	s.Records = copied.Records
	count, err := x.countOriginals(ctx, s, committed, wanted)
	if err != nil {
		return fmt.Errorf("its records cannot be counted: %w", err)
	}
	return fetch.Retry(ctx, x.timeout, func() error { // the high watermark of a new leader may be behind
		after, err := x.written(ctx, s.As)
		if err == nil && after-before < count {
			err = fmt.Errorf("the topic %s has received only %d of the %s that must be saved", s.As, after-before, client.CountOf(count, "record"))
		}
		return fetch.MayPass(err)
	})
}

// written asks the leaders how many records a saved topic holds.
func (x saver) written(ctx context.Context, topic string) (sum int64, _ error) {
	_, scans, err := client.OpenToEnd(ctx, x.cl, x.timeout, topic, nil)
	for _, p := range scans {
		sum += p.End - p.Start
	}
	return sum, err
}

// countOriginals uses neither the plan nor the consumer of the copy. It reads the records
// again, unless the copy has one for each offset.
func (x saver) countOriginals(ctx context.Context, s *SavedTopic, committed bool, wanted func(*kgo.Record) bool) (count int64, _ error) {
	log, scans, err := client.OpenToEnd(ctx, x.cl, x.timeout, s.Topic, nil)
	if err != nil {
		return 0, err
	} else if len(scans) != len(s.cuts) {
		return 0, errors.New("its partitions have changed")
	}
	ranges, offsets := s.ranges(), int64(0)
	for _, p := range scans {
		p.Start = max(p.Start, ranges[p.Partition].Next)
		offsets += max(0, p.End-p.Start)
	}
	if offsets == s.Records {
		return offsets, nil
	}
	log.Committed = committed
	for _, p := range scans {
		err := log.Each(ctx, p, p.Start, func(r *kgo.Record) {
			if !r.Attrs.IsControl() && wanted(r) {
				count++
			}
		})
		if err != nil {
			return 0, err
		}
	}
	return count, nil
}

// create makes a topic that takes any record, and deletes none.
func (x saver) create(ctx context.Context, s *SavedTopic) error {
	if err := protect(ctx, x.cl, s); err != nil {
		return fmt.Errorf("the ACLs for the topic %s cannot be created: %w", s.As, err)
	}
	const never = "9223372036854775807"
	created, err := client.CreateTopics(ctx, x.cl, client.NewTopics{
		Names: []string{s.As}, Partitions: int32(len(s.cuts)), ReplicationFactor: s.replicas, IfNotExists: true, Timeout: x.timeout,
		Configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "max.message.bytes": strconv.Itoa(math.MaxInt32),
			"message.timestamp.type": "CreateTime", "message.timestamp.before.max.ms": never, "message.timestamp.after.max.ms": never,
		},
	})
	if err != nil || len(created) != 1 || created[0].Error != nil {
		return cmp.Or(err, fmt.Errorf("%s is not created: %v", s.As, created))
	}
	return nil
}
