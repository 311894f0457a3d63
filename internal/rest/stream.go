package rest

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/xsync"
)

// keepAlive is the longest silence of a stream. Proxies close silent connections.
const keepAlive = 15 * time.Second

// streamRecords sends records as server-sent events. The id of each event is the position
// after it in all partitions, so any node can resume from any event.
func streamRecords(c *call) (any, error) {
	c.mediaType = mediaJSON
	if err := c.hold(c.streams); err != nil {
		return nil, err
	}
	r, err := c.startReading(c.r.Header.Get("Last-Event-ID"), "latest")
	if err != nil {
		return nil, err
	}
	if err = r.stream(); c.started {
		_ = c.send(appendEvent(nil, "failure", "", describeError(err))) // the caller may be gone
	}
	return nil, err
}

func (r *reading) stream() error {
	var sent time.Time
	for wait := time.Duration(0); ; {
		p := r.newPage()
		if time.Since(sent) >= keepAlive { // also first, for a caller that loses the stream before any record
			p.out = appendEvent(p.out, "position", r.position(), r.status())
		}
		gaps, err := r.cursor.read(r.call, wait, func(record *kgo.Record) error {
			return p.add("id: "+r.position()+"\ndata: ", record, "\n\n")
		})
		if err = cmp.Or(r.alive(), p.settle(err)); codeOf(err) == tooMany {
			r.releaseMemory()
			xsync.Sleep(r.ctx, oneLeaderWait)
		} else if err != nil {
			return err
		}
		for _, g := range gaps {
			r.cursor.skip(g)
			p.out = appendEvent(p.out, "gap", r.position(), g)
		}
		if wait = oneLeaderWait; len(p.out) > 0 {
			r.mediaType, sent = "text/event-stream", time.Now()
			r.w.Header().Set("X-Accel-Buffering", "no") // for nginx
			if err := r.send(p.out); err != nil {
				return err
			}
			if r.cursor.behind {
				wait = 0
			}
		}
		if err := r.refresh(); err != nil {
			return err
		}
	}
}

// status tells why a stream may be silent.
func (r *reading) status() object {
	if r.cursor.retry != nil {
		return object{"warning": r.cursor.retry.Error()}
	}
	return object{}
}

func appendEvent(out []byte, name, id string, data any) []byte {
	if out = append(out, "event: "+name...); id != "" {
		out = append(out, "\nid: "+id...)
	}
	return append(appendJSON(append(out, "\ndata: "...), data), "\n\n"...)
}
