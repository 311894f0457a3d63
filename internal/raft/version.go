package raft

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"ottla/internal/release"
)

// versions is the range of versions of the voters' protocol that a program speaks.
// Both sides of a handshake send theirs, and must have one in common.
//
//	0  release 0.2.0, whose handshake has no versions
//	1  the releases 0.3.0 to 0.8.0
//	2  release 0.9.0. The messages are those of version 1; the number tells it from the releases that it refuses.
type versions struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

var supportedVersions = versions{Min: 1, Max: 2}

// checkVersions returns an error if a peer has no version in common with this node.
func checkVersions(self, peer *identity) error {
	switch {
	case peer.Versions.Max < self.Versions.Min:
		return &release.TooOldError{Node: peer.Key.NodeID}
	case peer.Versions.Min > self.Versions.Max:
		return fmt.Errorf("node %d speaks the versions %d to %d of the voters' protocol, node %d the versions %d to %d: upgrade through a release that speaks both",
			self.Key.NodeID, self.Versions.Min, self.Versions.Max, peer.Key.NodeID, peer.Versions.Min, peer.Versions.Max)
	}
	return nil
}

// showsOldRelease tells whether the answer to a handshake is of a release before release.Previous. Of those with
// version 1, only 0.8.0 leaves out "acked", which is always zero here. A node that has not opened its log shows no progress.
func showsOldRelease(w *handshakeResponse, body []byte) bool {
	var written struct{ Progress struct{ Acked *uint64 } }
	_ = json.Unmarshal(body, &written) // it has been read as w
	return w.Versions.Max == 0 || w.Versions.Max == 1 && written.Progress.Acked != nil
}

// checkCaller refuses the handshakes by which an old controller verifies its start. It exits if most controllers
// do that. The caller is called back, because only its answer shows its release.
//
// Rejected: refusing its links too. Nodes of the previous release accept it, and the quorum would be split.
func (t *Transport) checkCaller(ctx context.Context, g *handshakeRequest) error {
	addr, isController := t.addrOf(g.Endpoints)
	if g.Versions.Max != 1 || g.To != nil || !isController {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdTime)
	defer cancel()
	if w, _ := t.handshakeOnce(ctx, addr); w.tooOld && w.Incarnation == g.Incarnation {
		// That release appends its advice for a node of another cluster, which is to start empty or to recover the quorum.
		return fmt.Errorf("%w. The node's data and the quorum are intact, so ignore the rest of this message", &release.TooOldError{Node: g.Key.NodeID})
	}
	return nil
}

// CheckReleases returns a *release.TooOldError for each configured controller that shows such a release.
func (t *Transport) CheckReleases(ctx context.Context) error {
	errs := make([]error, len(t.o.Bootstrap))
	var all sync.WaitGroup
	for i, addr := range t.o.Bootstrap {
		all.Go(func() {
			if w := t.askRelease(ctx, addr); w.tooOld {
				errs[i] = &release.TooOldError{Node: w.Key.NodeID}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// askRelease returns the zero answer for a controller that is silent, or runs Apache Kafka.
func (t *Transport) askRelease(ctx context.Context, addr string) (w handshakeResponse) {
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return w
	}
	defer conn.Close()
	if len(t.o.Endpoints) == 0 { // a broker may run under Kafka, which would log an unknown request
		if found, err := t.inquire(ctx, conn); err != nil || found.kafka {
			return w
		}
	}
	w, _ = t.handshake(ctx, conn, handshakeRequest{}) // a refusal shows the release too
	return w
}
