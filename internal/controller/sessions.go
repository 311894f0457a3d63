package controller

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// session is the active controller's in-memory state of a broker. It is not persisted:
// a new controller starts with fresh sessions. Sessions are guarded by Controller.mu.
type session struct {
	epoch int64
	// timer fences the broker after broker.session.timeout.ms without a heartbeat. It is
	// nil until the first heartbeat. heard counts its restarts, to detect a stale timer
	// that fired before it could be stopped.
	timer *time.Timer
	heard uint64
	// ends is the session's expiry time on the Options.Elapsed clock.
	ends time.Duration
	// connected is true if the broker has contacted this controller and its connection is
	// still open.
	connected bool
	// conn is that connection, see BrokerConnected. unwatch stops watching it.
	conn    context.Context
	unwatch func() bool
	// registered, shutdown and offset are the inputs of pulse. offset is the broker's
	// applied offset as of its last heartbeat.
	registered, shutdown, offset int64
	// changed is the offset from which the Image has the broker's latest state, or undecided.
	changed int64
	// flushed is offset as of the last heartbeat without an offline log dir.
	flushed int64
	// logEnds are kept while its heartbeats have any.
	logEnds  logEnds
	symptoms symptoms
	hold     hold
}

// undecided is session.changed from the start of a decision about the broker until one
// of its heartbeats is proposed.
const undecided = math.MaxInt64

// markChanged sets session.changed and returns its former value.
func (c *Controller) markChanged(broker int32, offset int64) (former int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[broker]; s != nil {
		former, s.changed = s.changed, offset
	}
	return former
}

// openSessions starts sessions for all registered brokers. Unfenced brokers get a full
// timeout, as if they had just sent a heartbeat. The caller holds mu.
func (c *Controller) openSessions(img *metadata.Image) {
	c.sessions = map[int32]*session{}
	for b := range img.Brokers() {
		s := &session{epoch: b.Epoch, registered: b.Epoch, shutdown: -1, offset: -1}
		s.hold.inherit(b.Sickness().Cause, c.o.Elapsed())
		c.sessions[b.ID] = s
		if !b.Fenced {
			c.startTimer(b.ID, s)
			c.inherit(b.ID, s)
		}
	}
}

// closeSessions drops all sessions. The caller holds mu.
func (c *Controller) closeSessions() {
	for _, s := range c.sessions {
		s.stop()
	}
	c.sessions, c.symptoms = map[int32]*session{}, cluster{}
}

func (s *session) stop() {
	if s.timer != nil {
		s.timer.Stop()
	}
}

// startTimer starts or extends a session. The caller holds mu.
func (c *Controller) startTimer(broker int32, s *session) {
	s.stop()
	s.heard++
	s.ends = c.o.Elapsed() + c.sessionTimeout(broker)
	c.armTimer(broker, s)
}

// armTimer sets the timer to the end of the session. The caller holds mu.
func (c *Controller) armTimer(broker int32, s *session) {
	heard := s.heard
	s.timer = time.AfterFunc(s.ends-c.o.Elapsed(), func() { c.expire(broker, s, heard) })
}

// silent reports whether the broker has sent no heartbeat since the timer start
// numbered heard. The caller holds mu.
func (c *Controller) silent(broker int32, s *session, heard uint64) bool {
	return c.sessions[broker] == s && s.heard == heard && !c.closed
}

// expire fences a broker whose session has timed out. If this process was paused, the
// timer fires too early and is rearmed: heartbeats sent during the pause may still be
// in flight.
func (c *Controller) expire(broker int32, s *session, heard uint64) {
	c.mu.Lock()
	silent := c.silent(broker, s, heard)
	if silent && c.o.Elapsed() < s.ends {
		c.armTimer(broker, s)
		silent = false
	}
	if silent {
		s.connected, s.symptoms.expired = false, true
		c.background.Add(1)
	}
	c.mu.Unlock()
	if !silent {
		return
	}
	defer c.background.Done()
	c.fence(broker, s, heard)
}

// fence commits the records that fence a broker. The decision may queue behind other
// requests, and does nothing if a heartbeat arrives meanwhile. On failure, fence is
// retried after another session timeout, unless the controller is no longer active.
func (c *Controller) fence(broker int32, s *session, heard uint64) {
	_, err := submit(context.Background(), c, func(v *view) (out outcome[struct{}], _ error) {
		c.mu.Lock()
		silent := c.silent(broker, s, heard)
		if silent {
			s.changed = undecided
		}
		c.mu.Unlock()
		if silent {
			out.records = fence(v, broker, s.epoch)
		}
		if len(out.records) > 0 {
			c.o.Log.Warn("fencing a broker: its session has timed out or its process has ended", "broker", broker, "epoch", s.epoch)
		}
		return out, nil
	})
	if err == nil || errors.Is(err, protocol.NotController) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.silent(broker, s, heard) {
		c.startTimer(broker, s)
	}
}

// connected reports whether a broker's registered incarnation is alive.
func (c *Controller) connected(broker int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[broker]
	return s != nil && s.connected
}

// registered starts the session of a new registration. An amended registration keeps
// its session.
func (c *Controller) registered(broker int32, epoch, offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[broker]
	if s == nil || s.epoch != epoch {
		if s != nil {
			s.stop()
		}
		s = &session{epoch: epoch, shutdown: -1, offset: -1}
		c.sessions[broker] = s
		delete(c.symptoms, broker)
	}
	s.registered, s.connected = offset, true
}

// endSession drops a broker's session.
func (c *Controller) endSession(broker int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[broker]; s != nil {
		s.stop()
		delete(c.sessions, broker)
		delete(c.symptoms, broker)
	}
}

// touch records a heartbeat in the broker's session. The caller holds mu.
func (c *Controller) touch(req *kmsg.BrokerHeartbeatRequest) (*session, error) {
	if !c.role.active {
		return nil, c.notController()
	}
	s := c.sessions[req.BrokerID]
	if s == nil {
		return nil, errNoSession(req.BrokerID)
	}
	if s.epoch == req.BrokerEpoch {
		if !isAhead(req) { // the offset would let a follower stop before it has left the ELR
			s.offset = req.CurrentMetadataOffset
		}
		s.connected = true
		c.startTimer(req.BrokerID, s)
		c.noteStatus(s, req)
		if len(req.OfflineLogDirs) == 0 {
			c.noteFlushed(s, req.CurrentMetadataOffset)
		}
	}
	return s, nil
}

// pulse returns the session state needed to decide a heartbeat.
func (c *Controller) pulse(broker int32) pulse {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := pulse{shutdown: -1, lowestActive: noActiveBroker}
	if s := c.sessions[broker]; s != nil {
		p.registered, p.shutdown = s.registered, s.shutdown
	}
	for id, s := range c.sessions {
		if b := c.tip.Broker(id); b != nil && b.Active() && id != broker {
			p.lowestActive = min(p.lowestActive, s.offset)
		}
	}
	return p
}

// heartbeatProposed updates the session after a heartbeat. It records the offset at
// which a stopping broker lost its leaderships, or ends the session.
func (c *Controller) heartbeatProposed(req *kmsg.BrokerHeartbeatRequest, resp *kmsg.BrokerHeartbeatResponse, last int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[req.BrokerID]
	switch {
	case s == nil || s.epoch != req.BrokerEpoch:
	case resp.IsFenced:
		s.shutdown = -1
		if resp.ShouldShutdown {
			s.stop()
			s.connected = false
		}
	case req.WantShutdown && s.shutdown < 0:
		s.shutdown = last
	}
}
