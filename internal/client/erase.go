package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/fetch"
	"ottla/internal/protocol"
	"ottla/internal/schemaregistry/format"
)

// StoredKey is a key in one partition. Compaction compares bytes within a partition, so each
// StoredKey needs a tombstone of its own. A key with a schema has other bytes in each version.
type StoredKey struct {
	Partition int32  `json:"partition"`
	Key       []byte `json:"key_base64"`
	// Offset is that of the newest record.
	Offset int64 `json:"offset"`
	// Deleted means that this record is a tombstone.
	Deleted bool `json:"deleted"`

	schemaHeader []byte
}

// Tombstone returns the record that deletes the key. It needs kgo.ManualPartitioner.
func (k StoredKey) Tombstone(topic string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Partition: k.Partition, Key: k.Key}
	if k.schemaHeader != nil {
		r.Headers = []kgo.RecordHeader{{Key: format.KeyHeader, Value: k.schemaHeader}}
	}
	return r
}

// StoredKeys reads a whole topic, and returns the keys that match a query, by partition.
// Of a transaction that may still be open, a value counts and a tombstone does not.
func StoredKeys(ctx context.Context, cl *kgo.Client, q KeyQuery) (keys []StoredKey, _ error) {
	if q.Match == nil {
		q.Match = q.Key.matcher(false)
	}
	err := fetch.Retry(ctx, q.Timeout, func() (err error) {
		keys, err = collectKeys(ctx, cl, q)
		return err
	})
	return keys, err
}

func collectKeys(ctx context.Context, cl *kgo.Client, q KeyQuery) ([]StoredKey, error) {
	type place struct {
		partition int32
		key       string
	}
	newest := map[place]StoredKey{}
	s := &keySearch{KeyQuery: q}
	s.Match = func(ctx context.Context, r *kgo.Record) (bool, error) {
		if matches, err := q.Match(ctx, r); !matches || err != nil {
			return false, err
		}
		at := place{r.Partition, string(r.Key)}
		mayAbort := r.Attrs.IsTransactional() && !s.log.Committed
		if known, ok := newest[at]; (!ok || r.Offset > known.Offset) && (r.Value != nil || !mayAbort) {
			newest[at] = StoredKey{r.Partition, []byte(at.key), r.Offset, r.Value == nil, slices.Clone(LastHeader(r, format.KeyHeader))}
		}
		return false, nil // a match would end the search of the partition
	}
	if _, err := s.run(ctx, cl); err != nil {
		return nil, err
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b StoredKey) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	}), nil
}

// ErrNoErasures means that a broker runs Apache Kafka, or a release that does not record erasures.
var ErrNoErasures = errors.New("the broker does not record erasures")

// NoteErasure tells the cluster that keys are erased, so that no restore brings them back. Each has the
// offset of its tombstone. Without keys it only finds out whether the cluster would.
func NoteErasure(ctx context.Context, cl *kgo.Client, topic string, keys []StoredKey) error {
	erasure := protocol.Erasure{Topic: topic}
	for _, k := range keys {
		erasure.Keys = append(erasure.Keys, protocol.ErasedKey{Hash: protocol.HashKey(k.Key), Partition: k.Partition, Offset: k.Offset})
	}
	text, err := json.Marshal(erasure)
	if err != nil {
		return err
	}
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.ErasureTag, text)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if problem, known := protocol.Tag(&resp.UnknownTags, protocol.ErasureTag); !known {
		return ErrNoErasures
	} else if len(problem) > 0 {
		return errors.New(string(problem))
	}
	return nil
}

// Compaction is how a topic is compacted.
type Compaction struct {
	// Known is false for a user who may not describe the topic's configs.
	Known bool
	// Enabled means that a tombstone erases the older values of its key.
	Enabled bool
	// HasDeadline means that max.compaction.lag.ms is set.
	HasDeadline bool
}

// CompactionOf reads the configs of a topic.
func CompactionOf(ctx context.Context, cl *kgo.Client, topic string) Compaction {
	const policy, maxLag = "cleanup.policy", "max.compaction.lag.ms"
	ctx, cancel := estimateContext(ctx)
	defer cancel()
	values, _ := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, policy, maxLag) // a producer may lack the right
	own := values[topic]
	return Compaction{Known: len(own) > 0, Enabled: strings.Contains(own[policy], "compact"), HasDeadline: own[maxLag] != strconv.FormatInt(math.MaxInt64, 10)}
}
