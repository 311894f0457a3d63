// Package clientmetrics collects the metrics that clients push to a broker (KIP-714).
//
// Subscriptions are configs of the resource type client-metrics. A client asks one
// broker which of its metrics are wanted, and then pushes them in OpenTelemetry's
// format. The broker keeps the last push of each client.
//
// Start reading at Receiver.
package clientmetrics

import (
	"container/list"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// The bounds of a Receiver. Beyond them it forgets the clients that it has
// not heard from for the longest time.
const (
	maxClients = 16_384
	maxKept    = 32 << 20 // bytes of all points
)

// Client describes an instance of a client. Its texts are short and valid UTF-8.
type Client struct {
	Instance  string         `json:"instance"`
	ID        string         `json:"client_id"`
	Software  string         `json:"software"`
	Version   string         `json:"version"`
	Principal string         `json:"principal"`
	Address   netip.AddrPort `json:"address"`
	// Points are those of the last push. They must not be changed.
	Points []Point `json:"-"`
}

// Receiver answers the two requests of KIP-714. Its methods may be called
// concurrently.
type Receiver struct {
	codecs        *record.Codecs
	elapsed       func() time.Duration
	maxBytes      int32
	subscriptions atomic.Pointer[subscriptions] // nil if there are none

	mu      sync.Mutex
	random  *rand.Rand
	clients map[metadata.UUID]*list.Element
	recent  list.List // of *instance, the last heard first
	kept    int
}

type instance struct {
	Client
	id   metadata.UUID
	plan plan
	size int // of Points

	expires time.Duration
	// nextGet and nextPush are the earliest times for these requests.
	nextGet, nextPush time.Duration
	terminated        bool
}

// New returns a receiver without subscriptions. maxBytes is telemetry.max.bytes,
// elapsed a monotonic clock, random the source of instance ids.
func New(maxBytes int32, codecs *record.Codecs, elapsed func() time.Duration, random *rand.Rand) *Receiver {
	return &Receiver{maxBytes: maxBytes, codecs: codecs, elapsed: elapsed, random: random, clients: map[metadata.UUID]*list.Element{}}
}

// Subscribed tells whether a subscription exists. A nil Receiver has none.
func (r *Receiver) Subscribed() bool { return r != nil && r.subscriptions.Load() != nil }

// MaxInflated bounds a push after decompression, in bytes.
func (r *Receiver) MaxInflated() int { return 4 * int(min(r.maxBytes, 4<<20)) }

// Get answers GetTelemetrySubscriptions. A client may ask once per push interval.
func (r *Receiver) Get(c Client, id metadata.UUID) *kmsg.GetTelemetrySubscriptionsResponse {
	if id == (metadata.UUID{}) {
		r.mu.Lock()
		binary.BigEndian.PutUint64(id[:], r.random.Uint64()>>1) // its text must not begin with a dash
		binary.BigEndian.PutUint64(id[8:], r.random.Uint64())
		r.mu.Unlock()
	}
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	resp.ErrorCode = int16(r.with(c, id, func(in *instance, now time.Duration) protocol.Code {
		if now < in.nextGet {
			return protocol.ThrottlingQuotaExceeded
		}
		in.nextGet, in.nextPush = now+in.plan.interval, 0
		resp.ClientInstanceID, resp.SubscriptionID, resp.RequestedMetrics = id, in.plan.id, in.plan.metrics
		resp.PushIntervalMillis, resp.TelemetryMaxBytes = int32(in.plan.interval.Milliseconds()), r.maxBytes
		resp.AcceptedCompressionTypes = []int8{int8(record.Zstd), int8(record.LZ4), int8(record.Gzip), int8(record.Snappy)}
		return protocol.None
	}))
	return resp
}

// Push takes a PushTelemetry and returns its error code. The payload is decoded
// without a lock, and only after all other checks.
func (r *Receiver) Push(c Client, req *kmsg.PushTelemetryRequest) protocol.Code {
	if req.ClientInstanceID == (metadata.UUID{}) {
		return protocol.InvalidRequest
	}
	var wanted plan
	if code := r.with(c, req.ClientInstanceID, func(in *instance, now time.Duration) protocol.Code {
		wanted = in.plan
		return in.admit(req, now, r.maxBytes)
	}); code != protocol.None || len(req.Metrics) == 0 {
		return code
	}
	data, err := r.codecs.Decompress(nil, record.Compression(req.CompressionType), req.Metrics, r.MaxInflated())
	if errors.Is(err, record.ErrTooLarge) {
		return protocol.TelemetryTooLarge
	}
	points, size, ok := decode(data, wanted.wants)
	if err != nil || !ok {
		return protocol.InvalidRecord
	}
	return r.with(c, req.ClientInstanceID, func(in *instance, _ time.Duration) protocol.Code {
		r.kept, in.Points, in.size = r.kept+size-in.size, points, size
		return protocol.None
	})
}

func (in *instance) admit(req *kmsg.PushTelemetryRequest, now time.Duration, maxBytes int32) protocol.Code {
	switch {
	case in.terminated:
		return protocol.InvalidRequest
	case now < in.nextPush && !req.Terminating:
		return protocol.ThrottlingQuotaExceeded
	}
	in.nextGet, in.nextPush = 0, now+in.plan.interval
	switch { // after these two the client asks for its subscription at once
	case req.SubscriptionID != in.plan.id:
		return protocol.UnknownSubscriptionID
	case !record.Compression(req.CompressionType).Valid():
		return protocol.UnsupportedCompressionType
	}
	if in.nextGet = in.nextPush; len(req.Metrics) > int(maxBytes) {
		return protocol.TelemetryTooLarge
	}
	in.terminated = req.Terminating
	return protocol.None
}

// with calls f with the locked instance of a client. An instance is made when it is
// unknown, as after a restart, and when its subscriptions have changed. It belongs
// to the principal that made it.
func (r *Receiver) with(c Client, id metadata.UUID, f func(*instance, time.Duration) protocol.Code) protocol.Code {
	c.Instance, c.ID, c.Principal = metadata.FormatUUID(id), short(c.ID), short(c.Principal)
	p := r.subscriptions.Load().planFor(&c)
	r.mu.Lock()
	defer r.mu.Unlock()
	in, now := &instance{Client: c, id: id, plan: p}, r.elapsed()
	if e := r.clients[id]; e != nil {
		switch known := e.Value.(*instance); {
		case known.Principal != c.Principal:
			return protocol.InvalidRequest
		case known.plan.id == p.id:
			in = known
		}
		r.forget(e)
	}
	r.clients[id], r.kept = r.recent.PushFront(in), r.kept+in.size
	code := f(in, now)
	if in.expires = now + time.Minute; !in.terminated { // a scrape still sees the last push
		in.expires = now + max(time.Minute, 3*p.interval)
	}
	for len(r.clients) > maxClients || r.kept > maxKept || r.recent.Back().Value.(*instance).expires < now {
		r.forget(r.recent.Back())
	}
	return code
}

func (r *Receiver) forget(e *list.Element) {
	in := r.recent.Remove(e).(*instance)
	r.kept -= in.size
	delete(r.clients, in.id)
}

// Clients lists the clients that were heard within three push intervals or a
// minute, the most recent first.
func (r *Receiver) Clients() (all []Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e, now := r.recent.Front(), r.elapsed(); e != nil; e = e.Next() {
		if in := e.Value.(*instance); now <= in.expires {
			all = append(all, in.Client)
		}
	}
	return all
}
