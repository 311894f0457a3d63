package httpserver

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"ottla/internal/budgets"
)

// maxWait is below the 60 s after which proxies give up on a response.
const maxWait = 30 * time.Second

// queue lets the requests of console and schema registry wait for their turn.
type queue struct {
	conns *connections
	// A request is admitted while it waits or runs.
	admitted, running chan struct{}
	timeouts          atomic.Int64
}

// newQueue leaves 1/8 of the connections to metrics and probes.
func newQueue(conns *connections, requests int) *queue {
	return &queue{conns: conns, admitted: make(chan struct{}, conns.limit-conns.limit/8), running: make(chan struct{}, requests)}
}

func (q *queue) handler(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case q.admitted <- struct{}{}:
			defer func() { <-q.admitted }()
		default:
			q.conns.refuse(w)
			return
		}
		if q.await(w, r) {
			defer func() { <-q.running }()
			next.ServeHTTP(w, r)
		}
	}
}

// await takes a slot of running, or answers the request.
func (q *queue) await(w http.ResponseWriter, r *http.Request) bool {
	select {
	case q.running <- struct{}{}:
		return true
	case <-time.After(maxWait):
		q.timeouts.Add(1)
		overloaded(w, budgets.HTTPServiceRequests)
	case <-r.Context().Done():
		unavailable(w)
	}
	return false
}

func (q *queue) use() budgets.Use {
	return budgets.Use{Used: int64(len(q.running)), Limit: int64(cap(q.running)), Refusals: q.timeouts.Load()}
}

// limitBodyTime keeps a slow body from holding a slot. It uses a timer, because the
// node's clock need not be that of its sockets.
func limitBodyTime(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			timer := time.AfterFunc(bodyTimeout, func() { _ = http.NewResponseController(w).SetReadDeadline(time.Unix(1, 0)) })
			defer timer.Stop()
			r.Body = timedBody{r.Body, timer}
		}
		next.ServeHTTP(w, r)
	}
}

// timedBody stops a timer at its end.
type timedBody struct {
	io.ReadCloser
	timer *time.Timer
}

func (b timedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.timer.Stop()
	}
	return n, err
}
