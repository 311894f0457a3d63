package delay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/runas"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

const (
	// roundInterval is the least time between two transactions, unless records are left over.
	roundInterval = 50 * time.Millisecond
	// maxPause is the longest sleep, so that a change of the clock or of a config takes effect.
	maxPause     = time.Second
	trimInterval = 10 * time.Second
	batchGrowth  = 16
)

// leader delivers the records of one partition while this node leads it. A round has these steps:
//
//  1. Note the time, and then the end of the log.
//  2. Apply the committed records up to there, which waits for open transactions. So a cancel that
//     was committed before that time is known, and so is each delivery of an earlier leader.
//  3. Take the records that are due at that time.
//  4. Commit them to the target, and their checkpoint to this partition, in one transaction.
//
// Rejected: the checkpoint as the offset of a group. That can expire or be deleted, stays when
// the log is truncated, and needs a fence of its own.
type leader struct {
	*Service
	partition *replica.Partition
	producer  *producer
	backlog   *backlog
	waiter    *replica.Waiter
	// start is the log start as this leader has left it, at the time trimmed.
	start   int64
	trimmed time.Duration
	// batchBytes begins again with one record after a failure. So a record that the target refuses
	// holds back no earlier one, and is the one that the obstacle names.
	batchBytes int

	mu     sync.Mutex
	status status
}

func (l *leader) run(ctx context.Context) {
	l.waiter = replica.NewWaiter()
	defer l.waiter.Close()
	l.waiter.Subscribe(l.partition, 0, replica.ReadCommitted)
	l.reset()
	defer func() { l.backlog.close() }()
	for failures := 0; ctx.Err() == nil; {
		began := l.host.Elapsed()
		dueIn, err := l.round(ctx)
		if ctx.Err() != nil {
			return
		}
		l.report(err)
		if err != nil {
			xsync.Sleep(ctx, xsync.Backoff{First: roundInterval, Max: maxPause}.Pause(failures))
			failures++
			continue
		}
		if failures = 0; dueIn > 0 {
			l.await(ctx, dueIn)
			xsync.Sleep(ctx, began+roundInterval-l.host.Elapsed())
		}
	}
}

// await returns when the partition has changed, or after a pause.
func (l *leader) await(ctx context.Context, pause time.Duration) {
	xsync.SleepOrWake(ctx, pause, l.waiter.C)
	l.waiter.Changed()
}

// reset forgets the backlog. The next round reads the log from its start.
func (l *leader) reset() {
	if l.backlog != nil {
		l.backlog.close()
	}
	l.start, _ = l.partition.Bounds()
	l.trimmed = l.host.Elapsed()
	l.backlog = newBacklog(l.start, l.host.Codecs, func() (File, error) { return l.partition.CreateTemp() })
	l.update(func(s *status) { s.loading, s.nextDue, s.pendingBytes, s.seen = true, never, 0, 0 })
}

// round returns the time from the round's own to the next record, at most maxPause.
func (l *leader) round(ctx context.Context) (dueIn time.Duration, err error) {
	defer func() {
		if errors.Is(err, errSpill) {
			l.reset()
		}
	}()
	wasPaused := l.partition.Delay().Paused // before the end, which then is behind what an operator has skipped
	nowMs := l.options.Reached()
	_, end := l.partition.Bounds()
	if err := l.catchUp(ctx, end); err != nil {
		return 0, err
	}
	cfg := l.partition.Delay()
	next, err := l.backlog.next(cfg.DefaultMs)
	if err != nil {
		return 0, err
	}
	l.publish(next)
	if wasPaused || cfg.Paused {
		return maxPause, nil
	}
	to, err := l.permittedTarget(cfg.Target)
	if err == nil && next.due.Ms <= nowMs {
		next, err = l.deliver(ctx, to, &cfg, nowMs)
	}
	if err != nil {
		return 0, err
	}
	l.trim()
	return l.timeTo(next.due.Ms, nowMs)
}

// permittedTarget is findTarget for the user of the topic, who learns nothing of a target that it may not write.
func (l *leader) permittedTarget(name string) (*target, error) {
	tp := l.partition.TopicPartition()
	setting := runas.Find(l.host.Image(), metadata.ResourceTopic, tp.Topic)
	if setting.Target != name {
		return nil, errors.New("the config that names the target topic is being changed")
	}
	writer := l.host.Writes.WriterFor(service.Delivery, setting.Caller())
	if err := l.host.Writes.Require(&writer, acl.Write, name); err != nil {
		return nil, err
	}
	to, err := l.findTarget(name, tp.Partition)
	if err == nil {
		to.user = setting.User
	}
	return to, err
}

var errClock = errors.New("the leader does not trust its clock: see 'ottla cluster health'")

func (l *leader) timeTo(dueMs, roundMs int64) (time.Duration, error) {
	nowMs := l.options.Reached()
	switch {
	case dueMs <= roundMs:
		return 0, nil
	case dueMs > nowMs && dueMs < l.host.Now().Add(-maxPause).UnixMilli():
		return 0, errClock
	}
	return time.Duration(max(1, min(dueMs-nowMs, maxPause.Milliseconds()))) * time.Millisecond, nil
}

// catchUp is step 2.
func (l *leader) catchUp(ctx context.Context, end int64) error {
	for began := l.host.Elapsed(); ctx.Err() == nil; l.await(ctx, maxPause) {
		if start, _ := l.partition.Bounds(); start > l.start {
			l.log().Warn("a delay topic was trimmed on request: pending records before the offset are not delivered", "offset", start)
			l.reset()
		}
		if err := l.read(ctx, l.partition.LastStableOffset()); err != nil || l.backlog.seen >= end {
			return err
		}
		// What is open may be this producer's, from an earlier epoch.
		if err := l.producer.init(ctx); err != nil {
			return err
		}
		if l.host.Elapsed()-began >= maxPause {
			l.report(l.whyUnstable())
		}
	}
	return ctx.Err()
}

func (l *leader) whyUnstable() error {
	if stable := l.partition.LastStableOffset(); stable < l.partition.HighWatermark() {
		return fmt.Errorf("a transaction is open at offset %d, and may cancel records: see 'ottla topic describe %s --lso'", stable, l.partition.TopicPartition().Topic)
	}
	return errors.New("the replicas have not confirmed the newest records: see 'ottla cluster health'")
}

// read applies the committed records below an offset.
func (l *leader) read(ctx context.Context, until int64) error {
	tp, b, memory := l.partition.TopicPartition(), l.backlog, l.memoryShare()
	span := service.Range{TopicID: tp.TopicID, Partition: tp.Partition, From: b.seen, Until: until, Isolation: replica.ReadCommitted, MaxBytes: memory / bufferShare}
	for batch, err := range l.host.Read(ctx, span) {
		if err == nil {
			err = l.apply(batch, memory)
		}
		if err != nil {
			return fmt.Errorf("the delay topic cannot be read beyond offset %d: %w", b.seen, err)
		}
	}
	b.seen = max(b.seen, until)
	return nil
}

func (l *leader) apply(batch record.Batch, memory int) error {
	for r, err := range batch.Records(l.host.Codecs) {
		if err == nil && r.Offset >= l.backlog.seen {
			err = l.backlog.apply(batch, &r, memory/2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliver is steps 3 and 4. It returns the first record that is left.
func (l *leader) deliver(ctx context.Context, to *target, cfg *config.Delay, nowMs int64) (head, error) {
	overhead := recordOverhead(l.partition.TopicPartition().Topic)
	t, err := l.backlog.take(nowMs, cfg.DefaultMs, min(to.maxBytes, l.memoryShare()/bufferShare, l.batchBytes), overhead)
	if err != nil {
		return t.next, err
	}
	if err = to.checkSize(len(t.entries[0].data) + overhead); err != nil {
		err = fmt.Errorf("offset %d: %w", t.entries[0].Offset, err)
	} else {
		err = l.producer.commit(ctx, to, &t)
	}
	if err != nil {
		l.backlog.putBack(&t)
		l.batchBytes = 1
		return t.next, err
	}
	l.batchBytes = min(batchGrowth*max(l.batchBytes, overhead), maxDeliveryBytes)
	l.delivered.Add(int64(len(t.entries)))
	l.publish(t.next)
	return t.next, nil
}

// trim deletes the records before the oldest pending one.
func (l *leader) trim() {
	if l.host.Elapsed()-l.trimmed < trimInterval || l.backlog.seen == l.start {
		return
	}
	l.trimmed = l.host.Elapsed()
	oldest := l.backlog.oldest()
	l.backlog.ids.forget(oldest)
	if oldest > l.start && l.partition.RaiseStart(oldest) == nil { // an offline dir is reported elsewhere
		l.start = oldest
	}
}
