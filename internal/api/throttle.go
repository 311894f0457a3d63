package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/protocol"
	"ottla/internal/quota"
)

// unthrottled lists the APIs that a client sends before it has a principal.
var unthrottled = []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}

// strictFrom has the first version of each mutation that knows
// THROTTLING_QUOTA_EXCEEDED.
var strictFrom = map[kmsg.Key]int16{kmsg.CreateTopics: 6, kmsg.CreatePartitions: 3, kmsg.DeleteTopics: 5}

const (
	// networkTime is charged for reading a request and writing its response.
	networkTime = 20 * time.Microsecond
	// decisionTime is the most that is charged for a request that a coordinator or
	// the controller decides. The rest of its time is a wait for a log.
	decisionTime = 200 * time.Microsecond
	// Of Produce requests below smallProduce bytes, one in timedEvery is timed, and
	// counts for all. Two readings of the clock would add 2 % to each.
	smallProduce = 4 << 10
	timedEvery   = 16
)

// usage is what a handler reports for the quotas.
type usage struct {
	// quotas is nil unless the request is charged.
	quotas *quota.Manager
	// fetched is the number of bytes of records in the response.
	fetched int
	// weight is how many times the handler's time is charged; 0: it is not measured.
	weight int64
	// parked is when the handler began to wait; 0 if it did not.
	parked time.Duration
}

// quotaClient returns who is charged. The node's own clients are no users and have
// no quotas.
func (r *Request) quotaClient() (c quota.Client, limited bool) {
	user, limited := strings.CutPrefix(cmp.Or(r.Session.charged, r.Principal), "User:")
	return quota.Client{User: user, ID: r.Header.ClientID}, limited
}

// fromBroker tells whether another broker sends a request. Its connection must not
// be muted: transaction markers share it with dead letters.
func (h *Handler) fromBroker(r *Request) bool {
	id, named := strings.CutPrefix(strings.TrimSuffix(r.Header.ClientID, "-fetcher"), "broker-")
	if !named || r.Listener != h.Static.InterBrokerListener {
		return false
	}
	_, err := strconv.Atoi(id)
	return err == nil && h.probes(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// Throttled returns a copy of table whose handlers apply the client quotas.
func Throttled(table []Endpoint) []Endpoint {
	table = slices.Clone(table)
	for i := range table {
		table[i].Handle = throttling(&table[i])
	}
	return table
}

// throttling returns the Handle of e under client quotas. The request is handled,
// and then charged. The response carries the largest throttle time, and the server
// reads nothing from the connection for that time (KIP-219).
func throttling(e *Endpoint) Handle {
	key, handle := kmsg.Key(e.Key), e.Handle
	if slices.Contains(unthrottled, key) || e.Listeners&OnBroker == 0 || e.Key >= protocol.FlushReport {
		return handle
	}
	fetches := key == kmsg.Fetch || key == kmsg.ShareFetch
	measured := fetches || e.Kind == Pipelined || e.Kind == Describes || key == kmsg.ListOffsets
	return func(h *Handler, ctx context.Context, r *Request) (Reply, error) {
		if !h.Quotas.Any() {
			return handle(h, ctx, r)
		}
		c, limited := r.quotaClient()
		if !limited || r.Session.Controller || h.fromBroker(r) {
			return handle(h, ctx, r)
		}
		payer := h.Quotas.Payer(r.Session.payer, c)
		r.Session.payer, r.usage.quotas = payer, h.Quotas
		if payer.Has(quota.Request) {
			r.usage.weight = r.weight(key)
		}
		size, began := len(r.Body)+len(c.ID), r.usage.now()
		reply, err := handle(h, ctx, r)
		if err != nil || r.usage.quotas == nil {
			return reply, err
		}
		r.usage.stop()
		took := time.Duration(int64(r.usage.parked-began) * r.usage.weight)
		if !measured {
			took = min(took, decisionTime)
		}
		if payer.Has(quota.Request) && !reply.None {
			r.Mute = max(r.Mute, h.Quotas.ChargeTime(payer, took+networkTime))
		}
		if key == kmsg.Produce {
			r.Mute = max(r.Mute, h.Quotas.ChargeBytes(quota.Produce, payer, size))
		} else if fetches {
			r.Mute = max(r.Mute, h.Quotas.ChargeBytes(quota.Fetch, payer, r.usage.fetched))
			r.Session.fetchThrottled = r.Mute >= time.Millisecond
		}
		if r.Mute = r.Mute.Truncate(time.Millisecond); r.Mute > 0 && reply.throttled != nil {
			reply.throttled.SetThrottle(int32(r.Mute.Milliseconds()))
		}
		return reply, nil
	}
}

// weight returns usage.weight. The nanoseconds of arrival draw the sample, so a client
// cannot know which of its requests is timed.
func (r *Request) weight(key kmsg.Key) int64 {
	if key != kmsg.Produce || len(r.Body) >= smallProduce {
		return 1
	}
	const spread = 0x9e3779b97f4a7c15 // Fibonacci hashing
	r.Session.drawn = (r.Session.drawn + uint64(r.Received.Nanosecond()) + 1) * spread
	if r.Session.drawn > math.MaxUint64/timedEvery {
		return 0
	}
	return timedEvery
}

// now reads the clock only if time is charged.
func (u *usage) now() time.Duration {
	if u.weight == 0 || u.quotas == nil {
		return 0
	}
	return u.quotas.Now()
}

// stop ends the time that is charged.
func (u *usage) stop() {
	if u.parked == 0 {
		u.parked = u.now()
	}
}

// SetThrottle implements kmsg.SetThrottleResponse.
func (c *produceCall) SetThrottle(ms int32) { c.response.ThrottleMillis = ms }

// SetThrottle implements kmsg.SetThrottleResponse.
func (c *fetchCall) SetThrottle(ms int32) { c.response.ThrottleMillis = ms }

// fetchLimit lowers the size of a fetch to the client's quota. A client above its
// quota gets no records until this connection has waited for its throttle time.
// Otherwise it could escape the quota by connecting again.
func (r *Request) fetchLimit(maxBytes int) (limit int, withheld bool) {
	if r.usage.quotas == nil {
		return maxBytes, false
	}
	limit, over := r.usage.quotas.FetchLimit(r.Session.payer)
	if over && !r.Session.fetchThrottled {
		return 0, true
	}
	return min(max(1, limit), maxBytes), false
}

// mutate has the controller decide a request under the client's mutation quota.
func mutate[Q any, R kmsg.SetThrottleResponse](ctx context.Context, h *Handler, r *Request, req Q, decide func(context.Context, Q) R) R {
	c, limited := r.quotaClient()
	if !limited || !h.Quotas.Any() {
		return decide(ctx, req)
	}
	var throttle time.Duration
	resp := decide(controller.WithMutationQuota(ctx, func(partitions int) (ok bool) {
		throttle, ok = h.Quotas.Mutate(c, partitions, r.Header.Version >= strictFrom[kmsg.Key(r.Header.Key)])
		return ok
	}), req)
	resp.SetThrottle(int32(throttle.Milliseconds()))
	if !r.Session.Controller { // a broker's connection also carries the requests of others
		r.Mute = throttle
	}
	return resp
}

// muteFor applies the throttle time in the controller's response to a mutation.
func (r *Request) muteFor(answer []byte) {
	if _, mutation := strictFrom[kmsg.Key(r.Header.Key)]; mutation && len(answer) >= 4 {
		r.Mute = time.Duration(binary.BigEndian.Uint32(answer)) * time.Millisecond
	}
}

// mayMutate charges partitions that this broker creates for a client.
func (h *Handler) mayMutate(r *Request, partitions int) bool {
	c, limited := r.quotaClient()
	if !limited || !h.Quotas.Any() {
		return true
	}
	_, ok := h.Quotas.Mutate(c, partitions, true)
	return ok
}
