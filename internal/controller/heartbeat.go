package controller

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// BrokerHeartbeat keeps a broker's session alive and moves the broker between
// fenced, unfenced and shutting down.
//
// No work on metadata delays the renewal of a session, or the next heartbeat:
//
//  1. The session is renewed on arrival.
//  2. A heartbeat that changes nothing is answered at once, unless a change of that very
//     broker is being decided or committed.
//  3. Any other is decided in its own goroutine, because that may visit every partition.
//     So the broker in this process, too, can stop waiting.
func (c *Controller) BrokerHeartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp, decided := c.receiveHeartbeat(ctx, req)
	if resp == nil {
		select {
		case resp = <-decided:
		case <-ctx.Done():
			return failedHeartbeat(req, protocol.RequestTimedOut)
		}
	}
	if _, asked := protocol.Tag(&req.UnknownTags, protocol.StatusTag); asked && resp.ErrorCode == 0 {
		resp.UnknownTags.Set(protocol.StatusTag, c.standing(req.BrokerID))
	}
	return resp
}

// receiveHeartbeat returns the answer, or the channel that will get it.
func (c *Controller) receiveHeartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, <-chan *kmsg.BrokerHeartbeatResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, err := c.touch(req)
	if err != nil {
		return failedHeartbeat(req, err), nil
	}
	_, hasLogEnds := protocol.Tag(&req.UnknownTags, protocol.LogEndsTag)
	if !hasLogEnds {
		s.logEnds = nil
	}
	if img := c.Image(); s.epoch == req.BrokerEpoch && !hasLogEnds && s.changed <= img.Offset && changesNothing(img.Broker(req.BrokerID), req) {
		return heartbeatResponse(req, unfenced, s.registered, max(img.Offset, c.proposedOffset)), nil
	}
	decided := make(chan *kmsg.BrokerHeartbeatResponse, 1)
	c.background.Go(func() { decided <- c.decideHeartbeat(ctx, req) })
	return nil, decided
}

// changesNothing tells whether a heartbeat leaves an active broker as it is.
func changesNothing(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) bool {
	return b != nil && b.Epoch == req.BrokerEpoch && b.Active() && !req.WantFence && !req.WantShutdown && !isAhead(req) &&
		!slices.ContainsFunc(req.OfflineLogDirs, b.HasLogDir) && !changesCordons(b, req)
}

func changesCordons(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) bool {
	return req.CordonedLogDirs != nil && !sameIDs(b.CordonedLogDirs, req.CordonedLogDirs)
}

func (c *Controller) decideHeartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.BrokerHeartbeatResponse], error) {
		changed := c.markChanged(req.BrokerID, undecided)
		sent := c.noteLogEnds(v, req)
		records, resp, err := heartbeat(v, req, c.pulse(req.BrokerID))
		if err == nil && len(records) == 0 { // otherwise v is outdated, and the next heartbeat does it
			records = electLongest(v, sent)
		}
		return outcome[*kmsg.BrokerHeartbeatResponse]{records: records, reply: resp, proposed: func(last int64) {
			if len(records) > 0 || changed == undecided {
				changed = last
			}
			c.markChanged(req.BrokerID, changed)
			c.heartbeatProposed(req, resp, last)
		}}, err
	})
	if err != nil {
		return failedHeartbeat(req, err)
	}
	return resp
}

func failedHeartbeat(req *kmsg.BrokerHeartbeatRequest, err error) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.ErrorCode, resp.IsFenced = code(err), true
	return resp
}

// pulse is the controller's state of a broker that is not in the metadata.
type pulse struct {
	// registered is the offset of the broker's registration.
	registered int64
	// shutdown is the offset at which the broker gave up its leaderships, or -1 if it has
	// not.
	shutdown int64
	// lowestActive is the lowest offset that any active broker has applied.
	lowestActive int64
}

// brokerState is a broker's lifecycle state.
type brokerState int

const (
	fenced brokerState = iota
	unfenced
	controlledShutdown
	shutdownNow
)

// heartbeat decides what a heartbeat changes.
func heartbeat(v *view, req *kmsg.BrokerHeartbeatRequest, p pulse) ([]metadata.Message, *kmsg.BrokerHeartbeatResponse, error) {
	if err := v.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		return nil, nil, err
	}
	b := v.img.Broker(req.BrokerID)
	if records := emptyELRs(v, req); records != nil { // the next heartbeat goes on
		return records, heartbeatResponse(req, unfenced, p.registered, v.img.Offset+int64(len(records))), nil
	}
	state := nextState(v, b, req, p)
	records, err := stateRecords(v, b, state)
	if err != nil {
		return nil, nil, err
	}
	decided := v.img.Offset + int64(len(records))
	if len(records) > 0 && len(req.OfflineLogDirs) > 0 {
		if v, err = v.after(records); err != nil {
			return nil, nil, err
		}
	}
	more := directoriesOffline(v, b.ID, req.OfflineLogDirs)
	records = append(records, more...)
	if changesCordons(b, req) {
		records = append(records, &metadata.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: req.CordonedLogDirs})
	}
	return records, heartbeatResponse(req, state, p.registered, decided), nil
}

// heartbeatResponse takes the offsets of the broker's registration and of the last decision.
func heartbeatResponse(req *kmsg.BrokerHeartbeatRequest, state brokerState, registered, decided int64) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsCaughtUp = req.CurrentMetadataOffset >= registered
	resp.IsFenced = state == fenced || state == shutdownNow
	resp.ShouldShutdown = state == shutdownNow
	resp.UnknownTags.Set(protocol.OffsetTag, binary.BigEndian.AppendUint64(nil, uint64(decided)))
	return resp
}

// nextState is Kafka's BrokerHeartbeatManager.calculateNextBrokerState:
//
//	fenced               wants to stop: may stop
//	                     has applied its registration: is unfenced
//	unfenced             wants to be fenced: is fenced
//	                     wants to stop: first gives up any leaderships
//	controlled shutdown  leads nothing, and all active brokers know it: may stop
//
// Unlike in Kafka, a broker that would stay eligible outside an ISR also passes the controlled shutdown. So it
// goes on fetching until its leaders know, and have stopped acknowledging acks=1.
func nextState(v *view, b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest, p pulse) brokerState {
	switch {
	case !b.Fenced && b.InControlledShutdown:
		if leads(v, b.ID) || p.shutdown > p.lowestActive {
			return controlledShutdown
		}
		return shutdownNow
	case b.Fenced && req.WantShutdown:
		return shutdownNow
	case b.Fenced && !req.WantFence && req.CurrentMetadataOffset >= p.registered:
		return unfenced
	case b.Fenced:
		return fenced
	case req.WantFence && req.WantShutdown:
		return shutdownNow
	case req.WantFence:
		return fenced
	case req.WantShutdown && (leads(v, b.ID) || staysEligible(v, b.ID)):
		return controlledShutdown
	case req.WantShutdown:
		return shutdownNow
	}
	return unfenced
}

// stateRecords returns the records that move a broker to a state: the registration
// change and the resulting leader changes.
func stateRecords(v *view, b *metadata.Broker, to brokerState) ([]metadata.Message, error) {
	change := &metadata.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch}
	switch {
	case (to == fenced || to == shutdownNow) && !b.Fenced:
		change.Fenced = 1
		return append(leaderChanges(v, b.ID, metadata.NoLeader, inISR(b.ID)), change), nil
	case to == unfenced && b.Fenced:
		change.Fenced = -1
		v, err := v.after([]metadata.Message{change})
		if err != nil {
			return nil, err
		}
		return append([]metadata.Message{change}, leaderChanges(v, metadata.NoLeader, metadata.NoLeader, leaderless)...), nil
	case to == controlledShutdown:
		records := leaderChanges(v, b.ID, metadata.NoLeader, inISR(b.ID))
		if b.InControlledShutdown {
			return records, nil
		}
		change.InControlledShutdown = 1
		return append([]metadata.Message{change}, records...), nil
	}
	return nil, nil
}

// fence returns the records that fence a broker whose session has ended.
func fence(v *view, broker int32, epoch int64) []metadata.Message {
	b := v.img.Broker(broker)
	if b == nil || b.Epoch != epoch || b.Fenced {
		return nil
	}
	records, _ := stateRecords(v, b, fenced)
	return records
}

// directoriesOffline removes failed log dirs from a broker's registration. The
// replicas in them lose their leaderships and ISR memberships.
func directoriesOffline(v *view, broker int32, offline []metadata.UUID) []metadata.Message {
	b := v.img.Broker(broker)
	gone := func(id metadata.UUID) bool { return slices.Contains(offline, id) }
	if !slices.ContainsFunc(b.LogDirs, gone) {
		return nil
	}
	records := leaderChanges(v, broker, metadata.NoLeader, func(p *metadata.Partition) bool {
		dir, ok := p.Directory(broker)
		return ok && gone(dir) && b.HasLogDir(dir)
	})
	return append(records, &metadata.BrokerRegistrationChangeRecord{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: slices.DeleteFunc(slices.Clone(b.LogDirs), gone),
	})
}

func leaderless(p *metadata.Partition) bool { return p.Leader == metadata.NoLeader }

func leads(v *view, broker int32) bool { return v.img.ReplicasOn(broker).Leaders > 0 }

func staysEligible(v *view, broker int32) bool {
	return slices.ContainsFunc(leaderChanges(v, broker, metadata.NoLeader, inISR(broker)), func(record metadata.Message) bool {
		change, ok := record.(*metadata.PartitionChangeRecord)
		return ok && slices.Contains(change.EligibleLeaderReplicas, broker)
	})
}

func sameIDs(a, b []metadata.UUID) bool {
	if a == nil || len(a) != len(b) {
		return false
	}
	return !slices.ContainsFunc(b, func(id metadata.UUID) bool { return !slices.Contains(a, id) })
}

// noActiveBroker is the value of lowestActive when no broker is active.
const noActiveBroker = math.MaxInt64

// errNoSession refuses the heartbeat of a broker that is not registered.
func errNoSession(broker int32) error {
	return protocol.Errorf(protocol.StaleBrokerEpoch, "Receive a heartbeat from broker %d before registration", broker)
}
