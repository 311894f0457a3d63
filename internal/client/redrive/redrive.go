// Package redrive copies the dead letters of a share group back to a topic. Start reading at Run.
package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// Options says which dead letters Run copies, and where.
type Options struct {
	Group string
	// Topic is the dead-letter topic; empty: that of the group's config. TopicID, if set, must be its id.
	Topic, TopicID string
	// Target is empty for the topic in which each record failed.
	Target  string
	Letters []LetterID // sorted; empty: all
	// From is AtStart, AtEnd or a time. Partitions without progress begin there, even if it may be lost.
	From client.Position
	// SkipMissing passes over letters whose record cannot be had.
	SkipMissing bool
	// AllowAborted copies a letter whose record is gone and may have been aborted.
	AllowAborted bool
	// AllowUntrusted copies a letter that a producer may have invented. SkipUntrusted passes over it.
	AllowUntrusted, SkipUntrusted bool
	// SkipRefused passes over letters whose record the target refuses.
	SkipRefused bool
	// ClockSkew is how much newer than its letter a record may be.
	ClockSkew time.Duration
	Execute   bool
	Timeout   time.Duration // of each step
	// Warn, if set, gets the warnings of the plan. With Execute the letters are then read twice.
	Warn func(client.Warnings)
}

// Run copies the dead letters of a group, up to the present end of their topic. Each is copied once,
// for readers with read_committed. Without Execute it only reads. Once it has begun with the
// letters, it returns a result even with an error.
//
//  1. It takes the group's transactional id. That fences any other redrive of the group.
//  2. It reads the progress, which is the offsets of ProgressGroup.
//  3. It writes some copies and the new progress in one transaction, again and again.
func Run(ctx context.Context, connect client.ConnectFunc, o Options) (*Result, error) {
	if o.From != client.AtStart && o.From != client.AtEnd && o.From.Kind != client.Unset && o.From.Kind != client.ByTime {
		return nil, &client.InputError{Err: errors.New("--from is beginning, end or @TIME")}
	}
	pace := new(client.Pace)
	cl, err := connect(ctx, kgo.WithHooks(pace))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	r := &run{Options: o, client: cl, pace: pace, finders: map[finderKey]*fetch.Finder{}, denied: map[string]error{}, targets: map[string]*target{}}
	if err := r.checkNames(ctx); err != nil {
		return nil, err
	}
	if o.Execute {
		if idle, err := r.checkMirrored(ctx, connect); idle != nil || err != nil {
			return idle, err
		}
		if o.Warn != nil {
			r.warnFirst(ctx, connect)
		}
		if r.writer, err = openWriter(ctx, connect, pace, ProgressGroup(o.Group), o.Timeout); err != nil {
			return nil, err
		}
		defer r.writer.client.Close()
	}
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	defer r.warnOfCopies()
	for _, p := range r.scans {
		if err := r.copyPartition(ctx, p); err != nil {
			return r.result, err
		}
	}
	r.describeReaders(ctx)
	r.announceRefusal()
	if !o.Execute && o.Warn != nil {
		o.Warn(r.planWarnings(ctx))
	}
	return r.result, nil
}

type run struct {
	Options
	client  *kgo.Client
	writer  *writer // nil for a plan
	pace    *client.Pace
	log     *fetch.Log
	scans   []*fetch.Scan // by partition
	letters *DeadLetters
	topics  *client.TopicIdentities
	trust   letterTrust
	// copies are the other topics with some of the letters.
	copies []*client.TopicIdentity
	// began has, by partition, the offset at which this redrive began.
	began map[int32]int64
	// producer is the id under which the group's redrives write, or -1.
	producer int64
	finders  map[finderKey]*fetch.Finder
	// denied has the topics that the user may not read.
	denied  map[string]error
	targets map[string]*target
	// noTarget is the last topic that was none.
	noTarget struct {
		topic string
		why   error
	}
	batch  letterBatch
	newest newestSources
	result *Result
	// starts has the offsets at which the partitions without progress begin.
	starts         map[*fetch.Scan]int64
	readersUnknown error
	// readsUncommitted is set if the group would get the copies of an aborted attempt.
	readsUncommitted bool
	// transactional tells for some partitions whether they show a transactional producer.
	transactional map[client.Partition]bool
	// remembered is how long the cluster keeps the history, or 0 until it is needed.
	remembered time.Duration
	// history has the ids of the dead-letter topic under which a redrive has run.
	history []string
	// repeats is set if it takes letters that were redriven from a copy of their topic.
	repeats bool
	// repeatsUnknown is why a plan cannot tell that.
	repeatsUnknown error
	// vanishedInDoubt is set if an earlier redrive may have copied the letters that are deleted.
	vanishedInDoubt bool
}

// checkNames comes first, so that a typo does not stop another redrive.
func (r *run) checkNames(ctx context.Context) error {
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		if r.Topic == "" {
			if r.Topic, err = deadLetterTopic(ctx, r.client, r.Group); err != nil {
				return err
			}
		}
		if _, err = client.TopicMetadata(ctx, r.client, r.Topic); err == nil {
			r.topics, err = client.ReadIdentities(ctx, r.client)
		}
		if err == nil {
			err = r.trust.read(ctx, r.client, r.Group)
		}
		return err
	})
	if err == nil && r.Target != "" {
		_, err = r.openTarget(ctx, r.Target)
	}
	return err
}

// begin commits the progress before any copy. So it is stored when the history says so.
func (r *run) begin(ctx context.Context) error {
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		t, err := client.TopicMetadata(ctx, r.client, r.Topic)
		if err == nil {
			r.log = &fetch.Log{Client: r.client, Committed: true, Timeout: r.Timeout}
			r.scans, err = client.OpenLog(ctx, r.log, t, nil)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.letters = &DeadLetters{Group: r.Group, Topic: r.Topic, TopicID: client.FormatID(r.log.ID), topics: r.topics}
	r.result = &Result{Group: r.Group, Topic: r.Topic, Executed: r.Execute, Routes: []*Route{}, Causes: []*Cause{}, Warnings: []string{}}
	if r.TopicID != "" && r.TopicID != r.letters.TopicID {
		return fmt.Errorf("the dead-letter topic has changed since the letters were chosen, or %s was created again. Choose the letters again", r.Topic)
	}
	if last := len(r.Letters) - 1; last >= 0 && int(r.Letters[last].Partition) >= len(r.scans) {
		return &client.InputError{Err: fmt.Errorf("topic %s has no partition %d", r.Topic, r.Letters[last].Partition)}
	}
	if err := r.loadProgress(ctx); err != nil {
		return err
	}
	if !r.Execute {
		r.producer = r.lastProducer(ctx)
		return nil
	}
	r.producer, r.copies = r.writer.producer, r.findCopies()
	if r.result.Doubt != "" {
		return fmt.Errorf("%s. To continue, %s", r.result.Doubt, DoubtRemedy)
	}
	err = r.writer.transact(ctx, 0, func(ctx context.Context) error { return r.writer.addOffsets(ctx, r.offsets()) })
	if err == nil {
		_, _, err = r.writer.initialize(ctx, historyID(r.Group, r.letters.TopicID))
	}
	return err
}

// DoubtRemedy is the remedy for Result.Doubt.
const DoubtRemedy = "say where to begin: --from beginning copies all letters, --from @TIME copies the letters since that time, and --from end copies none"

// copyPartition also commits what precedes a letter that stops it.
func (r *run) copyPartition(ctx context.Context, p *fetch.Scan) error {
	take := r.takeAll
	if len(r.Letters) > 0 {
		take = r.takeChosen
	}
	r.batch = letterBatch{partition: p.Partition}
	err := take(ctx, p)
	return cmp.Or(r.commit(ctx), err)
}

func (r *run) takeAll(ctx context.Context, p *fetch.Scan) error {
	for next := r.letters.progress[p.Partition].next; next < p.End; {
		c, err := r.log.ReadFrom(ctx, p, next)
		if err != nil {
			return err
		}
		r.countGaps(c, next)
		for _, record := range c.Records {
			if err := r.takeRecord(ctx, record); err != nil {
				return err
			}
		}
		next, r.batch.reached = c.After, c.After
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) takeRecord(ctx context.Context, record *kgo.Record) error {
	// What an earlier redrive has left goes first. Else each attempt would add letters to the progress.
	if done := r.letters.progress[record.Partition]; r.batchFull() || len(done.chosen) > 0 && record.Offset >= done.end() {
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	switch {
	case record.Attrs.IsControl():
	case !IsLetterOf(record, r.Group):
		r.result.Others++
	default:
		if err := r.take(ctx, record); err != nil {
			return err
		}
	}
	r.batch.reached = record.Offset + 1
	return nil
}

func (r *run) takeChosen(ctx context.Context, p *fetch.Scan) error {
	finder := &fetch.Finder{Log: r.log, Scan: p}
	for _, id := range r.Letters {
		if id.Partition != p.Partition {
			continue
		}
		stored, err := finder.At(ctx, id.Offset)
		if err != nil {
			return err
		}
		if stored == nil || !IsLetterOf(stored, r.Group) {
			return fmt.Errorf("%s has no letter of group %s at %s", r.Topic, r.Group, id)
		}
		if err = r.take(ctx, stored); err == nil && r.batchFull() {
			err = r.commit(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// take adds a letter to the batch, unless it is done.
func (r *run) take(ctx context.Context, stored *kgo.Record) error {
	l := &letter{id: LetterID{stored.Partition, stored.Offset}, cause: causeOf(stored)}
	if r.letters.Done(l.id) {
		r.result.Earlier++
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.prepare(ctx, l, stored); err != nil || l.outcome == letterStops {
		l.why = cmp.Or(err, l.why)
		return l.problem()
	}
	if l.outcome == letterToCopy {
		r.batch.bytes += client.PayloadBytes(l.again)
		r.repeats = r.repeats || r.letters.inherited[l.id.Partition].has(l.id.Offset)
		if !r.Execute && r.repeatsUnknown == nil {
			r.repeatsUnknown = r.unknownCopy(l.id)
		}
	}
	r.batch.letters = append(r.batch.letters, l)
	return nil
}
