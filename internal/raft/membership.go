package raft

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// AddVoter makes an observer a voter (KIP-853) and returns when that is committed.
// The observer must answer at its endpoint and must have caught up: otherwise the
// larger majority might never be reached. Errors carry the codes of AddRaftVoter.
// It may be called after Start.
func (t *Transport) AddVoter(ctx context.Context, key ReplicaKey, endpoints []metadata.VoterEndpoint) error {
	n := t.node.Load()
	vacant := func(v *view) error {
		if old := v.voter(key.NodeID); old != nil {
			return protocol.Errorf(protocol.DuplicateVoter, "Node %d is already a voter, with the directory id %s.", key.NodeID, metadata.FormatUUID(old.VoterDirectoryID))
		}
		return nil
	}
	if err := cmp.Or(n.do((*core).mayChangeVoters), t.checkEndpoints(endpoints), vacant(n.view.Load())); err != nil {
		return err
	}
	addr, _ := t.addrOf(endpoints)
	if w, err := t.handshakeOnce(ctx, addr); err != nil {
		return protocol.Errorf(protocol.RequestTimedOut, "The new voter does not answer at %s: %v", addr, err)
	} else if w.Key != key {
		return protocol.Errorf(protocol.InvalidRequest, "The node at %s is %s, not %s.", addr, w.Key, key)
	}
	t.tell(key.NodeID, addr)
	return n.changeVoters(ctx, func(c *core, v *view) error {
		if err := vacant(v); err != nil {
			return err
		}
		if o := c.observers[key]; o == nil || !o.caughtUp || c.watch.elapsed()-o.at > t.o.FetchTimeout {
			return protocol.Errorf(protocol.RequestTimedOut, "The new voter %s has not caught up with the metadata log yet.", key)
		}
		v.voters = newVoters(&Options{InitialVoters: append(v.voters.Voters, newVoter(key, endpoints))})
		return nil
	})
}

// RemoveVoter makes a voter an observer, like AddVoter. It refuses if most of the
// remaining voters do not answer, because they could never commit anything again.
func (t *Transport) RemoveVoter(ctx context.Context, key ReplicaKey) error {
	return t.node.Load().changeVoters(ctx, func(c *core, v *view) error {
		if !v.votes(key) || len(v.voters.Voters) == 1 {
			return protocol.Errorf(protocol.VoterNotFound, "%s is not a voter, or it is the only one.", key)
		}
		v.voters.Voters = slices.DeleteFunc(v.voters.Voters, func(voter metadata.Voter) bool { return voter.VoterID == key.NodeID })
		if left, live := len(v.voters.Voters), t.connected(v); live <= left/2 {
			return protocol.Errorf(protocol.InvalidRequest, "Only %d of the %d remaining voters can be reached, which is not a majority.", live, left)
		}
		delete(c.observers, key)
		return nil
	})
}

// connected counts the voters that this node reaches, including itself.
func (t *Transport) connected(v *view) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range v.voters.Voters {
		key := keyOf(&v.voters.Voters[i])
		if l := t.links[key.RaftID()]; key.NodeID == t.o.NodeID || l != nil && l.incarnation.Load() != nil {
			n++
		}
	}
	return n
}

// UpdateVoter records new endpoints of a voter, like AddVoter.
func (t *Transport) UpdateVoter(ctx context.Context, key ReplicaKey, endpoints []metadata.VoterEndpoint) error {
	return t.node.Load().changeVoters(ctx, func(_ *core, v *view) error {
		if !v.votes(key) {
			return protocol.Errorf(protocol.VoterNotFound, "%s is no voter.", key)
		}
		v.voter(key.NodeID).Endpoints = endpoints
		return t.checkEndpoints(endpoints)
	})
}

// maxEndpoints bounds the listeners of a voter.
const maxEndpoints = 16

func (t *Transport) checkEndpoints(endpoints []metadata.VoterEndpoint) error {
	if e, ok := t.endpointOf(endpoints); !ok || e.Name != t.o.Listener || len(endpoints) > maxEndpoints {
		return protocol.Errorf(protocol.InvalidRequest, "A voter needs the listener %s, and may have at most %d listeners.", t.o.Listener, maxEndpoints)
	}
	return nil
}

func (c *core) mayChangeVoters() error {
	switch {
	case !c.active():
		return protocol.NotLeaderOrFollower
	case c.static:
		return protocol.Errorf(protocol.UnsupportedVersion, "The voters cannot be changed at kraft.version 0. Raise it with 'ottla cluster upgrade kraft.version --execute'.")
	}
	return nil
}

// RaiseKRaftVersion puts static voters into the log, so that they can change, and returns when that is
// committed. They keep their directory ids: a voter that has lost its disk still does not count.
func (n *Node) RaiseKRaftVersion(ctx context.Context) error {
	return n.awaitVoters(ctx, func(c *core, done chan<- error) (int64, error) {
		if c.static {
			return c.proposeVoters(c.epoch, c.voters, done)
		}
		done <- nil
		return -1, nil
	})
}

// changeVoters lets edit change a copy of the voters, proposes the result, and
// waits until it is applied.
func (n *Node) changeVoters(ctx context.Context, edit func(*core, *view) error) error {
	return n.awaitVoters(ctx, func(c *core, done chan<- error) (int64, error) {
		v := &view{voters: &metadata.VotersRecord{Voters: slices.Clone(c.voters.Voters)}}
		if err := c.mayChangeVoters(); err != nil {
			return -1, err
		}
		if err := edit(c, v); err != nil {
			return -1, err
		}
		return c.proposeVoters(c.epoch, v.voters, done)
	})
}

// awaitVoters waits for a proposal of voters, and gives its error a code of Kafka.
func (n *Node) awaitVoters(ctx context.Context, propose func(*core, chan<- error) (int64, error)) error {
	waiting := make(chan error, 1)
	_, done := n.proposal(waiting, func(c *core) (int64, error) { return propose(c, waiting) })
	select {
	case <-ctx.Done():
		return protocol.RequestTimedOut
	case err := <-done:
		switch {
		case errors.Is(err, ErrBusy):
			return protocol.Errorf(protocol.RequestTimedOut, "Another change of the voters is not committed yet.")
		case errors.Is(err, ErrNotLeader), errors.Is(err, ErrClosed):
			return protocol.NotLeaderOrFollower
		}
		return err
	}
}
