package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

const (
	// Keeper is the kind of client that writes to UniqueTopic and TrimmedTopic. The other compacted and trimmed
	// topics give up their old records within seconds, which would hide the loss of an old segment.
	Keeper = "keeper"
	// UniqueTopic is compacted, but no key repeats. So it must keep every record.
	UniqueTopic = "unique"
	// TrimmedTopic loses records only by DeleteRecords.
	TrimmedTopic = "trimmed"
)

func (c *client) createKeptTopics(ctx context.Context) error {
	if !slices.Contains(c.options.Clients, Keeper) {
		return nil
	}
	compact := map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("2000"), "min.cleanable.dirty.ratio": new("0.1")}
	for i, topic := range []string{UniqueTopic, TrimmedTopic} {
		configs := []map[string]*string{compact, nil}[i]
		if _, err := c.admin().CreateTopic(ctx, 1, -1, c.tiered(topic, configs), topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	return nil
}

func (c *client) keep(ctx context.Context) error {
	keys := 0
	return c.repeat(ctx, 2, func(ctx context.Context) error {
		keys++
		unique := &kgo.Record{Topic: UniqueTopic, Key: fmt.Append(nil, c.instance(), "-", keys), Value: []byte("kept")}
		last := &kgo.Record{Topic: TrimmedTopic}
		if err := c.write(ctx, unique, last); err != nil || c.rand.IntN(10) > 0 {
			return err
		}
		var below kadm.Offsets
		below.AddOffset(TrimmedTopic, 0, last.Offset/2, -1)
		c.trimmed.Store(max(c.trimmed.Load(), last.Offset/2))
		_, err := c.admin().DeleteRecords(ctx, below)
		return err
	})
}

// Trimmed returns the highest start of TrimmedTopic that a client has asked for.
func (w *Workload) Trimmed() int64 { return w.trimmed.Load() }

// Reread reads Topic from its start and from its leaders, until ctx ends. Each call needs its own name.
func (w *Workload) Reread(ctx context.Context, name string) {
	c := w.newClient(name, -1)
	if !c.note(c.connect(ctx, kgo.ConsumeTopics(Topic))) {
		return
	}
	defer c.kafka.Close()
	for ctx.Err() == nil {
		for _, r := range c.poll(ctx) {
			c.History.Read(history.Reader{Name: name}, r)
		}
	}
}
