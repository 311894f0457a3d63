package raft

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// identity is what a node says about itself in a handshake and in its answer.
type identity struct {
	// ClusterID is empty until the node belongs to a cluster.
	ClusterID   string                   `json:"cluster"`
	Key         ReplicaKey               `json:"key"`
	Incarnation metadata.UUID            `json:"incarnation"`
	Endpoints   []metadata.VoterEndpoint `json:"endpoints"`
	Versions    versions                 `json:"versions"`
}

// handshakeRequest is the body of protocol.QuorumHandshake, as JSON.
type handshakeRequest struct {
	identity
	// To is the voter to which the connection will carry raft messages. Without
	// it the sender only asks who is there.
	To *ReplicaKey `json:"to,omitempty"`
	// Hold delays the answer by holdTime.
	Hold bool `json:"hold,omitempty"`
	// Seen is what the sender has seen of To. Generation is that of the sender's log.
	Seen       progress   `json:"seen,omitzero"`
	Generation generation `json:"generation,omitempty"`
	// Adopting is the newest snapshot of a sender that waits in Adopt.
	Adopting *SnapshotID `json:"adopting,omitempty"`
}

// handshakeResponse is the answer to a handshake, as JSON.
type handshakeResponse struct {
	identity
	// Refusal says why the handshake is refused.
	Refusal string `json:"refusal,omitempty"`
	// Empty is true while the node has no metadata log and waits for others.
	Empty bool `json:"empty,omitempty"`
	// Snapshot is the newest snapshot. It is nil until the log is open.
	Snapshot *SnapshotID `json:"snapshot,omitempty"`
	Hash     *stateHash  `json:"hash,omitempty"`
	// Generation and Progress are those of the answering node. Seen is what it has seen of the sender.
	Generation generation `json:"generation,omitempty"`
	Progress   progress   `json:"progress,omitzero"`
	Seen       progress   `json:"seen,omitzero"`
	// Log is set if either node waits in Adopt.
	Log *logReport `json:"log,omitempty"`

	kafka  bool // inquire has found a controller of Apache Kafka
	tooOld bool // see showsOldRelease
}

// holdTime is the interval at which a link checks that the other voter answers.
const holdTime = time.Second

var (
	errRefused  = errors.New("refused")
	errStarting = errors.New("the node has not opened its metadata log yet")
)

// handshake sends a handshake. If the error wraps errRefused, the answer is valid.
func (t *Transport) handshake(ctx context.Context, conn *interbroker.Conn, g handshakeRequest) (w handshakeResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, holdTime+t.o.RequestTimeout)
	defer cancel()
	g.identity = t.self.Load().identity
	body, err := json.Marshal(g)
	if err != nil {
		return w, err
	}
	body, err = conn.RoundTrip(ctx, interbroker.API{Key: protocol.QuorumHandshake}, func(b []byte) []byte { return append(b, body...) })
	if err != nil {
		return w, err
	}
	if err = json.Unmarshal(body, &w); err == nil {
		w.tooOld = showsOldRelease(&w, body)
	}
	if err == nil && w.Refusal != "" {
		err = fmt.Errorf("%w: %s", errRefused, w.Refusal)
	}
	return w, err
}

// AnswerHandshake answers the body of a protocol.QuorumHandshake. If from is not nil, the
// connection may carry raft messages of that voter.
func (t *Transport) AnswerHandshake(ctx context.Context, body []byte) (answer []byte, from *ReplicaKey, err error) {
	var g handshakeRequest
	if err := json.Unmarshal(body, &g); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", protocol.ErrMalformed, err)
	}
	w := *t.self.Load()
	n := t.node.Load()
	// The check comes before the hold. After it the sender's successor may be connected.
	if w.Refusal = t.refusal(ctx, n, &w.identity, &g); w.Refusal != "" {
		t.logRefusal(w.Refusal)
	} else if n != nil {
		if g.To != nil {
			if err := n.halt(n.checkProgress(g.Key.NodeID, g.Seen)); err != nil {
				return nil, nil, err
			}
			from = &g.Key
			t.called(&g)
		}
		if g.Adopting != nil {
			w.Log = n.report(*g.Adopting)
		}
		if g.Hold {
			xsync.Sleep(ctx, holdTime)
		}
		w.Snapshot, w.Hash, w.Progress = new(n.store.newestSnapshot().id), n.hashes.newest(), n.progress()
		if g.To == nil && g.Adopting == nil && g.Key.NodeID != w.Key.NodeID { // it may have no log
			w.Snapshot = new(n.offerSnapshot())
		}
	}
	if n != nil && g.ClusterID == w.ClusterID {
		w.Generation = n.generation()
	}
	if from != nil || !t.isTwin(&g) {
		w.Seen = t.seen.of(g.Key)
	}
	answer, err = json.Marshal(w)
	return answer, from, err
}

// checkAnswer returns the reason why this node must stop after an answer to its handshake.
func (n *Node) checkAnswer(w *handshakeResponse) error {
	return cmp.Or(n.checkGeneration(w.Generation), n.checkProgress(w.Key.NodeID, w.Seen))
}

// refusal returns why a handshake is refused, or "". n is nil until the log is open.
func (t *Transport) refusal(ctx context.Context, n *Node, self *identity, g *handshakeRequest) string {
	switch err := cmp.Or(checkVersions(self, &g.identity), t.checkCaller(ctx, g)); {
	case err != nil:
		return err.Error()
	case self.ClusterID != g.ClusterID && self.ClusterID != "" && (g.ClusterID != "" || g.To != nil):
		return foreign(g.Key.NodeID, g.ClusterID, self)
	case g.To == nil || n == nil:
		return ""
	case g.Generation != n.generation():
		return fmt.Sprintf("nodes %d and %d are of different quorums since 'ottla quorum recover'", g.Key.NodeID, self.Key.NodeID)
	case *g.To != self.Key:
		return fmt.Sprintf("the voter %s is expected at this address, but %s is there: it is another node, or it has lost its data", g.To, self.Key)
	case g.Key.NodeID == self.Key.NodeID || t.isTwin(g):
		return fmt.Sprintf("another process already runs as node %d", g.Key.NodeID)
	}
	return ""
}

// foreign is the refusal of a node of another cluster.
func foreign(nodeID int32, clusterID string, self *identity) string {
	return fmt.Sprintf("node %d belongs to cluster %s, node %d to cluster %s", nodeID, clusterID, self.Key.NodeID, self.ClusterID)
}

func (t *Transport) logRefusal(reason string) {
	t.o.Log.Warn("a node was refused by the quorum", "reason", reason)
}

// Receive takes the body of a protocol.QuorumMessage, which is a raft message in
// protobuf's encoding, or empty. The sender waits for an empty response only if
// answer is true. An error must close the connection.
func (t *Transport) Receive(ctx context.Context, from ReplicaKey, body []byte) (answer bool, err error) {
	if len(body) == 0 {
		return false, nil
	}
	m := &Message{}
	if err := proto.Unmarshal(body, m); err != nil {
		return false, fmt.Errorf("%w: %w", protocol.ErrMalformed, err)
	}
	if answer = m.GetType() == raftpb.MsgSnap; answer {
		id, err := ParseSnapshotID(m.GetSnapshot().GetData())
		if err != nil {
			return false, err
		}
		addr, _ := t.Addr(from.NodeID)
		if _, err := t.copySnapshot(ctx, addr, id, noEpoch); err != nil {
			return false, err
		}
	}
	t.seen.noteMessage(from, m)
	return answer, t.node.Load().Step(from, m)
}
