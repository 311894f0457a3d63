package client

import (
	"context"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Written counts the records for a topic by their age, for a Proposal. Any goroutine may use it.
type Written struct {
	Topic string

	mu    sync.Mutex
	byAge map[int64]volume // ms, rounded down to ageBits
}

type volume struct{ records, bytes int64 }

func (v volume) plus(w volume) volume { return volume{v.records + w.records, v.bytes + w.bytes} }

// ageBits keeps an age exact to 0.1 percent, and the number of ages below 40,000.
const ageBits = 11

// Add counts a record.
func (w *Written) Add(r *kgo.Record) {
	var age int64
	if r.Timestamp.UnixMilli() >= 0 {
		age = max(0, time.Since(r.Timestamp).Milliseconds())
	}
	dropped := max(0, bits.Len64(uint64(age))-ageBits)
	age = age >> dropped << dropped
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byAge == nil {
		w.byAge = map[int64]volume{}
	}
	w.byAge[age] = w.byAge[age].plus(volume{1, PayloadBytes(r)})
}

// PayloadBytes is the size of key, value and headers.
func PayloadBytes(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return int64(n)
}

func (w *Written) olderThan(ms int64) (sum volume) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for age, v := range w.byAge {
		if age > ms {
			sum = sum.plus(v)
		}
	}
	return sum
}

const timestampType = "message.timestamp.type"

// maxAge returns the age in ms at which a record with a timestamp of its own is deleted; a negative number for none.
func (c cleanup) maxAge() int64 {
	if c[timestampType] == "LogAppendTime" {
		return -1
	}
	return c.limit(retentionMs)
}

// CheckAges returns a function to call with each record before it is written. It warns of the first
// that is too old for the topic. The estimate of the total says if the retention cannot be read.
func (w *Written) CheckAges(ctx context.Context, cl *kgo.Client, warn func(Warnings)) func(*kgo.Record) {
	maxAge := sync.OnceValue(func() int64 {
		ctx, cancel := estimateContext(ctx)
		defer cancel()
		configs, _ := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{w.Topic}, cleanupPolicy, retentionMs, timestampType)
		return cleanup(configs[w.Topic]).maxAge()
	})
	warnOnce := sync.OnceFunc(func() {
		warn(Warnings{Warning{Code: RecordsDeleted, Topic: w.Topic}.Saying("%s will lose records that are being written now: %s", w.Topic, tooOld(maxAge()))})
	})
	return func(r *kgo.Record) {
		if r.Timestamp.UnixMilli() >= 0 && maxAge() >= 0 && time.Since(r.Timestamp).Milliseconds() > maxAge() {
			warnOnce()
		}
	}
}

func (w *Written) deletion(ctx context.Context, cl *kgo.Client) Deletion {
	d, all, names := Deletion{Topic: w.Topic}, w.olderThan(-1), []string{w.Topic}
	if all.records == 0 {
		return d
	}
	configs, err := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, names, cleanupPolicy, retentionMs, retentionBytes, timestampType)
	// Few producers may read configs. They are not told so for records that are as good as new.
	if err != nil && w.olderThan(time.Hour.Milliseconds()).records > 0 {
		return unknownDeletion(w.Topic, fmt.Errorf("some are old, and its retention is not known: %w", err))
	}
	c := cleanup(configs[w.Topic])
	if maxAge := c.maxAge(); maxAge >= 0 {
		old := w.olderThan(maxAge)
		d.Records, d.Bytes, d.Cause = old.records, old.bytes, tooOld(maxAge)
	}
	if maxBytes := c.limit(retentionBytes); maxBytes >= 0 && all.bytes > maxBytes {
		topics, err := FindTopics(ctx, cl, names, false)
		if err != nil {
			return unknownDeletion(w.Topic, err)
		}
		room := maxBytes * int64(len(topics[w.Topic].Partitions))
		if n := recordsBeyond(room, all.records, all.bytes); n > d.Records {
			d.Records, d.Bytes, d.Cause = n, all.bytes-room, tooLarge(maxBytes)
		}
	}
	return d
}
