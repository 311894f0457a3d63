package redrive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/former"
)

// ProgressGroup names the group that has the progress of a group's redrives. It is also their transactional id.
func ProgressGroup(group string) string { return acl.RedrivePrefix + group }

// progress says which letters of a partition are done. It is stored as a committed offset.
type progress struct {
	next   int64   // all below it
	chosen []int64 // and these, which are above it; sorted
	// ids are those of the topics under which it was stored. An operator's reset has the empty one.
	ids []string
	// received is set if no redrive has read the partition. Those of the topics with ids have stored it.
	received bool
	// mirrored is set if a mirror has copied it from a former topic.
	mirrored bool
	// last is set if the redrive that stored it saw no higher partition.
	last bool
}

// has takes a nil progress too.
func (p *progress) has(offset int64) bool {
	if p == nil {
		return false
	}
	_, chosen := slices.BinarySearch(p.chosen, offset)
	return chosen || offset < p.next
}

func (p *progress) add(offset int64) {
	if i, found := slices.BinarySearch(p.chosen, offset); !found {
		p.chosen = slices.Insert(p.chosen, i, offset)
		p.advance(p.next)
	}
}

// merged returns a progress with the offsets of another that are below end. p may be nil.
func (p *progress) merged(other *progress, end int64) *progress {
	p = cmp.Or(p, &progress{})
	p.ids = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.ids, other.ids))))
	p.advance(min(other.next, end))
	for _, offset := range other.chosen {
		if offset < end {
			p.add(offset)
		}
	}
	return p
}

// countOpen counts the offsets of a range that are not done.
func (p *progress) countOpen(from, until int64) int64 {
	from = max(from, p.next)
	first, _ := slices.BinarySearch(p.chosen, from)
	after, _ := slices.BinarySearch(p.chosen, until)
	return max(0, until-from-int64(max(0, after-first)))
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

const progressMark, receivedMark = "redrive", "from:"

// lastMark ends the metadata.
const lastMark = " "

// committed has in its metadata the id of the dead-letter topic, and each chosen offset as its distance from the one before.
func (p *progress) committed(partition int32, topicID string) kmsg.TxnOffsetCommitRequestTopicPartition {
	words, last := []string{progressMark, topicID}, p.next
	for _, offset := range p.chosen {
		words, last = append(words, strconv.FormatInt(offset-last, 10)), offset
	}
	metadata := strings.Join(words, " ")
	if p.last {
		metadata += lastMark
	}
	return kmsg.TxnOffsetCommitRequestTopicPartition{Partition: partition, Offset: p.next, LeaderEpoch: -1, Metadata: &metadata}
}

// parseProgress returns nil if a committed offset says nothing. One that another tool has
// committed counts: that is how an operator resets the progress.
func parseProgress(offset int64, metadata string) *progress {
	p, words := &progress{next: offset, ids: []string{""}}, strings.Fields(metadata)
	switch {
	case offset < 0:
		return nil
	case len(words) < 2 || words[0] != progressMark:
		return p
	}
	ids, received := strings.CutPrefix(words[1], receivedMark)
	p.ids, p.received, p.last = strings.Split(ids, ","), received, strings.HasSuffix(metadata, lastMark)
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
	return fetch.Retry(ctx, commitWait, func() error {
		err := d.loadProgress(ctx, cl, partitions, true)
		if client.IsCode(err, kerr.UnstableOffsetCommit) && !isCommitting(ctx, cl, ProgressGroup(d.Group)) {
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

// loadProgress names the partitions first, because only then does stable wait for a first commit too.
func (d *DeadLetters) loadProgress(ctx context.Context, cl *kgo.Client, partitions int, stable bool) error {
	own := kmsg.OffsetFetchRequestTopic{Topic: d.Topic}
	for number := range int32(partitions) {
		own.Partitions = append(own.Partitions, number)
	}
	stored := map[client.Partition]*progress{}
	if err := d.fetchProgress(ctx, cl, []kmsg.OffsetFetchRequestTopic{own}, stable, stored); err != nil {
		return err
	}
	if len(stored) != partitions {
		return &fetch.UnavailableError{Err: fmt.Errorf("the coordinator of group %s has not answered for each partition of %s", ProgressGroup(d.Group), d.Topic)}
	}
	if err := d.fetchProgress(ctx, cl, nil, stable, stored); err != nil {
		return err
	}
	d.stored, d.progress, d.inherited, d.foreign = stored, map[int32]*progress{}, map[int32]*progress{}, false
	for at, p := range stored {
		if p == nil || int(at.Number) >= partitions {
			continue
		}
		if err := d.adopt(ctx, cl, at, p); err != nil {
			return err
		}
	}
	maps.DeleteFunc(d.inherited, func(number int32, _ *progress) bool { return d.progress[number].storedAs("") })
	return nil
}

// fetchProgress adds that of some topics, or of all for nil.
func (d *DeadLetters) fetchProgress(ctx context.Context, cl *kgo.Client, topics []kmsg.OffsetFetchRequestTopic, stable bool, stored map[client.Partition]*progress) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable, req.Topics = ProgressGroup(d.Group), stable, topics
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fetch.MayPass(fmt.Errorf("the progress in group %s: %w", req.Group, err))
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fetch.MayPass(fmt.Errorf("the progress of %s [%d] in group %s: %w", t.Topic, p.Partition, req.Group, err))
			}
			stored[client.Partition{Topic: t.Topic, Number: p.Partition}] = parseProgress(p.Offset, client.Deref(p.Metadata))
		}
	}
	return nil
}

// adopt takes a stored progress as far as it is about the letters of this topic.
func (d *DeadLetters) adopt(ctx context.Context, cl *kgo.Client, at client.Partition, p *progress) (err error) {
	id := p.ids[0]
	switch {
	case at.Topic != d.Topic:
	case p.received:
		d.inherited[at.Number] = d.inherited[at.Number].merged(p, math.MaxInt64)
		return nil
	case id == "" || id == d.TopicID:
		d.progress[at.Number] = p
		return nil
	}
	if d.topics == nil {
		if d.topics, err = client.ReadIdentities(ctx, cl); err != nil {
			return err
		}
	}
	self, other := d.topics.Of(d.Topic, d.TopicID), d.topics.ByName[at.Topic]
	if p.received { // it may lack the last letters of the topics with its ids
		p, id = &progress{next: p.next, chosen: p.chosen}, ""
	}
	end := self.EndOf(id, at.Number)
	if other != nil {
		end = max(end, min(other.EndOf(cmp.Or(id, other.ID), at.Number), self.Shares(other.Identity, at.Number)))
	}
	switch {
	case at.Topic != d.Topic && end > 0:
		d.inherited[at.Number] = d.inherited[at.Number].merged(p, end)
	case at.Topic != d.Topic:
	case slices.ContainsFunc(self.Former, func(t former.Topic) bool { return t.ID == id }): // a mirror has copied it
		d.progress[at.Number] = d.progress[at.Number].merged(p, end)
		d.progress[at.Number].mirrored = true
	default:
		d.foreign = true
	}
	return nil
}

// storedAs takes a nil progress too.
func (p *progress) storedAs(id string) bool { return p != nil && slices.Contains(p.ids, id) }

// inherit lets the partitions that no redrive has read here begin with the progress of the other topics.
// From then on the redrives of those add to it (copies.go), but not what they have only passed over.
func (d *DeadLetters) inherit() {
	for number, p := range d.inherited {
		if own := d.progress[number]; own == nil || own.mirrored {
			d.progress[number] = d.progress[number].merged(p, math.MaxInt64)
		}
	}
}

// offsets returns the progress for a commit. It has all partitions, so that they expire together.
// The dead-letter topic is the first.
func (r *run) offsets() []kmsg.TxnOffsetCommitRequestTopic {
	d := r.letters
	t := kmsg.TxnOffsetCommitRequestTopic{Topic: d.Topic}
	for _, number := range slices.Sorted(maps.Keys(d.progress)) {
		d.progress[number].last = int(number) == len(r.scans)-1
		t.Partitions = append(t.Partitions, d.progress[number].committed(number, d.TopicID))
	}
	return append([]kmsg.TxnOffsetCommitRequestTopic{t}, r.offsetsOfCopies()...)
}
