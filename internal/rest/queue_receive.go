package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/protocol"
	"ottla/internal/textfile"
	"ottla/internal/xsync"
)

// receiver locks records of a share group for one request.
//
//  1. It visits the leaders one after the other, in a random order, so that none starves.
//  2. The first leader that has records ends the request.
//  3. The first round does not wait. Later ones wait a little at each leader.
//  4. If the group has not started on a partition, it joins and leaves. That initializes the partition.
//
// Rejected: to ask all leaders at once. They would lock more records than the limit.
// Rejected: kgo.ShareGroup. It accepts records at the next poll, and ties them to its connection.
type receiver struct {
	*call
	taken  queuePage
	lockMs int32
	joined time.Time

	// missed is why the last round missed a partition. again says that it stopped before all records.
	missed error
	again  bool
}

// receive answers with records and their receipts.
func receive(c *call) (any, error) {
	c.mediaType = mediaJSON
	p, deadline, err := c.receiveQuery()
	if err == nil {
		err = c.decode(&struct{}{})
	}
	if err == nil && time.Until(deadline) > 0 {
		err = c.hold(c.streams) // so that requests are left for acknowledgements
	}
	if err != nil {
		return nil, err
	}
	r := &receiver{call: c, taken: queuePage{page: p}}
	if err := r.fill(deadline); err != nil {
		return nil, err
	}
	out := appendJSON(append(p.out, `],"unreadable":`...), r.taken.unreadable)
	return append(appendInt(out, `,"lock_ms":`, int64(r.lockMs)), "}\n"...), nil
}

func (c *call) receiveQuery() (p *page, deadline time.Time, _ error) {
	query, known := c.r.URL.Query(), []string{"limit", "timeout", "format", "key_format"}
	for name := range query {
		if !slices.Contains(known, name) {
			return nil, deadline, badRequest.errorf("%v", textfile.Unknown("parameter", name, known))
		}
	}
	p = &page{call: c, detailed: true, out: []byte(`{"records":[`), remedy: func(*kgo.Record) string { return "reject its receipt" }}
	var errs [5]error
	p.value, errs[0] = parseReadFormat(query.Get("format"))
	p.key, errs[1] = parseReadFormat(query.Get("key_format"))
	deadline, errs[2] = c.pageLimits(p, 0)
	if p.maxRecords, errs[3] = c.number("limit", 1, maxReceipts); p.maxRecords == 0 {
		errs[4] = badRequest.errorf("limit must be at least 1")
	}
	return p, deadline, cmp.Or(errs[:]...)
}

// fill goes round until it has records. It goes beyond the deadline only to mend a failure.
func (r *receiver) fill(deadline time.Time) error {
	began := time.Now()
	for wait := time.Duration(0); ; wait = r.nextWait(deadline) {
		r.missed, r.again = nil, false
		switch err := r.round(wait); {
		case !r.taken.empty(): // they are locked, so no error may take their place
			return nil
		case err != nil:
			return err
		}
		mending := (r.missed != nil || r.again) && time.Since(began) < leaderTimeout
		if codeOf(r.missed) == unsupported || !mending && time.Until(deadline) <= 0 {
			return r.whyEmpty()
		}
		if r.missed != nil {
			xsync.Sleep(r.r.Context(), retryPause)
		}
	}
}

// nextWait gives a leader that was not ready some time, also after the deadline.
func (r *receiver) nextWait(deadline time.Time) time.Duration {
	if errors.Is(r.missed, kerr.OffsetNotAvailable) {
		return max(time.Until(deadline), retryPause)
	}
	return time.Until(deadline)
}

// whyEmpty returns nil only if the last round has seen all records.
func (r *receiver) whyEmpty() error {
	if r.missed == nil && r.again {
		return retriable.errorf("records may wait, but a quota throttles the caller or the broker is busy: try again")
	}
	return r.missed
}

func (r *receiver) round(wait time.Duration) error {
	r.renew()
	t, err := r.topic(false)
	if err = cmp.Or(r.alive(), err); err != nil {
		return err
	}
	if len(t.Partitions) > maxPartitions {
		return invalid.errorf("a queue over HTTP has at most %d partitions: use a share consumer", maxPartitions)
	}
	led := map[int32][]kmsg.ShareFetchRequestTopicPartition{}
	for _, p := range shuffled(t.Partitions) {
		if p.Leader < 0 {
			r.missed = partitionError(client.Partition{Topic: *t.Topic, Number: p.Partition}, kerr.LeaderNotAvailable)
			continue
		}
		led[p.Leader] = append(led[p.Leader], kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition})
	}
	if wait = min(max(wait, 0), oneLeaderWait); len(led) > 1 {
		wait = min(wait, manyLeadersWait/time.Duration(len(led)-1))
	}
	for _, leader := range shuffled(slices.Collect(maps.Keys(led))) {
		if err := r.visit(leader, t, led[leader], wait); err != nil || !r.taken.empty() {
			return err
		}
	}
	return nil
}

func shuffled[T any](list []T) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// visit fetches from one leader. It returns the errors that end the request.
func (r *receiver) visit(leader int32, t topicMetadata, partitions []kmsg.ShareFetchRequestTopicPartition, wait time.Duration) error {
	r.renew()
	r.releaseMemory()
	if err := cmp.Or(r.readers.await(r.call), r.alive()); err != nil {
		return err
	}
	// It outlasts a caller who hangs up, so that the records are given back.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), leaderTimeout)
	defer cancel()
	s := newSecret()
	resp, err := r.shareFetch(ctx, leader, s, kmsg.ShareFetchRequestTopic{TopicID: t.TopicID, Partitions: partitions}, wait)
	if err != nil {
		return r.miss(err)
	}
	r.lockMs, r.again = resp.AcquisitionLockTimeoutMillis, r.again || resp.ThrottleMillis > 0
	r.taken.stop = r.alive()
	unstarted := false
	for _, topic := range resp.Topics {
		for _, got := range topic.Partitions {
			at, h := client.Partition{Topic: *t.Topic, Number: got.Partition}, holding{s, t.TopicID, got.Partition}
			if unsent := r.taken.add(at, h, &got); len(unsent) > 0 {
				r.again = true
				_ = r.shareAcknowledge(ctx, leader, h, unsent) // otherwise their locks expire
			}
			if failure := shareError(got.ErrorCode, got.ErrorMessage); failure != nil {
				err = cmp.Or(err, r.miss(partitionError(at, failure)))
			}
			unstarted = unstarted || got.ErrorCode == kerr.UnknownServerError.Code // Kafka has no code of its own for that
		}
	}
	if unstarted && time.Since(r.joined) > checkInterval {
		err = cmp.Or(err, r.miss(r.initialize(*t.Topic)))
	}
	if errors.Is(r.taken.stop, errFull) {
		return err
	}
	return cmp.Or(err, r.taken.stop)
}

// miss notes an error that other leaders or a later round may not have. It returns any other.
func (r *receiver) miss(err error) error {
	code := codeOf(err)
	if err == nil || code.status() < 500 && code != topicNotFound { // a leader may not know a new topic yet
		return err
	}
	if codeOf(r.missed) != unsupported {
		r.missed = err
	}
	return nil
}

func (r *receiver) shareFetch(ctx context.Context, leader int32, s secret, topic kmsg.ShareFetchRequestTopic, wait time.Duration) (*kmsg.ShareFetchResponse, error) {
	const recordLimitMode = 1 // the leader locks no more than MaxRecords (KIP-1206)
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new(r.r.PathValue("group")), s.memberID(), protocol.DetachedEpoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32((wait + time.Millisecond - 1).Milliseconds()), 1, maxFetchBytes/2
	req.MaxRecords, req.ShareAcquireMode = int32(r.taken.page.maxRecords), recordLimitMode
	req.BatchSize, req.Topics = req.MaxRecords, []kmsg.ShareFetchRequestTopic{topic}
	resp, err := req.RequestWith(ctx, r.kafka.Broker(int(leader)))
	r.readers.note(r.kafka)
	if err != nil {
		r.kafka.ForceMetadataRefresh() // it may have a new address
		return nil, retriable.errorf("fetching from broker %d: %v", leader, err)
	}
	return resp, leaderError(leader, resp.ErrorCode)
}

// initialize joins the group, and leaves it.
func (r *receiver) initialize(topic string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), leaderTimeout)
	defer cancel()
	group, member := r.r.PathValue("group"), *newSecret().memberID()
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: member, SubscribedTopicNames: []string{topic}}
	resp, err := join.RequestWith(ctx, r.kafka)
	// Also after an error: only this request makes the client forget a former coordinator.
	leave := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: member, MemberEpoch: -1}
	_, _ = leave.RequestWith(ctx, r.kafka) // otherwise its session times out
	if err == nil {
		err = shareError(resp.ErrorCode, resp.ErrorMessage)
	}
	switch {
	case err == nil:
		r.joined = time.Now()
		return nil
	case codeOf(err) == notFound:
		return illegalState.errorf("the group %.100q is not a share group. Give the queue another name", group)
	}
	return fmt.Errorf("starting the share group %.100q: %w", group, err)
}
