package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

const shareGrammar = `With --share-group GROUP the command takes records from a queue (KIP-932). Each record goes
to one member. It is acknowledged after it was printed, as --ack says. A new group begins at
the end of the topics, unless its config share.auto.offset.reset says otherwise. -e stops when
the group has no lag.`

var ackStatuses = map[string]kgo.AckStatus{"": kgo.AckAccept, "accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

// sharePoll is the number of records that the command holds at once.
const sharePoll = 500

// shareReading is a reading as a member of a share group.
type shareReading struct {
	groupReading
	topics kadm.TopicDetails
	// failed has the first failed acknowledgement.
	failed chan error
}

func (f *consumeFlags) checkShare() error {
	switch {
	case f.shareGroup == "":
		return usagef("--ack is for --share-group")
	case ackStatuses[f.ack] == 0:
		return usagef("--ack is accept, release or reject")
	case f.group != "" || f.protocol != "" || len(f.partitions) > 0:
		return usagef("--share-group excludes -g, --group-protocol and -p")
	case len(f.offsets) > 0:
		return usagef("-o does not move a share group: use 'ottla group reset-offsets %s --share'", f.shareGroup)
	case f.filter.text != "":
		return usagef("--filter would use up the deliveries of the records that it leaves out. Search the topic without --share-group")
	case f.isolation != "":
		return usagef("the isolation level of a share group is its config share.isolation.level")
	}
	return nil
}

func (a *App) runShare(ctx context.Context, f *consumeFlags, topics []string, format formatter) error {
	if err := f.checkShare(); err != nil {
		return err
	}
	f.group = f.shareGroup
	r := &shareReading{groupReading: groupReading{flags: f}, failed: make(chan error, 1)}
	r.reading = a.newReading(ctx, f, format)
	if err := r.findTopics(ctx, topics); err != nil {
		return err
	}
	alive, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	// The client must not fetch ahead: each record that it acquires costs a delivery.
	cl, err := f.link.connect(ctx, kgo.ShareGroup(f.group), kgo.ConsumeTopics(r.topics.Names()...), kgo.FetchMaxWait(fetch.Wait),
		kgo.ShareMaxRecords(int32(r.wanted())), kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(r.acknowledged), kgo.WithContext(alive))
	if err != nil {
		return err
	}
	defer func() {
		defer time.AfterFunc(leaveLimit, abandon).Stop() // there may be no coordinator to leave
		cl.Close()
	}()
	r.Client, a.printed = cl, true
	return r.finish(ctx, f, r.run(ctx))
}

func (r *shareReading) findTopics(ctx context.Context, names []string) error {
	cl, err := r.flags.link.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, r.flags.link.timeout)
	defer cancel()
	r.topics, err = client.FindTopics(ctx, cl, names, r.flags.pattern)
	r.topics.EachPartition(func(p kadm.PartitionDetail) {
		r.Left[client.Partition{Topic: p.Topic, Number: p.Partition}] = &fetch.Range{Until: -1}
	})
	if err == nil && r.flags.exitAtEnd {
		r.findStarts(ctx, cl)
	}
	return err
}

// wanted returns how many records the next poll may take.
func (r *shareReading) wanted() int {
	if r.Count <= 0 {
		return sharePoll
	}
	return int(min(sharePoll, r.Count-r.Done))
}

const awaitedLag = "its lag to reach 0; other members may hold records, or a transaction may be open"

func (r *shareReading) run(ctx context.Context) error {
	for r.wanted() > 0 && !interrupted(ctx) {
		polling, cancel := context.WithTimeout(ctx, fetch.IdleTime)
		fetches := r.Client.PollRecords(polling, r.wanted())
		idle := polling.Err() != nil && fetches.NumRecords() == 0
		cancel()
		r.noteIdle(idle && r.flags.exitAtEnd, awaitedLag)
		if !idle {
			r.noteRemoved(ctx, r.skipping(fetches))
			if err := errors.Join(r.printAll(ctx, fetches), r.errors(ctx, fetches)); err != nil {
				return err
			}
		} else if r.flags.exitAtEnd && !interrupted(ctx) {
			if done, err := r.caughtUp(ctx); done || err != nil {
				r.noteRemoved(ctx, slices.Collect(maps.Keys(r.Left)))
				return err
			}
		}
	}
	return nil
}

// printAll prints records and acknowledges them. It releases them if they cannot
// be printed.
func (r *shareReading) printAll(ctx context.Context, fetches kgo.Fetches) error {
	_, err := r.Deliver(ctx, fetches)
	if err = errors.Join(err, r.out.Flush()); err != nil {
		r.Client.MarkAcks(kgo.AckRelease)
		return err
	}
	r.Client.MarkAcks(ackStatuses[r.flags.ack])
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.flags.link.timeout)
	defer cancel()
	if err = r.Client.FlushAcks(ctx); len(r.failed) > 0 {
		r.app.Notef("ottla: group %s: the records that were printed last may be delivered again: %s", r.flags.group, client.NewProblem(<-r.failed, ""))
	}
	if err != nil {
		return fmt.Errorf("group %s: acknowledging: %w", r.flags.group, err)
	}
	return nil
}

func (r *shareReading) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	if err := results.Error(); err != nil {
		select {
		case r.failed <- err:
		default:
		}
	}
}

// caughtUp reports whether the group has no lag in any partition of the topics. It fails if the wait for that is too long.
func (r *shareReading) caughtUp(ctx context.Context) (bool, error) {
	_, lags, err := client.GroupOffsets(ctx, r.Client, r.flags.group, true)
	var total int64
	for p := range r.Left {
		total += max(lags[p], 0)
	}
	for p := range r.Left {
		lag, known := lags[p]
		if err == nil && (!known || lag < 0) { // a deleted topic never gets one
			_, err = client.FindTopics(ctx, r.Client, []string{p.Topic}, false)
		}
		if !known || lag != 0 {
			return false, cmp.Or(err, r.limitWait(total, awaitedLag))
		}
	}
	return true, err
}
