package redrive

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// A letter that the progress lacks is new only if no redrive can have copied it: here, from a copy
// of its topic, or in another cluster. In doubt the redrive stops until --from decides.

// checkLoss looks at the first letter of each partition without progress of its own.
func (r *run) checkLoss(ctx context.Context) error {
	for _, p := range r.scans {
		if r.letters.progress[p.Partition] != nil || r.isNew(p.Partition) {
			continue
		}
		first, err := r.firstLetter(ctx, p, p.Start, p.End, nil)
		if first != nil {
			r.result.Doubt, err = r.doubt(ctx, first)
		}
		if err != nil || r.result.Doubt != "" {
			return err
		}
	}
	return nil
}

// doubt says why the first letter of a partition without progress may have been redriven, or is empty.
func (r *run) doubt(ctx context.Context, first *kgo.Record) (string, error) {
	where := fmt.Sprintf("%s [%d]", r.Topic, first.Partition)
	if first.Offset < r.lostBelow(first.Partition) {
		return fmt.Sprintf("these letters were redriven before, but group %s has no progress for %s: "+
			"it has expired or was deleted, alone or with its topic%s", ProgressGroup(r.Group), where, r.mayBeMirrored()), nil
	}
	if r.letters.inherited[first.Partition] != nil {
		return "", nil
	}
	if r.remembered == 0 {
		r.remembered = r.idExpiration(ctx)
	}
	if time.Since(first.Timestamp) >= r.remembered {
		return fmt.Sprintf("%s has letters older than %s, so the progress of an earlier redrive may have expired",
			where, client.FormatConfigValue(idExpirationKey, strconv.FormatInt(r.remembered.Milliseconds(), 10))), nil
	}
	if r.cameWithAllRedrives(first) {
		return "", nil
	}
	if elsewhere, err := r.isFromAnotherCluster(ctx, first); !elsewhere {
		return "", err
	}
	return fmt.Sprintf("the letters of %s seem to come from another cluster, and no progress of group %s has come with them: "+
		"they were never redriven there, or the mirror did not copy that group%s", where, ProgressGroup(r.Group), r.mayBeMirrored()), nil
}

// cameWithAllRedrives tells whether a letter was in other topics, and each has passed on the progress of its redrives.
func (r *run) cameWithAllRedrives(letter *kgo.Record) (came bool) {
	for _, t := range r.identity().Former {
		if letter.Offset >= t.End(letter.Partition) {
			continue
		}
		if !t.AllRedrives {
			return false
		}
		came = true
	}
	return came && !r.topics.IsMirrored(r.Topic)
}

func (r *run) mayBeMirrored() string {
	if r.identity().Unread == nil {
		return ""
	}
	return fmt.Sprintf(" (if %s is still mirrored, which takes DescribeConfigs to see, redrive in the source instead)", r.Topic)
}

// isFromAnotherCluster also asks the letter, because the user may not see the configs, and release 0.4.0 promotes without a trace.
func (r *run) isFromAnotherCluster(ctx context.Context, letter *kgo.Record) (bool, error) {
	self := r.identity()
	if promotion, _ := self.Former.LastPromotion(); letter.Offset < promotion.End(letter.Partition) || r.topics.IsMirrored(r.Topic) {
		return true, nil
	}
	from, _ := originOf(letter) // empty for a letter that names no record
	t := r.topics.ByName[from.Topic]
	if t == nil || from.topicID == "" || t.EndOf(from.topicID, from.Number) > 0 {
		return false, nil
	}
	if self.Unread != nil {
		return true, nil //nolint:nilerr // without its configs it may be a copy
	}
	// A topic that was created again has only records that are newer than the letter.
	f, err := r.finder(ctx, from.Partition, false)
	var there *kgo.Record
	if f != nil {
		there, err = f.At(ctx, from.offset)
	}
	if isAbsence(err) {
		return false, nil
	}
	return there != nil && !there.Timestamp.After(letter.Timestamp), err
}

// doneElsewhere returns the first letter that the progress of a partition lacks, and that of another topic has.
func (r *run) doneElsewhere(ctx context.Context, p *fetch.Scan) (*kgo.Record, error) {
	own, other := r.letters.progress[p.Partition], r.letters.inherited[p.Partition]
	if other == nil {
		return nil, nil
	}
	letter, err := r.firstLetter(ctx, p, own.next, other.next, own)
	for _, offset := range other.chosen {
		if letter == nil && err == nil && !own.has(offset) {
			letter, err = r.firstLetter(ctx, p, offset, offset+1, nil)
		}
	}
	return letter, err
}
