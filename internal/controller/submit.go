package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// maxRecordsPerBatch limits one batch of the metadata log, as in Kafka. A user's
// request is written as one atomic batch or rejected with POLICY_VIOLATION. Changes
// caused by a broker (leader changes of its partitions) are split into several
// batches.
//
// Kafka wraps larger operations in BeginTransactionRecord and EndTransactionRecord,
// because it splits batches by size when it appends them. Here one proposal is one
// raft entry and one atomic batch on disk, so no transaction records are written.
// Package metadata can still read them.
const maxRecordsPerBatch = 10_000

// errTooLarge is Kafka's error for a request whose records do not fit in one batch.
var errTooLarge = protocol.Errorf(protocol.PolicyViolation, "Unable to perform excessively large batch operation.")

// outcome is what a decision returns.
type outcome[R any] struct {
	// records are the records to commit. The list is empty if nothing changes.
	records []metadata.Message
	// reply is sent once the records, and all state that the decision read, are committed.
	reply R
	// proposed, if set, is called with the last record's offset after the records are
	// passed to the quorum. It updates soft state, such as sessions.
	proposed func(lastOffset int64)
}

// waiter is a reply that waits until the Image has reached an offset.
type waiter struct {
	offset   int64
	done     chan error   // gets one value from Apply or LeaderChanged
	proposal <-chan error // gets one value from the quorum; nil if not needed
}

// submit runs one request:
//
//  1. Take a token, or reject the request if too many are in progress.
//  2. Decide on the tip: the committed Image at the start of this epoch, plus
//     everything proposed since. The tip is immutable, so it is simply dropped when
//     leadership is lost.
//  3. Propose the records and advance the tip.
//  4. Wait until the committed Image has caught up with that tip. A reply without
//     records waits too, because it may mention an uncommitted topic.
//
// Deciding on the committed Image instead would let two requests create the same topic
// while the first is in flight.
func submit[R any](ctx context.Context, c *Controller, decide func(*view) (outcome[R], error)) (reply R, err error) {
	select {
	case c.pending <- struct{}{}:
		defer func() { <-c.pending }()
	default:
		return reply, protocol.RequestTimedOut
	}
	w, reply, err := decideAndPropose(ctx, c, decide)
	if err == nil {
		err = c.wait(ctx, w)
	}
	if refused, ok := ctx.Value(refusedKey{}).(*atomic.Bool); ok && errors.Is(err, protocol.NotController) {
		refused.Store(true)
	}
	if protocol.CodeOf(err) == protocol.UnknownServerError && !errors.Is(err, errOutdated) { // a response has only the code
		c.o.Log.Warn("a request to the controller has failed with UNKNOWN_SERVER_ERROR", "reason", err, "remedy", "report it as a bug, with the node's log")
	}
	return reply, err
}

type refusedKey struct{}

// Refuses calls f and reports whether a request with f's context got NOT_CONTROLLER.
// Active cannot tell: the quorum refuses proposals during a hand-over, and it fails
// them before it reports the next leader.
func Refuses(ctx context.Context, f func(context.Context)) bool {
	var refused atomic.Bool
	f(context.WithValue(ctx, refusedKey{}, &refused))
	return refused.Load()
}

// wait blocks until the Image reaches the waiter's offset, the proposal fails, or ctx
// is done.
func (c *Controller) wait(ctx context.Context, w *waiter) error {
	defer c.forget(w)
	for {
		select {
		case err := <-w.done:
			return err
		case err := <-w.proposal:
			if err != nil {
				return c.refused(err)
			}
			w.proposal = nil // committed; Apply will follow
		case <-ctx.Done():
			return protocol.RequestTimedOut
		}
	}
}

// submitWithin is submitWithNotice for the requests of clients, which carry a timeout. As in
// Kafka, a request with a timeout of 0 or less fails without being processed.
func submitWithin[R any](ctx context.Context, c *Controller, timeoutMs int32, decide func(*view) (outcome[R], error)) (reply R, err error) {
	if timeoutMs <= 0 {
		return reply, protocol.RequestTimedOut
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
	defer cancel()
	return submitWithNotice(ctx, c, decide)
}

func decideAndPropose[R any](ctx context.Context, c *Controller, decide func(*view) (outcome[R], error)) (w *waiter, reply R, err error) {
	select {
	case c.deciding <- struct{}{}:
		defer func() { <-c.deciding }()
	case <-ctx.Done():
		_, err := c.activeRole()
		return nil, reply, cmp.Or(err, error(protocol.RequestTimedOut))
	}
	epoch, err := c.prepareTip()
	if err != nil {
		return nil, reply, err
	}
	v := c.view()
	v.quota, _ = ctx.Value(mutationQuotaKey{}).(MutationQuota)
	v.sender, _ = ctx.Value(senderKey{}).(Sender)
	v.done = func() bool { return ctx.Err() != nil }
	if err := v.gaveUp(); err != nil { // expired while waiting for the lock
		return nil, reply, err
	}
	out, err := decide(v)
	if err != nil {
		return nil, reply, err
	}
	done, err := c.propose(epoch, out.records)
	if err != nil {
		return nil, reply, err
	}
	if out.proposed != nil {
		out.proposed(c.tip.Offset)
	}
	return c.park(epoch, c.tip.Offset, done), out.reply, nil
}

// view returns a decision's view of the tip. The caller holds deciding.
func (c *Controller) view() *view {
	return &view{
		img: c.tip, kraftVersion: c.KRaftVersion(), bootstrap: c.o.Bootstrap, nodeID: c.o.NodeID, clusterID: c.o.ClusterID,
		cfg: c.o.Config, configured: c.configured, rand: c.o.Rand, logEnds: c.sentLogEnds(), voters: c.o.Voters, unfit: c.unfit,
		narrowACLs: c.o.NarrowACLs,
	}
}

// configured returns the node's config with alterations. It is built again only when
// they have changed. The caller holds deciding.
func (c *Controller) configured(altered config.DynamicValues) *config.Broker {
	c.altered, _ = cmp.Or(c.altered, c.o.Config).With(altered.PerNode, altered.ClusterWide)
	return c.altered
}

// prepareTip returns the epoch in which this node is the active controller. It resets
// the tip if the epoch is new. A cluster without a metadata.version is new, so its
// bootstrap records are proposed first.
func (c *Controller) prepareTip() (epoch int32, err error) {
	r, err := c.activeRole()
	if err != nil {
		return 0, err
	}
	if c.tipEpoch != r.epoch {
		// Nothing was proposed in this epoch yet, so the Image is the log's end.
		c.tip, c.tipEpoch = c.image.Load(), r.epoch
	}
	c.shareTip()
	if c.tip.InTransaction() { // a controller of Apache Kafka ended in it
		if _, err := c.propose(r.epoch, []metadata.Message{&metadata.AbortTransactionRecord{}}); err != nil {
			return 0, err
		}
	}
	if c.tip.MetadataVersion() == 0 {
		if _, err := c.propose(r.epoch, append(bootstrapRecords(c.view()), c.o.FirstUsers...)); err != nil {
			return 0, err
		}
	}
	return r.epoch, nil
}

// activeRole returns NOT_CONTROLLER unless this controller is active.
func (c *Controller) activeRole() (role, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.role.active {
		return c.role, c.notController()
	}
	return c.role, nil
}

// shareTip replaces a tip that is committed by the Image, so that the metadata is not in
// memory twice. The caller holds deciding.
func (c *Controller) shareTip() {
	if img := c.Image(); c.tip != nil && img.Epoch == c.tipEpoch && img.Offset >= c.tip.Offset {
		c.tip = img
	}
}

// propose passes records to the quorum in batches of at most maxRecordsPerBatch and
// advances the tip. done belongs to the last batch, and is nil if that batch is
// already committed.
func (c *Controller) propose(epoch int32, records []metadata.Message) (done <-chan error, err error) {
	for len(records) > 0 {
		n := min(len(records), maxRecordsPerBatch)
		if done, err = c.proposeBatch(epoch, records[:n:n]); err != nil {
			return nil, err
		}
		records = records[n:]
	}
	return done, nil
}

func (c *Controller) proposeBatch(epoch int32, records []metadata.Message) (done <-chan error, err error) {
	level := c.tip.MetadataVersion()
	if records, err = metadata.AtLevel(records, level); err != nil {
		return nil, fmt.Errorf("the controller's change cannot be written at metadata.version %d: %w", level, err)
	}
	// Apply first. Invalid records must not reach the log, where they would stop every
	// node.
	next, _, err := c.tip.Apply(records, c.tip.Offset+int64(len(records)), epoch)
	if err != nil {
		c.o.Log.Error("the controller has made a change that does not fit the current metadata, and drops it; this is a bug", "error", err)
		return nil, fmt.Errorf("the controller's change does not fit the current metadata, and was not made: %w", err)
	}
	last, done := c.quorum.Propose(epoch, level, records)
	select {
	case err := <-done:
		if err != nil {
			return nil, c.refused(err)
		}
		done = nil // committed already
	default:
	}
	if last != next.Offset { // raft wrote its own batches in between
		moved := *next
		moved.Offset = last
		next = &moved
	}
	c.tip = next
	pending := slices.ContainsFunc(records, setsPending)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.role.epoch == epoch {
		if c.proposedOffset = last; pending {
			c.pendingOffset = last
		}
	}
	return done, nil
}

// refused maps a quorum error to the error for clients.
func (c *Controller) refused(err error) error {
	switch {
	case errors.Is(err, raft.ErrTooLarge):
		return errTooLarge
	case errors.Is(err, raft.ErrBusy):
		return protocol.RequestTimedOut
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.notController()
}

// park makes a reply wait for an offset of an epoch. The caller holds deciding,
// so waiters are parked in the order of their offsets.
func (c *Controller) park(epoch int32, offset int64, proposal <-chan error) *waiter {
	w := &waiter{offset: offset, done: make(chan error, 1), proposal: proposal}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.role.epoch != epoch || !c.role.active:
		w.done <- c.notController()
	case c.appliedOffset >= offset:
		w.done <- nil
	default:
		c.waiters = append(c.waiters, w)
	}
	return w
}

// forget removes a waiter that gave up. Waiters would otherwise pile up while nothing
// commits, because clients retry.
func (c *Controller) forget(w *waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, _ := slices.BinarySearchFunc(c.waiters, w.offset, func(x *waiter, offset int64) int { return cmp.Compare(x.offset, offset) })
	for ; at < len(c.waiters) && c.waiters[at].offset == w.offset; at++ {
		if c.waiters[at] == w {
			c.waiters = slices.Delete(c.waiters, at, at+1)
			return
		}
	}
}

// failWaiters fails all waiters with err. The caller holds mu.
func (c *Controller) failWaiters(err error) {
	for _, w := range c.waiters {
		w.done <- err
	}
	c.waiters = nil
}

// notController returns Kafka's error for an inactive controller. The caller holds mu.
func (c *Controller) notController() error {
	if c.role.leader < 0 || c.role.leader == c.o.NodeID {
		return protocol.Errorf(protocol.NotController, "No controller appears to be active.")
	}
	return protocol.Errorf(protocol.NotController, "The active controller appears to be node %d.", c.role.leader)
}
