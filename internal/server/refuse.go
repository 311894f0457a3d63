package server

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// RefuseClients makes the broker's listeners refuse connections until resume is called, but no
// longer than limit. Their ports stay bound. The caller must call resume before it serves them.
//
// Otherwise the kernel completes a connection to a listener that is not served yet. The client then
// waits for an answer, and does not send its records to another broker.
func (s *Server) RefuseClients(limit time.Duration) (resume func() error) {
	var stopped []*listener
	for _, l := range s.listeners {
		keepsPort := l.config.Port != 0 // the kernel takes back a port that it has chosen
		if !l.config.Controller && keepsPort && setListening(l.Listener, false) == nil {
			stopped = append(stopped, l)
		}
	}
	listen := sync.OnceValue(func() (all error) {
		for _, l := range stopped {
			if err := setListening(l.Listener, true); err != nil {
				all = errors.Join(all, fmt.Errorf("listener %s: %w", l.config.Name, err))
			}
		}
		return all
	})
	timer := time.AfterFunc(limit, func() { _ = listen() }) // resume returns the error
	return func() error {
		timer.Stop()
		return listen()
	}
}
