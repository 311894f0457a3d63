package admission

import (
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"ottla/internal/health"
)

// Processors has a slot for each TLS handshake that may compute at once. Listeners may share it.
type Processors chan struct{}

// NewProcessors leaves half of the processors to the clients that are already connected.
func NewProcessors() Processors { return make(Processors, (runtime.GOMAXPROCS(0)+1)/2) }

// Handshakes is the queue of one listener's TLS handshakes.
//
// A handshake takes a processor whenever bytes have arrived, and leaves it when it waits for its
// client. Its first step is the expensive one, because the node signs there. First steps wait in
// the listener's own queue, and only those at its head compete for the processors. So a handshake
// that has begun ends soon, and a burst on one listener hardly delays the others.
type Handshakes struct {
	processors Processors
	firstSteps chan struct{}
	now        func() time.Time

	mu sync.Mutex
	// first is the time of the first handshake.
	first time.Time
	// late counts the handshakes that have waited for longWait, and abandoned those of them whose clients have left.
	late, abandoned int
	// lateSince is the start of both counts. It follows a pause of keepLate.
	lateSince, lastLate, lastAbandoned time.Time
}

const (
	// longWait is far below the 10 s after which the least patient Kafka clients give up a connection.
	longWait = 2 * time.Second
	keepLate = time.Minute
	// Health fails while clients keep giving up: so many have, and the last one so recently.
	manyAbandoned, stillAbandoning = 10, 15 * time.Second
)

// NewHandshakes returns an empty queue. Only the differences of now count.
func NewHandshakes(p Processors, now func() time.Time) *Handshakes {
	return &Handshakes{processors: p, firstSteps: make(chan struct{}, cap(p)), now: now}
}

// admit decides on a handshake at the head of the queue. It is asked for each part of the ClientHello,
// with the results of peerState.
//
// If clients give up in the queue, those right behind them are about to give up too. The node
// would then sign only for clients that leave before their login ends. So it closes the late
// ones at no cost, and they try again with a new timeout.
func (h *Handshakes) admit(s *Socket, quiet time.Duration, left bool) error {
	delay := s.Delay()
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	if h.first.IsZero() {
		h.first = now
	}
	quiet = min(quiet, now.Sub(h.first).Abs()) // before that, the client has waited for the node's start
	if max(quiet, delay) < longWait {
		if left {
			return io.EOF
		}
		return nil
	}
	if now.Sub(h.lastLate).Abs() >= keepLate {
		h.late, h.abandoned, h.lateSince = 0, 0, now
	}
	if !s.late {
		h.late++
	}
	s.late, h.lastLate = true, now
	if left {
		h.abandoned++
		h.lastAbandoned = now
	}
	if now.Sub(h.lastAbandoned).Abs() < longWait {
		return ErrOverloaded
	}
	return nil
}

// Warnings returns a finding for a minute after a handshake has had to wait for long.
func (h *Handshakes) Warnings(node int32, listener string) []health.Finding {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	if now.Sub(h.lastLate).Abs() >= keepLate {
		return nil
	}
	return []health.Finding{{
		Code:    health.LoginsDelayed,
		Node:    &node,
		Message: fmt.Sprintf("clients of node %d have to wait for their TLS handshakes on the listener %s", node, listener),
		Detail: fmt.Sprintf("handshakes that waited for more than %[3]v in the last %[1]v: %[2]d; given up by their clients: %[4]d",
			max(now.Sub(h.lateSince).Abs().Round(time.Second), time.Second), h.late, longWait, h.abandoned),
		Remedy:        "if this continues, let the clients keep their connections, give the node more CPU, or use a certificate with an ECDSA key",
		RefusesWrites: h.abandoned >= manyAbandoned && now.Sub(h.lastAbandoned).Abs() < stillAbandoning,
	}}
}
