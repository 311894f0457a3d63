package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RedriveGroup names the group that has the progress of a group's redrives. It is also their transactional id.
func RedriveGroup(group string) string { return "ottla-redrive-" + group }

// progress says which letters of a partition are done. It is stored as a committed offset.
type progress struct {
	next   int64   // all below it
	chosen []int64 // and these, which are above it; sorted
}

func (p *progress) has(offset int64) bool {
	_, chosen := slices.BinarySearch(p.chosen, offset)
	return chosen || offset < p.next
}

func (p *progress) add(offset int64) {
	i, _ := slices.BinarySearch(p.chosen, offset)
	p.chosen = slices.Insert(p.chosen, i, offset)
	p.advance(p.next)
}

// advance makes all offsets below next done.
func (p *progress) advance(next int64) {
	p.next = max(p.next, next)
	for ; len(p.chosen) > 0 && p.chosen[0] <= p.next; p.chosen = p.chosen[1:] {
		p.next = max(p.next, p.chosen[0]+1)
	}
}

// end is the offset after the last one that is done.
func (p *progress) end() int64 {
	if len(p.chosen) == 0 {
		return p.next
	}
	return p.chosen[len(p.chosen)-1] + 1
}

const progressMark = "redrive"

// metadata has the id of the dead-letter topic, and each chosen offset as its distance from the one before.
func (p *progress) metadata(topicID string) string {
	words, last := []string{progressMark, topicID}, p.next
	for _, offset := range p.chosen {
		words, last = append(words, strconv.FormatInt(offset-last, 10)), offset
	}
	return strings.Join(words, " ")
}

// parseProgress returns nil if a committed offset says nothing about this topic. One that
// another tool has committed counts: that is how an operator resets the progress.
func parseProgress(offset int64, metadata, topicID string) *progress {
	p, words := &progress{next: offset}, strings.Fields(metadata)
	switch {
	case offset < 0:
		return nil
	case len(words) < 2 || words[0] != progressMark:
		return p
	case words[1] != topicID:
		return nil
	}
	for _, word := range words[2:] {
		distance, err := strconv.ParseUint(word, 10, 62)
		if offset += int64(distance); err != nil || offset < p.end() {
			return nil
		}
		p.chosen = append(p.chosen, offset)
	}
	return p
}

// viewProgress is for those who do not hold the transactional id. It has each commit that was answered,
// although the markers come later. It does not wait for a transaction that is still open.
func (d *DeadLetters) viewProgress(ctx context.Context, cl *kgo.Client, partitions int) error {
	return retry(ctx, commitWait, func() error {
		err := d.loadProgress(ctx, cl, partitions, true)
		if isCode(err, kerr.UnstableOffsetCommit) && !isCommitting(ctx, cl, RedriveGroup(d.Group)) {
			return d.loadProgress(ctx, cl, partitions, false)
		}
		return err
	})
}

const commitWait = 10 * time.Second

// isCommitting is false for a user who may not describe the transactional id.
func isCommitting(ctx context.Context, cl *kgo.Client, id string) bool {
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, cl)
	return err != nil || len(resp.TransactionStates) == 1 && resp.TransactionStates[0].State == "PrepareCommit"
}

// loadProgress names the partitions, because only then does stable wait for a first commit too.
func (d *DeadLetters) loadProgress(ctx context.Context, cl *kgo.Client, partitions int, stable bool) error {
	req, asked := kmsg.NewPtrOffsetFetchRequest(), kmsg.OffsetFetchRequestTopic{Topic: d.Topic}
	for number := range int32(partitions) {
		asked.Partitions = append(asked.Partitions, number)
	}
	req.Group, req.RequireStable, req.Topics = RedriveGroup(d.Group), stable, []kmsg.OffsetFetchRequestTopic{asked}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return mayPass(fmt.Errorf("the progress in group %s: %w", req.Group, err))
	}
	d.progress = map[int32]*progress{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return mayPass(fmt.Errorf("the progress of %s [%d] in group %s: %w", d.Topic, p.Partition, req.Group, err))
			}
			if stored := parseProgress(p.Offset, deref(p.Metadata), d.TopicID); stored != nil {
				d.progress[p.Partition] = stored
			}
			partitions--
		}
	}
	if partitions != 0 {
		return &UnavailableError{fmt.Errorf("the coordinator of group %s has not answered for each partition of %s", req.Group, d.Topic)}
	}
	return nil
}

// offsets returns the progress for a commit. It has all partitions, so that they expire together.
func (d *DeadLetters) offsets() kmsg.TxnOffsetCommitRequestTopic {
	t := kmsg.TxnOffsetCommitRequestTopic{Topic: d.Topic}
	for _, number := range slices.Sorted(maps.Keys(d.progress)) {
		p := d.progress[number]
		t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: number, Offset: p.next, LeaderEpoch: -1, Metadata: new(p.metadata(d.TopicID))})
	}
	return t
}
