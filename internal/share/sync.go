package share

import (
	"context"
	"errors"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
	"ottla/internal/xsync"
)

// write is an update on its way to the share coordinator. A nil *write is done.
type write struct {
	done chan struct{}
	err  error // valid after done
}

func (w *write) finish(err error) {
	if w != nil {
		w.err = err
		close(w.done)
	}
}

func (w *write) wait(ctx context.Context) error {
	if w == nil {
		return nil
	}
	select {
	case <-w.done:
		return w.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lastWrite returns the write after which the window, as it is now, is stored.
func (p *partition) lastWrite() *write {
	if !p.window.Changed() {
		return p.writing
	}
	if p.next == nil {
		p.next = &write{done: make(chan struct{})}
	}
	return p.next
}

func (p *partition) needsRead() bool {
	return p.readsDone < p.readsWanted && (p.sessions > 0 || p.forwarding)
}

func (p *partition) needsWrite() bool { return p.window != nil && p.window.Changed() }

func (p *partition) needsSync() bool { return p.needsRead() || p.needsWrite() }

// sync reads and writes the state until nothing is left to do. One runs at a time.
func (p *partition) sync() {
	for {
		var read, write bool
		var wanted uint64
		p.change(func() {
			read, write, wanted = p.needsRead(), p.needsWrite(), p.readsWanted
			p.syncing = read || write
		})
		if !read && !write {
			return
		}
		if write {
			p.handle(p.write())
		}
		if read {
			p.handle(p.read(wanted))
		}
	}
}

// handle takes the result of a read or write. It pauses before another try,
// or closes the partition if no try can succeed.
func (p *partition) handle(err error) {
	switch protocol.CodeOf(err) {
	case protocol.None:
	case protocol.CoordinatorNotAvailable:
		xsync.Sleep(p.ctx, longestPause)
	default:
		p.change(func() { p.close(err) })
	}
}

// ask does an operation on the partition's state. Its error is one for clients.
func (p *partition) ask(verb state.Verb, s state.State) (state.State, error) {
	s.LeaderEpoch = p.epoch
	ops := []state.Op{{Key: p.key, State: s}}
	p.m.Persister.Do(p.ctx, verb, ops)
	switch err := ops[0].Err; protocol.CodeOf(err) {
	case protocol.None, protocol.UnknownTopicOrPartition:
		return ops[0].State, err
	case protocol.CoordinatorNotAvailable:
		if closed := p.err(); closed != nil {
			return s, closed
		}
		p.m.options.Log.Warn("a share partition cannot reach its coordinator", "key", p.key.String())
		return s, err
	case protocol.FencedLeaderEpoch, protocol.FencedStateEpoch:
		return s, replica.ErrNotLeader
	case protocol.InvalidRequest:
		if verb == state.Read {
			return s, ErrNotStarted
		}
	}
	return s, protocol.Errorf(protocol.UnknownServerError, "The share coordinator refused: %v", ops[0].Err)
}

// ErrNotStarted means that the group has no state for a partition. Kafka has no code of its own for that.
var ErrNotStarted = protocol.Errorf(protocol.UnknownServerError, "The group has not started on the partition, or has been deleted. A member must join it first.")

// write stores the changes of the window.
func (p *partition) write() error {
	var update state.State
	var w *write
	var unattended bool
	if !p.change(func() {
		w, unattended = p.lastWrite(), p.detached.Load() || p.keysKept != 0
		p.writing, p.next = w, nil
		update.StateEpoch = p.stateEpoch
		update.StartOffset, update.Complete, update.Batches = p.window.Changes()
	}) {
		return p.err()
	}
	var err error
	if unattended {
		err = p.confirmState()
	}
	if err == nil {
		_, err = p.ask(state.Write, update)
	}
	p.change(func() {
		if p.writing, p.failing = nil, err != nil; p.failing {
			p.window.Unsaved()
		} else {
			p.storedStart, p.storedComplete = update.StartOffset, update.Complete
			p.window.Stored(update.StartOffset, update.Batches)
		}
	})
	w.finish(err)
	return err
}

// read reads the state. It replaces the window if the state was reset.
func (p *partition) read(wanted uint64) error {
	if p.replica.Rewinding() {
		return protocol.CoordinatorNotAvailable // the state may be beyond the log; handle tries again
	}
	s, err := p.ask(state.Read, state.State{})
	fresh := err == nil && s.StartOffset == state.Unset
	if fresh {
		s.StartOffset, err = p.begin(s.StateEpoch)
	}
	if err != nil {
		return err
	}
	p.change(func() {
		if p.sessions > 0 {
			p.keysKept = 0
		}
		if p.readsDone = wanted; p.readEnded != nil {
			close(p.readEnded)
			p.readEnded = nil
		}
		if p.window != nil && !fresh && p.continues(s) {
			return
		}
		p.next.finish(replica.ErrNotLeader)
		p.next, p.failing = nil, false
		p.stateEpoch, p.storedStart, p.storedComplete = s.StateEpoch, s.StartOffset, 0
		p.window = inflight.New(inflight.Rules{}, s.StartOffset, s.Batches)
		p.configure()
		p.window.Changes() // an order of keys asks for a write, to learn the state that was just read
		p.window.Stored(s.StartOffset, s.Batches)
		p.followLog()
	})
	return nil
}

// continues reports whether a stored state is the one that the window has written, and no
// reset. A caller other than sync must hold mu.
func (p *partition) continues(s state.State) bool {
	unchanged := s.StartOffset == p.storedStart && (p.storedComplete == 0 || len(s.Batches) > 0)
	return s.StateEpoch == p.stateEpoch && s.StartOffset != state.Unset && (unchanged || p.failing)
}

// begin applies share.auto.offset.reset, and stores the result before a record
// is delivered. Otherwise the next leader would choose a later "latest", and
// skip the records in between.
func (p *partition) begin(stateEpoch int32) (int64, error) {
	timestamp, c := replica.Latest, p.m.GroupConfig(p.key.Group)
	if !c.OffsetResetSet && p.detached.Load() {
		c.OffsetReset = config.ResetEarliest
	}
	switch back := c.OffsetReset; back {
	case config.ResetLatest:
	case config.ResetEarliest:
		timestamp = replica.Earliest
	default:
		timestamp = max(0, p.m.options.Now().Add(-back).UnixMilli())
	}
	end := p.replica.HighWatermark()
	ctx, cancel := context.WithTimeout(p.ctx, p.m.options.Config().Remote.ListOffsetsTimeout)
	defer cancel()
	found, err := p.replica.SearchOffset(ctx, timestamp, replica.ReadUncommitted, p.epoch)
	if err != nil && ctx.Err() != nil || errors.Is(err, replica.ErrOffsetNotAvailable) {
		return 0, protocol.CoordinatorNotAvailable // the bucket is away, or the log end is not known yet; handle tries again
	}
	if err != nil {
		return 0, err
	}
	if found.Offset < 0 { // all records are older
		found.Offset = end
	}
	_, err = p.ask(state.Write, state.State{StateEpoch: stateEpoch, StartOffset: found.Offset})
	return found.Offset, err
}
