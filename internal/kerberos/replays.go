package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// Replays remembers the authenticators that a node has accepted. The zero value is ready.
// Any goroutine may use it.
//
// To forget one never admits it again: from then on its client needs a later one. So a
// flood of logins neither opens a way for replays nor locks other users out.
type Replays struct {
	// Since is the start of the node. An earlier process may have accepted what was made before it.
	Since time.Time

	mu    sync.Mutex
	seen  map[digest]bool
	queue []accepted // the oldest first
	// forgotten has the latest time of a forgotten authenticator.
	forgotten map[clientHash]time.Time
}

// maxAccepted takes about 6 MiB.
const maxAccepted = 1 << 16

type (
	digest [16]byte
	// clientHash is short, so that a map of them has a bound.
	clientHash [2]byte
)

type accepted struct {
	digest digest
	client clientHash
	made   time.Time
}

// misses reports whether an authenticator is older than this memory. A start in the future was a wrong clock.
func (r *Replays) misses(made, now time.Time) bool {
	return made.Before(r.Since) && !now.Before(r.Since)
}

// add reports whether a decrypted authenticator is new. The caller refuses those made before oldest.
func (r *Replays) add(client Principal, authenticator []byte, made, oldest time.Time) bool {
	sum, name := sha256.Sum256(authenticator), sha256.Sum256([]byte(client.String()))
	a := accepted{digest(sum[:]), clientHash(name[:]), made}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen == nil {
		r.seen, r.forgotten = map[digest]bool{}, map[clientHash]time.Time{}
	}
	if r.seen[a.digest] || !made.After(r.forgotten[a.client]) {
		return false
	}
	for len(r.queue) >= maxAccepted || len(r.queue) > 0 && r.queue[0].made.Before(oldest) {
		first := r.queue[0]
		if first.made.After(r.forgotten[first.client]) {
			r.forgotten[first.client] = first.made
		}
		delete(r.seen, first.digest)
		r.queue = r.queue[1:]
	}
	r.seen[a.digest], r.queue = true, append(r.queue, a)
	return true
}
