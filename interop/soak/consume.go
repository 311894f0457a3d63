package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// reader is a consumer, or a whole group, that begins at the start of its topics.
type reader struct {
	name    string
	topics  []string
	cursors map[history.Partition]*cursor
	// count is the number of records that were new and right.
	count atomic.Int64
}

func (l *load) newReader(name string, inGroup bool, topics ...string) *reader {
	r := &reader{name: name, topics: topics, cursors: map[history.Partition]*cursor{}}
	for _, s := range l.streamsOf(topics...) {
		r.cursors[s.Partition] = &cursor{stream: s, reader: name, inGroup: inGroup, anomalies: &l.anomalies}
	}
	return r
}

// missing returns an error if an acknowledged record was not read yet.
func (r *reader) missing() error {
	for _, c := range r.cursors {
		if next, acked := c.position(), c.acked.Load(); next < acked {
			return history.Anomaly{Name: "lost-write", Detail: fmt.Sprintf("%s did not get the records %d to %d of %v", r.name, next, acked-1, c.Partition)}
		}
	}
	return nil
}

// follow reads until ctx ends. times, which may be nil, gets the age of each record outside transactions.
func (l *load) follow(ctx context.Context, r *reader, times *latencies, opts ...kgo.Opt) error {
	client, err := l.newClient(ctx, append(opts, kgo.ConsumeTopics(r.topics...))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		l.poll(ctx, client, r, times)
	}
	return nil
}

func (l *load) poll(ctx context.Context, client *kgo.Client, r *reader, times *latencies) {
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil && ctx.Err() == nil {
		l.note(r.name, err)
	}
	for record := range fetches.RecordsAll() {
		took, stamped := age(record)
		if !stamped {
			l.anomalies.Report("wrong-content", "%s at %s-%d@%d: the headers differ from what was sent", r.name, record.Topic, record.Partition, record.Offset)
		}
		if !r.cursors[history.Partition{Topic: record.Topic, ID: record.Partition}].read(record) {
			continue
		}
		r.count.Add(1)
		if times != nil && record.Topic != txnTopic {
			times.add(took)
		}
	}
}

// reread reads compactedTopic from its start with a new client, to check what compaction has kept.
func (l *load) reread(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := l.newClient(ctx, kgo.ConsumeTopics(compactedTopic))
	if err != nil {
		return err
	}
	defer client.Close()
	r := l.newReader("a new consumer", false, compactedTopic)
	c := r.cursors[history.Partition{Topic: compactedTopic}]
	for end := c.acked.Load(); c.position() < end; {
		if ctx.Err() != nil {
			return fmt.Errorf("%s got only to record %d of %d in %v: %w", r.name, c.position(), end, c.Partition, ctx.Err())
		}
		l.poll(ctx, client, r, nil)
	}
	l.rereads.Add(1)
	return nil
}

// standstill notices a cursor that does not move.
type standstill map[*cursor]movement

type movement struct {
	to int64
	at time.Time
}

// check returns an error if a reader has got no record of a partition for too long. That also
// shows a producer that cannot write.
func (s standstill) check(readers []*reader, now time.Time) error {
	for _, r := range readers {
		for _, c := range r.cursors {
			last, known := s[c]
			if next := c.position(); !known || next > last.to {
				s[c] = movement{next, now}
			} else if now.Sub(last.at) > patience {
				return fmt.Errorf("%s has waited %v for record %d of %v, of which %d are acknowledged", r.name, patience, next, c.Partition, c.acked.Load())
			}
		}
	}
	return nil
}
