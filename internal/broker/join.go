package broker

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// votes tells whether this node is a voter, with its present disk.
func (n *Node) votes() bool {
	v := n.quorum.Voter(n.static.NodeID)
	return v != nil && v.VoterDirectoryID == n.directoryID
}

// planJoin decides whether a controller that has caught up must become a voter. It
// decides once: a voter that an operator removes stays an observer until its next start.
func (n *Node) planJoin(ctx context.Context) error {
	if !n.static.ControllerRole || n.static.Standalone() {
		return nil
	}
	offset := n.controller.Image().Offset
	err := n.repeat(ctx, "learn the voters", func() (bool, error) { return n.quorum.AppliedOffset() > offset, nil })
	id, m := n.static.NodeID, n.static.Metadata
	switch replaced := n.quorum.Voter(id) != nil; {
	case err != nil || n.votes():
	case !replaced && !n.transport.Listed() && !m.AutoJoin:
		n.env.Log.Info("this controller does not vote until 'ottla quorum add' adds it", "id", id)
	case m.NeverJoin && replaced:
		n.joinFailed(fmt.Errorf("controller.quorum.auto.join.enable is false, and voter %d had another disk: run 'ottla quorum remove %[1]d' and 'ottla quorum add %[1]d'", id))
	case m.NeverJoin:
		n.joinFailed(fmt.Errorf("controller.quorum.auto.join.enable is false: run 'ottla quorum add %d', or take the node off the list of controllers", id))
	default:
		n.env.Log.Info("this controller is not a voter yet, and is joining the quorum", "replaces_its_old_disk", replaced)
		n.joining.Store(new(errors.New("it is joining the quorum")))
	}
	return err
}

// joinFailed records and logs a new reason why the node does not vote.
func (n *Node) joinFailed(reason error) {
	if old := n.joining.Swap(&reason); old == nil || (*old).Error() != reason.Error() {
		n.env.Log.Warn("this controller does not vote", "reason", reason)
	}
}

// notVoting returns why a started node that should vote does not, or nil.
func (n *Node) notVoting() error {
	if reason := n.joining.Load(); reason != nil && !n.votes() {
		return fmt.Errorf("this controller does not vote: %w", *reason)
	}
	return nil
}

// reconcileVoter brings the recorded voters in line with this controller (KIP-853): it
// removes the voter of its old disk, adds itself, or updates its endpoints. The majority
// commits each step, and until the last one the node only observes.
func (n *Node) reconcileVoter(ctx context.Context) {
	pauses := xsync.Backoff{First: probeDelay, Max: time.Second}
	for pause := pauses.First; n.static.ControllerRole && !n.static.Standalone(); pause = pauses.After(pause) {
		_, published := n.publisher.published()
		switch v := n.quorum.Voter(n.static.NodeID); {
		case v != nil && v.VoterDirectoryID == n.directoryID:
			if n.joining.Swap(nil) != nil {
				n.env.Log.Info("this controller is a voter")
			}
			if reflect.DeepEqual(v.Endpoints, n.voterEndpoints()) {
				return
			}
			if n.quorum.KRaftVersion() > 0 { // static voters are where the configuration says
				n.env.Log.Debug("new endpoints of this voter were sent", "error", n.changeVoters(ctx, n.updateVoterRequest(v)))
			}
		case n.joining.Load() == nil:
			return
		case !n.static.Metadata.NeverJoin:
			if err := n.join(ctx, v); err != nil && ctx.Err() == nil {
				n.joinFailed(err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-published:
		case <-time.After(pause):
		}
	}
}

// join takes the next step into the quorum. old is the voter with this node's id, if any.
func (n *Node) join(ctx context.Context, old *metadata.Voter) error {
	switch {
	case old != nil && n.transport.Answers(ctx, old):
		return fmt.Errorf("another process runs as voter %d: each node needs its own node.id", old.VoterID)
	case n.quorum.KRaftVersion() == 0:
		n.env.Log.Info("asking for kraft.version 1, because the voters of level 0 cannot change")
		return n.changeVoters(ctx, raiseKRaftVersionRequest())
	case old == nil:
		return n.changeVoters(ctx, n.addVoterRequest())
	}
	return n.changeVoters(ctx, &kmsg.RemoveRaftVoterRequest{ClusterID: &n.clusterID, VoterID: old.VoterID, VoterDirectoryID: old.VoterDirectoryID})
}

// changeVoters sends a request to the leader. A change that was made before is no error:
// this node's log may lag.
func (n *Node) changeVoters(ctx context.Context, req kmsg.Request) error {
	to := remote{n.link.current.Load(), n.link.own}
	switch to.leader {
	case -1:
		return errors.New("the quorum has no leader")
	case n.static.NodeID:
		return nil // a leader updates its own endpoints
	}
	resp, err := to.Request(ctx, req)
	var code protocol.Code
	var message *string
	switch resp := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		code, message = protocol.Code(resp.ErrorCode), resp.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		code, message = protocol.Code(resp.ErrorCode), resp.ErrorMessage
	case *kmsg.UpdateFeaturesResponse:
		code, message = protocol.Code(resp.ErrorCode), resp.ErrorMessage
	}
	switch {
	case code == protocol.None || code == protocol.DuplicateVoter || code == protocol.VoterNotFound:
		return err
	case message != nil:
		return protocol.Errorf(code, "%s", *message)
	}
	return code
}

func raiseKRaftVersionRequest() kmsg.Request {
	const upgrade = 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.FeatureKRaftVersion, MaxVersionLevel: 1, UpgradeType: upgrade}}
	return req
}

func (n *Node) addVoterRequest() kmsg.Request {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.ClusterID, req.VoterID, req.VoterDirectoryID = &n.clusterID, n.static.NodeID, n.directoryID
	req.TimeoutMillis = int32(n.static.Metadata.RequestTimeout.Milliseconds())
	for _, e := range n.voterEndpoints() {
		req.Listeners = append(req.Listeners, kmsg.AddRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return req
}

func (n *Node) updateVoterRequest(v *metadata.Voter) kmsg.Request {
	req := &kmsg.UpdateRaftVoterRequest{ClusterID: &n.clusterID, VoterID: v.VoterID, VoterDirectoryID: v.VoterDirectoryID}
	_, req.CurrentLeaderEpoch = n.quorum.Leader()
	req.KRaftVersionFeature.MaxSupportedVersion = v.KRaftVersionFeature.MaxSupportedVersion
	for _, e := range n.voterEndpoints() {
		req.Listeners = append(req.Listeners, kmsg.UpdateRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return req
}
