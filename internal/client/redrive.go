package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RedriveOptions says which dead letters Redrive copies, and where.
type RedriveOptions struct {
	Group string
	// Topic is the dead-letter topic; empty: that of the group's config. TopicID, if set, must be its id.
	Topic, TopicID string
	// Target is empty for the topic in which each record failed.
	Target  string
	Letters []LetterID // sorted; empty: all
	// From is AtStart, AtEnd or a time. Partitions without progress begin there, even if it may be lost.
	From Position
	// SkipMissing passes over letters whose record cannot be had.
	SkipMissing bool
	// ClockSkew is how much newer than its letter a record may be.
	ClockSkew time.Duration
	Execute   bool
	Timeout   time.Duration // of each step
	// Warn, if set, gets the warnings of the plan. With Execute the letters are then read twice.
	Warn func(Warnings)
}

// Redrive copies the dead letters of a group, up to the present end of their topic. Each is copied once,
// for readers with read_committed. Without Execute it only reads. Once it has begun with the
// letters, it returns a result even with an error.
//
//  1. It takes the group's transactional id. That fences any other redrive of the group.
//  2. It reads the progress, which is the offsets of RedriveGroup.
//  3. It writes some copies and the new progress in one transaction, again and again.
func Redrive(ctx context.Context, connect ConnectFunc, o RedriveOptions) (*RedriveResult, error) {
	if o.From != AtStart && o.From != AtEnd && o.From.Kind != Unset && o.From.Kind != ByTime {
		return nil, &InputError{errors.New("--from is beginning, end or @TIME")}
	}
	cl, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	r := &redrive{RedriveOptions: o, client: cl, finders: map[Partition]*recordFinder{}, targets: map[string]int{}}
	if err := r.checkNames(ctx); err != nil {
		return nil, err
	}
	if o.Execute {
		if o.Warn != nil {
			r.warnFirst(ctx, connect)
		}
		r.writer = &redriveWriter{id: RedriveGroup(o.Group), timeout: o.Timeout}
		if err := r.writer.open(ctx, connect); err != nil {
			return nil, err
		}
		defer r.writer.client.Close()
	}
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	for _, p := range r.scans {
		if err := r.copyPartition(ctx, p); err != nil {
			return r.result, err
		}
	}
	r.describeReaders(ctx)
	if !o.Execute && o.Warn != nil {
		o.Warn(r.planWarnings(ctx))
	}
	return r.result, nil
}

type redrive struct {
	RedriveOptions
	client  *kgo.Client
	writer  *redriveWriter // nil for a plan
	log     *topicLog
	scans   []*scan // by partition
	letters *DeadLetters
	finders map[Partition]*recordFinder
	targets map[string]int // the number of partitions
	result  *RedriveResult
	// starts has the offsets at which the partitions without progress begin.
	starts         map[*scan]int64
	readersUnknown error
	// readsUncommitted is set if the group would get the copies of an aborted attempt.
	readsUncommitted bool

	// What the next transaction has.
	copies  []*kgo.Record
	counted []letterKind
	bytes   int64
	changed bool
}

// A transaction ends at one of these limits, or with a fetch of letters.
const maxCopies, maxCopyBytes = 2000, 2 << 20

// checkNames comes first, so that a typo does not stop another redrive.
func (r *redrive) checkNames(ctx context.Context) error {
	return retryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		if r.Topic == "" {
			if r.Topic, err = deadLetterTopic(ctx, r.client, r.Group); err != nil {
				return err
			}
		}
		if _, err = topicMetadata(ctx, r.client, r.Topic); err == nil && r.Target != "" {
			_, err = r.describeTarget(ctx, r.Target)
		}
		return err
	})
}

func (r *redrive) describeTarget(ctx context.Context, topic string) (partitions int, _ error) {
	if topic == r.Topic {
		return 0, &InputError{fmt.Errorf("%s is the dead-letter topic itself: --to names the topic that group %s reads", topic, r.Group)}
	}
	t, err := topicMetadata(ctx, r.client, topic)
	if err == nil && t.IsInternal {
		err = &InputError{fmt.Errorf("%s is an internal topic", topic)}
	}
	return len(t.Partitions), err
}

// begin commits the progress before any copy. So it is stored when the history says so.
func (r *redrive) begin(ctx context.Context) error {
	err := retryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		t, err := topicMetadata(ctx, r.client, r.Topic)
		if err == nil {
			r.log, r.scans, err = openConfirmed(ctx, r.client, t, nil, true)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.letters = &DeadLetters{Group: r.Group, Topic: r.Topic, TopicID: formatID(r.log.id)}
	r.result = &RedriveResult{Group: r.Group, Topic: r.Topic, Executed: r.Execute, Routes: []*RedriveRoute{}, Causes: []*RedriveCause{}, Warnings: []string{}}
	if r.TopicID != "" && r.TopicID != r.letters.TopicID {
		return fmt.Errorf("the dead-letter topic is not the one in which the letters were chosen, or %s was created again: choose them again", r.Topic)
	}
	if last := len(r.Letters) - 1; last >= 0 && int(r.Letters[last].Partition) >= len(r.scans) {
		return &InputError{fmt.Errorf("topic %s has no partition %d", r.Topic, r.Letters[last].Partition)}
	}
	if err := r.loadProgress(ctx); err != nil || !r.Execute {
		return err
	}
	if r.result.Doubt != "" {
		return fmt.Errorf("%s; %s", r.result.Doubt, DoubtRemedy)
	}
	if err := r.writer.commit(ctx, nil, r.letters.offsets()); err != nil {
		return err
	}
	return r.writer.initialize(ctx, r.letters.historyID())
}

// DoubtRemedy is the remedy for RedriveResult.Doubt.
const DoubtRemedy = "say where to begin: --from beginning copies all letters, --from @TIME those since the last redrive, --from end none"

// copyPartition also commits what precedes a letter that stops it.
func (r *redrive) copyPartition(ctx context.Context, p *scan) error {
	take := r.takeAll
	if len(r.Letters) > 0 {
		take = r.takeChosen
	}
	err := take(ctx, p, r.letters.progress[p.partition])
	return cmp.Or(r.commit(ctx), err)
}

func (r *redrive) takeAll(ctx context.Context, p *scan, done *progress) error {
	for next := done.next; next < p.end; {
		c, err := r.log.readFrom(ctx, r.Timeout, p, next)
		if err != nil {
			return err
		}
		for _, record := range c.records {
			if !IsLetterOf(record, r.Group) {
				r.result.Others++
			} else if err := r.take(ctx, record, done); err != nil {
				return err
			}
			done.advance(record.Offset + 1)
			if err := r.commitIfFull(ctx); err != nil {
				return err
			}
		}
		done.advance(c.after)
		next, r.changed = c.after, true
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *redrive) takeChosen(ctx context.Context, p *scan, done *progress) error {
	finder := &recordFinder{log: r.log, scan: p}
	for _, id := range r.Letters {
		if id.Partition != p.partition {
			continue
		}
		letter, err := finder.at(ctx, r.Timeout, id.Offset)
		if err != nil {
			return err
		}
		if letter == nil || !IsLetterOf(letter, r.Group) {
			return fmt.Errorf("%s has no letter of group %s at %s", r.Topic, r.Group, id)
		}
		if err := r.take(ctx, letter, done); err != nil {
			return err
		}
		if !done.has(id.Offset) {
			done.add(id.Offset)
		}
		if err := r.commitIfFull(ctx); err != nil {
			return err
		}
	}
	return nil
}

// take adds the copy of a letter to the next transaction. Without an error the caller marks it as done.
func (r *redrive) take(ctx context.Context, letter *kgo.Record, done *progress) error {
	if done.has(letter.Offset) {
		r.result.Earlier++
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	err := r.addCopy(ctx, letter)
	if err != nil {
		err = fmt.Errorf("letter %s: %w", LetterID{letter.Partition, letter.Offset}, err)
	}
	switch {
	case err == nil:
	case !errors.As(err, new(missingError)):
		return err
	case r.Execute && !r.SkipMissing:
		return fmt.Errorf("%w; --skip-missing gives up such letters", err)
	default:
		r.result.Missing++
		r.result.FirstMissing = cmp.Or(r.result.FirstMissing, err.Error())
	}
	r.changed = true
	return nil
}

func (r *redrive) addCopy(ctx context.Context, letter *kgo.Record) error {
	from, err := originOf(letter)
	if err != nil {
		return err
	}
	failed, err := r.original(ctx, letter, from)
	if err != nil {
		return err
	}
	again := &kgo.Record{Topic: cmp.Or(r.Target, from.Topic), Partition: from.Number, Key: failed.Key, Value: failed.Value}
	again.Headers = slices.DeleteFunc(slices.Clone(failed.Headers), func(h kgo.RecordHeader) bool { return strings.HasPrefix(h.Key, letterPrefix) })
	partitions, err := r.openTarget(ctx, again.Topic)
	switch {
	case err != nil:
		return fmt.Errorf("%w (--to names another target)", err)
	case again.Topic == from.Topic && int(from.Number) < partitions: // whichever partitioner chose it
	case again.Key != nil:
		again.Partition = javaPartition(again.Key, partitions)
	default:
		again.Partition %= int32(partitions)
	}
	r.copies, r.bytes = append(r.copies, again), r.bytes+payloadBytes(again)
	r.counted = append(r.counted, letterKind{from.Topic, again.Topic, causeOf(letter)})
	return nil
}

// openTarget returns the number of partitions.
func (r *redrive) openTarget(ctx context.Context, topic string) (partitions int, _ error) {
	if partitions, known := r.targets[topic]; known {
		return partitions, nil
	}
	err := retryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		if partitions, err = r.describeTarget(ctx, topic); err != nil || !r.Execute {
			return err
		}
		text, _ := configValue(ctx, r.client, kmsg.ConfigResourceTypeTopic, topic, "max.message.bytes") // a producer need not have the right
		if limit, err := strconv.ParseInt(text, 10, 32); err == nil {
			r.writer.batchBytes.Store(topic, int32(limit))
		}
		return nil
	})
	if err == nil {
		r.targets[topic] = partitions
	}
	return partitions, err
}

func (r *redrive) commitIfFull(ctx context.Context) error {
	if len(r.copies) < maxCopies && r.bytes < maxCopyBytes {
		return nil
	}
	return r.commit(ctx)
}

// commit does nothing a second time, also after an error.
func (r *redrive) commit(ctx context.Context) error {
	copies, counted, changed := r.copies, r.counted, r.changed
	r.copies, r.counted, r.bytes, r.changed = nil, nil, 0, false
	if r.Execute && changed {
		if err := r.writer.commit(ctx, copies, r.letters.offsets()); err != nil {
			return err
		}
	}
	for _, kind := range counted {
		r.result.count(kind)
	}
	return nil
}
