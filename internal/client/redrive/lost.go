package redrive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/fetch"
)

// Committed offsets expire and can be deleted. A redrive must not take that for a first run, and copy
// everything again. So once progress is stored, each run initializes a second transactional id, which
// no request can delete. It has the id of the dead-letter topic, so a new topic begins without doubt.
// That id expires too, but only when the letters of its last run are as old as its expiration time.
//
// For example, a redrive copies the letters 0 to 99 on Monday, and somebody deletes its group on Tuesday.
// Wednesday's redrive finds no progress, but it finds Monday's transactional id. It stops and asks for --from.

func historyID(group, topicID string) string { return ProgressGroup(group) + "-" + topicID }

// loadProgress also gives a start to the partitions that have no progress.
func (r *run) loadProgress(ctx context.Context) error {
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		if err = r.loadValidProgress(ctx); err != nil || len(r.letters.progress) == len(r.scans) || r.From.Kind != client.Unset {
			return err
		}
		if err = r.loadHistory(ctx); err != nil || len(r.history) == 0 {
			return err
		}
		return r.loadValidProgress(ctx) // a first run may have begun meanwhile
	})
	if err == nil && r.From.Kind == client.Unset {
		err = r.checkLoss(ctx)
		r.letters.inherit()
	}
	if err == nil {
		err = r.fillProgress(ctx)
	}
	if err == nil && r.From.Kind != client.Unset && len(r.starts) == 0 {
		r.warn("--from has no effect, because group %s has the progress of each partition", ProgressGroup(r.Group))
	}
	return err
}

// loadValidProgress drops what is beyond the end of a partition, as after an unclean election.
func (r *run) loadValidProgress(ctx context.Context) (err error) {
	if r.Execute {
		err = r.letters.loadProgress(ctx, r.client, len(r.scans), true)
	} else {
		err = r.letters.viewProgress(ctx, r.client, len(r.scans))
	}
	beyond := func(number int32, p *progress) bool { return p.end() > r.scans[number].End }
	maps.DeleteFunc(r.letters.progress, beyond)
	maps.DeleteFunc(r.letters.inherited, beyond)
	return err
}

func (r *run) identity() *client.TopicIdentity { return r.topics.Of(r.Topic, r.letters.TopicID) }

func (r *run) loadHistory(ctx context.Context) error {
	r.history = nil
	for _, id := range r.identity().IDs() {
		producer, err := r.producerOf(ctx, historyID(r.Group, id))
		if err != nil {
			return err
		}
		if producer >= 0 {
			r.history = append(r.history, id)
		}
	}
	return nil
}

// producerOf returns -1 for a transactional id that is not known.
func (r *run) producerOf(ctx context.Context, id string) (int64, error) {
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, r.client)
	if err == nil && len(resp.TransactionStates) != 1 {
		err = errors.New("its coordinator does not describe it")
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.TransactionStates[0].ErrorCode)
	}
	switch {
	case client.IsCode(err, kerr.TransactionalIDNotFound):
		return -1, nil
	case err != nil:
		return -1, fetch.MayPass(fmt.Errorf("transactional id %s: %w", id, err))
	}
	return resp.TransactionStates[0].ProducerID, nil
}

// lastProducer is for a plan, which without it may take a copy for a newer record.
func (r *run) lastProducer(ctx context.Context) int64 {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	producer, _ := r.producerOf(ctx, ProgressGroup(r.Group))
	return producer
}

// isNew tells whether a partition was added after the last redrive, which has marked the last one that it saw.
func (r *run) isNew(partition int32) (isNew bool) {
	for at, p := range r.letters.stored {
		switch {
		case at.Topic != r.Topic || p == nil || p.received:
		case at.Number >= partition:
			return false
		case p.last:
			isNew = true
		}
	}
	return isNew && !r.letters.foreign
}

// lostBelow returns the offset below which a redrive may have copied letters whose progress is gone.
// The progress of an id includes that of the ids before it.
func (r *run) lostBelow(partition int32) int64 {
	if r.letters.foreign {
		return math.MaxInt64
	}
	for _, id := range r.identity().IDs() {
		if r.letters.inherited[partition].storedAs(id) {
			break
		}
		if slices.Contains(r.history, id) {
			return r.identity().EndOf(id, partition)
		}
	}
	return 0
}

const idExpirationKey = "transactional.id.expiration.ms"

// idExpiration is the default if the caller may not describe a broker.
func (r *run) idExpiration(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	text, err := client.ConfigValue(ctx, r.client, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(r.log.Leaders[0])), idExpirationKey)
	if err != nil || text == "" {
		key, _ := config.Lookup(config.ScopeBroker, idExpirationKey)
		text = key.Default
	}
	ms, _ := strconv.ParseInt(text, 10, 64) // with 0 every letter is in doubt
	return time.Duration(ms) * time.Millisecond
}

// firstLetter returns nil if a range has no letter that done lacks. done may be nil.
func (r *run) firstLetter(ctx context.Context, p *fetch.Scan, from, until int64, done *progress) (*kgo.Record, error) {
	for next := max(from, p.Start); next < min(until, p.End); {
		c, err := r.log.ReadFrom(ctx, p, next)
		if err != nil {
			return nil, err
		}
		for _, record := range c.Records {
			if record.Offset < until && IsLetterOf(record, r.Group) && !done.has(record.Offset) {
				return record, nil
			}
		}
		next = c.After
	}
	return nil, nil
}

// fillProgress starts the partitions without progress at From, and lets it decide on the letters that are done elsewhere.
func (r *run) fillProgress(ctx context.Context) (err error) {
	r.starts, r.began = map[*fetch.Scan]int64{}, map[int32]int64{}
	var byTime map[int32]int64
	if r.From.Kind == client.ByTime {
		err = fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
			byTime, err = r.log.Offsets(ctx, r.From.N)
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, p := range r.scans {
		r.countTrimmed(p)
		start := min(byTime[p.Partition], p.End)
		if r.From == client.AtEnd || start < 0 {
			start = p.End
		}
		if err := r.startAt(ctx, p, start); err != nil {
			return err
		}
		r.letters.progress[p.Partition].advance(p.Start)
		r.began[p.Partition] = r.letters.progress[p.Partition].next
	}
	return nil
}

func (r *run) startAt(ctx context.Context, p *fetch.Scan, start int64) error {
	own := r.letters.progress[p.Partition]
	if own == nil {
		r.letters.progress[p.Partition], r.starts[p] = &progress{next: start}, start
		return nil
	}
	letter, err := r.doneElsewhere(ctx, p)
	switch {
	case letter == nil:
	case r.From.Kind == client.Unset:
		r.result.Doubt = fmt.Sprintf("%s shares its letters with another topic through a restore, and a redrive from that topic has copied or passed over letter %s",
			r.Topic, LetterID{letter.Partition, letter.Offset})
	case start > letter.Offset:
		own.merged(r.letters.inherited[p.Partition], start)
		r.starts[p] = start
	default:
		r.starts[p] = 0
	}
	return err
}

// countTrimmed counts the offsets that were deleted from the start of a partition before a redrive reached them.
func (r *run) countTrimmed(p *fetch.Scan) {
	switch done := r.letters.progress[p.Partition]; {
	case done != nil:
		r.result.Vanished += done.countOpen(0, p.Start)
	case r.From.Kind == client.Unset && r.isNew(p.Partition):
		r.result.Vanished += p.Start
	case r.From.Kind == client.Unset && r.lostBelow(p.Partition) == 0 && p.Start > 0:
		r.result.Vanished += p.Start
		r.vanishedInDoubt = true
	}
}

// countGaps counts the offsets of a chunk that compaction has removed, or retention meanwhile.
// In other chunks a gap is an aborted transaction, which has no letters.
func (r *run) countGaps(c fetch.Chunk, from int64) {
	if len(c.Records) > 0 && !r.identity().Compacted() {
		return
	}
	done := r.letters.progress[c.Partition]
	for _, record := range c.Records {
		r.result.Vanished += done.countOpen(from, record.Offset)
		from = record.Offset + 1
	}
	r.result.Vanished += done.countOpen(from, c.After)
}
