package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// eventWriteTime is how long a browser may take to accept an event.
	eventWriteTime = 30 * time.Second
	// keepAlive is the longest silence of a stream. Proxies close a silent connection after 30 to 60 seconds.
	keepAlive = 15 * time.Second
)

// startEvents makes the response a stream of server-sent events. The handler must call stop
// before it returns. v.ctx ends when the stream fails.
func (v *visit) startEvents() (stop func()) {
	v.w.Header().Set("Content-Type", "text/event-stream")
	v.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	ctx, cancel := context.WithCancel(v.ctx)
	v.ctx = ctx
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(keepAlive); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-tick:
				if v.writeEvent(": keep-alive") != nil {
					cancel()
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// event sends a text as a JSON string.
func (v *visit) event(name, text string) error {
	data, err := json.Marshal(text)
	if err != nil {
		return err
	}
	return v.writeEvent(fmt.Sprintf("event: %s\ndata: %s", name, data))
}

func (v *visit) writeEvent(lines string) error {
	v.eventMu.Lock()
	defer v.eventMu.Unlock()
	if v.ended != nil && v.ended() {
		return errors.New("the session has ended")
	}
	control := http.NewResponseController(v.w)
	if err := control.SetWriteDeadline(time.Now().Add(eventWriteTime)); err != nil {
		return err
	}
	fmt.Fprint(v.w, lines, "\n\n")
	return cmp.Or(control.Flush(), control.SetWriteDeadline(time.Time{}))
}
