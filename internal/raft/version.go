package raft

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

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

// checkRelease returns a *release.TooOldError if the answer to a handshake shows such a release. Of those
// with version 1, only 0.8.0 leaves out "acked", which is always zero here. A node that has not opened its
// log shows no progress, but it sends and takes no raft message either.
func checkRelease(w *handshakeResponse, body []byte) error {
	var written struct{ Progress struct{ Acked *uint64 } }
	if err := json.Unmarshal(body, &written); err != nil {
		return err
	}
	if w.Versions.Max == 0 || w.Versions.Max == 1 && written.Progress.Acked != nil {
		return &release.TooOldError{Node: w.Key.NodeID}
	}
	return nil
}

// checkCaller calls a controller with version 1 back, because only its answer shows its release.
// The handshakes that a link holds come on a connection that was checked.
func (t *Transport) checkCaller(ctx context.Context, g *handshakeRequest) error {
	addr, isController := t.addrOf(g.Endpoints)
	if g.Versions.Max != 1 || g.Hold || !isController {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdTime)
	defer cancel()
	if w, err := t.handshakeOnce(ctx, addr); isTooOld(err) && w.Incarnation == g.Incarnation {
		// That release appends its advice for a node of another cluster, which is to start empty or to recover the quorum.
		return fmt.Errorf("%w. Nothing is wrong with the node's data or with the quorum, so follow no other advice", err)
	}
	return nil
}

// CheckReleases returns a *release.TooOldError for each configured controller that shows such a release.
func (t *Transport) CheckReleases(ctx context.Context) error {
	_, missing := t.handshakeAll(ctx)
	return onlyTooOld(missing)
}

// onlyTooOld selects from the joined errors of handshakeAll.
func onlyTooOld(missing error) (old error) {
	if joined, ok := missing.(interface{ Unwrap() []error }); ok { //nolint:errorlint // it takes the outermost error apart
		for _, err := range joined.Unwrap() {
			if isTooOld(err) {
				old = errors.Join(old, err)
			}
		}
	}
	return old
}

func isTooOld(err error) bool { return errors.As(err, new(*release.TooOldError)) }
