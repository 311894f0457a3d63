package raft

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"testing"
	"testing/cryptotest"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// FuzzHandshake checks that only a handshake of this cluster, for this voter and from
// another node opens a connection for raft messages.
func FuzzHandshake(f *testing.F) {
	o := testOptions(nil)
	self := ReplicaKey{o.NodeID, o.DirectoryID}
	for _, g := range []handshakeRequest{
		{},
		{identity: identity{ClusterID: "ours", Endpoints: o.Endpoints}, To: &self, Hold: true},
		{identity: identity{ClusterID: "ours", Key: self}, To: &self},
		{identity: identity{ClusterID: "ours"}, To: &ReplicaKey{NodeID: 1}},
		{identity: identity{ClusterID: "theirs"}, To: &self},
		{To: &self},
	} {
		g.Versions = supportedVersions
		body, err := json.Marshal(g)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		bubble(t, func(t *testing.T) {
			n := startNode(t, testOptions(vfs.NewMem()), newOwner())
			defer closeNode(t, n)
			transport := NewTransport(TransportOptions{NodeID: 1, Log: quiet, Dial: func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }})
			transport.Start(n, "ours")
			defer transport.Close()
			var g handshakeRequest
			malformed := json.Unmarshal(body, &g) != nil
			voter := !malformed && g.ClusterID == "ours" && g.To != nil && *g.To == self && g.Key.NodeID != 1 &&
				g.Versions.Max >= supportedVersions.Min && g.Versions.Min <= supportedVersions.Max
			if answer, from, err := transport.AnswerHandshake(t.Context(), body); errors.Is(err, protocol.ErrMalformed) != malformed || (from != nil) != voter {
				t.Errorf("answer %s, voter %v, error %v", answer, from, err)
			}
		})
	})
}

// stepAll gives a message to each node of a working cluster, as if another voter had
// sent it. It returns the errors that stop nodes.
func stepAll(t *testing.T, m *Message) (errs error) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	c := newCluster(t, 1, 3, 1)
	c.settle()
	for i, n := range c.nodes {
		from, m := c.nodes[(i+1)%3].key, proto.CloneOf(m)
		m.From, m.To = new(from.RaftID()), new(n.core.id)
		errs = errors.Join(errs, guard(func() error {
			n.core.step(from, m)
			if err := n.core.collect(); err != nil {
				return err
			}
			return n.core.store.save(n.core.toSave)
		}))
	}
	return errs
}

// oddMessages are messages that no voter sends.
func oddMessages(t testing.TB) map[string]*Message {
	batch, err := newLeaderChangeBatch(anchor{}, 9, 5, 1, []int32{1}, []int32{1})
	if err != nil {
		t.Fatal(err)
	}
	one, nine := new(uint64(1)), new(uint64(9))
	return map[string]*Message{
		"a read":                {Type: raftpb.MsgReadIndex.Enum(), Term: one},
		"the answer to a read":  {Type: raftpb.MsgHeartbeatResp.Enum(), Term: one, Context: []byte{1}},
		"a vote without a term": {Type: raftpb.MsgVote.Enum(), Index: nine, LogTerm: nine},
		"a term too large":      {Type: raftpb.MsgHeartbeat.Enum(), Term: new(uint64(1 << 40))},
		"an entry after a gap":  {Type: raftpb.MsgApp.Enum(), Term: nine, Index: one, LogTerm: one, Entries: []*raftpb.Entry{{Index: nine, Term: nine, Data: batch}}},
		"an empty snapshot":     {Type: raftpb.MsgSnap.Enum(), Term: nine},
	}
}

func TestOddMessagesAreDropped(t *testing.T) {
	for name, m := range oddMessages(t) {
		t.Run(name, func(t *testing.T) {
			if err := stepAll(t, m); err != nil {
				t.Error(err)
			}
		})
	}
}

// FuzzMessage checks that no message makes the process panic. One that contradicts
// the log may stop the node with an error: voters trust each other.
func FuzzMessage(f *testing.F) {
	for _, m := range oddMessages(f) {
		body, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if m := new(Message); proto.Unmarshal(body, m) == nil {
			t.Log(stepAll(t, m))
		}
	})
}
