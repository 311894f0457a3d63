// Package bell wakes a goroutine without waking a thread.
//
// When a channel makes a goroutine runnable, Go also wakes a sleeping thread, so that both goroutines can run.
// That is wasted if the sender is about to wait itself, and costs more than a small record does. A Bell goes
// through Go's poller instead, which the sender's own thread asks as soon as it has nothing else to do.
//
// So a Bell suits only a sender that waits soon. Otherwise the receiver is late, as after any event of the network.
//
// Start reading at Bell.
package bell

// Bell has one goroutine that waits for it. Any goroutine may ring it.
type Bell interface {
	// Ring ends the running Wait, or else the next one. It never blocks, and may be called after Close.
	Ring()
	// Wait returns when the bell has rung since the last Wait.
	Wait()
	// Close frees the bell. No Wait may run or follow.
	Close()
}

// New returns a Bell in Go's poller if polled is true, and the system allows that. Virtual time needs false,
// because it stands still while a goroutine waits for the poller.
func New(polled bool) Bell {
	if polled {
		if b, err := newPolled(); err == nil {
			return b
		}
	}
	return make(channel, 1)
}

type channel chan struct{}

func (c channel) Ring() {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (c channel) Wait()  { <-c }
func (c channel) Close() {}
