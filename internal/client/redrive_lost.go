package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// Committed offsets expire and can be deleted. A redrive must not take that for a first run, and copy
// everything again. So once progress is stored, each run initializes a second transactional id, which
// no request can delete. It has the id of the dead-letter topic, so a new topic begins without doubt.
// That id expires too, but only when the letters of its last run are as old as its expiration time.

func (d *DeadLetters) historyID() string { return RedriveGroup(d.Group) + "-" + d.TopicID }

// loadProgress also gives a start to the partitions that have no progress.
func (r *redrive) loadProgress(ctx context.Context) error {
	var ranBefore bool
	err := retryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		if err = r.loadValidProgress(ctx); err != nil || len(r.letters.progress) == len(r.scans) || r.From.Kind != Unset {
			return err
		}
		if ranBefore, err = r.hasHistory(ctx); err != nil || !ranBefore {
			return err
		}
		return r.loadValidProgress(ctx) // a first run may have begun meanwhile
	})
	switch {
	case err != nil:
		return err
	case len(r.letters.progress) == len(r.scans) && r.From.Kind != Unset:
		r.warn("--from has no effect, because group %s has the progress of each partition", RedriveGroup(r.Group))
	case len(r.letters.progress) == len(r.scans):
	case r.From.Kind == Unset:
		err = r.checkLoss(ctx, ranBefore)
	}
	if err != nil {
		return err
	}
	return r.fillProgress(ctx)
}

// loadValidProgress drops what is beyond the end of a partition, as after an unclean election.
func (r *redrive) loadValidProgress(ctx context.Context) (err error) {
	if r.Execute {
		err = r.letters.loadProgress(ctx, r.client, len(r.scans), true)
	} else {
		err = r.letters.viewProgress(ctx, r.client, len(r.scans))
	}
	maps.DeleteFunc(r.letters.progress, func(number int32, p *progress) bool { return p.end() > r.scans[number].end })
	return err
}

func (r *redrive) hasHistory(ctx context.Context) (bool, error) {
	id := r.letters.historyID()
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, r.client)
	if err == nil && len(resp.TransactionStates) != 1 {
		err = errors.New("its coordinator does not describe it")
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.TransactionStates[0].ErrorCode)
	}
	if err != nil && !isCode(err, kerr.TransactionalIDNotFound) {
		return false, mayPass(fmt.Errorf("transactional id %s: %w", id, err))
	}
	return err == nil, nil
}

// checkLoss looks at the first letter of each partition without progress.
func (r *redrive) checkLoss(ctx context.Context, ranBefore bool) error {
	remembered := r.idExpiration(ctx)
	for _, p := range r.scans {
		if r.letters.progress[p.partition] != nil {
			continue
		}
		first, err := r.firstLetter(ctx, p)
		switch {
		case err != nil:
			return err
		case first == nil:
		case ranBefore:
			r.result.Doubt = fmt.Sprintf("these letters were redriven before, but group %s has no progress for %s [%d]: it has expired or was deleted, or the partition is new",
				RedriveGroup(r.Group), r.Topic, p.partition)
			return nil
		case time.Since(first.Timestamp) >= remembered:
			r.result.Doubt = fmt.Sprintf("%s [%d] has letters older than %s, so the progress of an earlier redrive may have expired",
				r.Topic, p.partition, FormatConfigValue(idExpirationKey, strconv.FormatInt(remembered.Milliseconds(), 10)))
			return nil
		}
	}
	return nil
}

const idExpirationKey = "transactional.id.expiration.ms"

// idExpiration is the default if the caller may not describe a broker.
func (r *redrive) idExpiration(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	text, err := configValue(ctx, r.client, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(r.log.leaders[0])), idExpirationKey)
	if err != nil || text == "" {
		key, _ := config.Lookup(config.ScopeBroker, idExpirationKey)
		text = key.Default
	}
	ms, _ := strconv.ParseInt(text, 10, 64) // with 0 every letter is in doubt
	return time.Duration(ms) * time.Millisecond
}

func (r *redrive) firstLetter(ctx context.Context, p *scan) (*kgo.Record, error) {
	for next := p.start; next < p.end; {
		c, err := r.log.readFrom(ctx, r.Timeout, p, next)
		if err != nil {
			return nil, err
		}
		for _, record := range c.records {
			if IsLetterOf(record, r.Group) {
				return record, nil
			}
		}
		next = c.after
	}
	return nil, nil
}

// fillProgress starts the partitions without progress at From.
func (r *redrive) fillProgress(ctx context.Context) (err error) {
	r.starts = map[*scan]int64{}
	var byTime map[int32]int64
	if r.From.Kind == ByTime {
		err = retryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
			byTime, err = r.log.listOffsets(ctx, r.From.N)
			return err
		})
	}
	for _, p := range r.scans {
		if r.letters.progress[p.partition] == nil {
			start := min(byTime[p.partition], p.end)
			if r.From == AtEnd || start < 0 {
				start = p.end
			}
			r.letters.progress[p.partition] = &progress{next: start}
			r.starts[p] = start
		}
		r.letters.progress[p.partition].advance(p.start)
	}
	return err
}
