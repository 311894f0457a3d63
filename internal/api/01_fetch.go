package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// fetch answers Fetch, versions 4–18, from consumers.
//
//  1. The session (KIP-227), or else the request, determines the partitions and their
//     order.
//  2. Each read returns a region of a log file and copies no bytes. MaxBytes limits
//     the total, but the first batch is returned even if it is larger.
//  3. Below MinBytes, the fetch watches its partitions until there is enough data or
//     MaxWait expires. An error on an existing partition ends the wait. A missing
//     partition does not, because a client may keep requesting a deleted topic. If
//     waiting requests use too much memory, the fetch returns immediately with a
//     throttle time.
//  4. The response omits what the session's client already knows.
//
// From version 11 a follower in the ISR also serves fetches, and the leader may
// redirect to one in the consumer's rack (KIP-392). fetch_follower.go handles fetches
// from followers, fetch_evicted.go offsets in the bucket.
//
// Read on the topic; with a replica id, ClusterAction on the cluster instead.
func (h *Handler) fetch(ctx context.Context, r *Request) (Reply, error) {
	call := h.newFetch()
	call.version = r.Header.Version
	if err := protocol.ParseFetchRequest(call.version, r.Body, &call.req); err != nil {
		call.release()
		return Reply{}, err
	}
	// Keep the request's memory reserved until the parsed form is charged.
	if err := r.Meter.Charge(call.req.Partitions() * parsedPartition); err != nil {
		call.release()
		return Reply{}, err
	}
	if r.Consumed != nil {
		r.Consumed() // the parsed request does not alias the body
	}
	call.impostor = call.req.ReplicaID >= 0 && !h.allows(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	if !call.impostor && h.isFollower(&call.req) {
		defer call.release()
		r.usage = usage{} // followers have no client quotas
		r.OfFollower = true
		return h.fetchForFollower(ctx, r, &call.req)
	}
	call.listener = r.Listener
	call.isolation = isolationOf(call.req.IsolationLevel)
	if err := call.openSession(r.Header.ClientID); err != nil {
		call.response.Error = code(err)
		h.countError(kmsg.Fetch, call.response.Error)
		return call.reply, nil
	}
	if err := r.Meter.Charge(len(call.session.partitions) * foundPartition); err != nil {
		call.release()
		return Reply{}, err
	}
	call.limits(r)
	defer call.observe(r)
	call.resolve(r)
	if call.kept && !call.deservesSession() {
		h.Sessions.end(call.session.id)
	}
	call.readAll(r)
	if (call.satisfied() || call.req.MaxWaitMillis <= 0) && call.downloadWait() == 0 {
		return call.reply, nil
	}
	if !r.park(waitingRequest + len(call.found)*(parsedPartition+foundPartition+watchedPartition)) {
		call.response.ThrottleMillis = min(max(call.req.MaxWaitMillis, int32(call.downloadWait().Milliseconds())), crowdedPause)
		return call.reply, nil
	}
	call.wait(ctx, time.Duration(call.req.MaxWaitMillis)*time.Millisecond)
	return call.reply, nil
}

const (
	// Memory per partition of a fetch, in bytes: for the parsed and listed request, for
	// the read result and its response entry, and for the watch.
	parsedPartition  = 192
	foundPartition   = 320
	watchedPartition = 128
	// crowdedPause is the throttle time in ms for a fetch that may not wait because
	// waiting requests use too much memory.
	crowdedPause = 500
	// maxLoaded is the bytes from the disk after which a response is full. Nothing is sent
	// until all are read, and the disk may have many such readers.
	maxLoaded = 4 << 20
)

// fetchCall is a Fetch request in progress. It is pooled. The receiver of the Reply
// must call release.
type fetchCall struct {
	h         *Handler
	reply     Reply // binds encode and release once
	version   int16
	req       protocol.FetchRequest
	isolation replica.Isolation
	listener  string
	impostor  bool // it has a replica id, but not the right of a broker

	session     *fetchSession
	kept        bool // the session is cached for the client
	incremental bool
	// unnamed is the temporary session of a sessionless request.
	unnamed fetchSession

	maxBytes, minBytes int
	withheld           bool      // a quota allows no records
	found              []fetched // for each partition of the session
	present            int       // partitions that exist
	bytes              int       // total size of the records read
	loaded             int64     // bytes that were not in the page cache
	urgent             bool      // a partition needs an immediate response
	evicted            evictedReads

	response protocol.FetchResponse
	// Scratch space for the request and the response.
	changed   []fetchPartition
	forgotten []fetchKey
	slots     []int
	regions   []Region
}

func (h *Handler) newFetch() *fetchCall {
	if call, ok := h.fetches.Get().(*fetchCall); ok {
		return call
	}
	call := &fetchCall{h: h}
	call.unnamed.index = map[fetchKey]*fetchPartition{}
	call.reply = Reply{Encode: call.encode, Release: call.release, throttled: call}
	return call
}

// maxReused is the partition count above which a call is not pooled. The next request
// probably has few partitions.
const maxReused = 1000

// release releases the segments and the session, resets the call and returns it to the
// pool.
func (c *fetchCall) release() {
	for i := range c.found {
		c.found[i].read.Records.Release()
	}
	if c.kept {
		c.h.Sessions.release(c.session)
	}
	if cap(c.found) > maxReused || cap(c.changed) > maxReused {
		return
	}
	c.req.Reset()
	c.response.Reset()
	c.unnamed.reset()
	clear(c.found)
	clear(c.changed)
	clear(c.regions)
	c.session, c.kept, c.incremental = nil, false, false
	c.found, c.present, c.bytes, c.urgent, c.evicted = c.found[:0], 0, 0, false, evictedReads{}
	c.loaded = 0
	c.changed, c.forgotten, c.slots, c.regions = c.changed[:0], c.forgotten[:0], c.slots[:0], c.regions[:0]
	c.h.fetches.Put(c)
}

// fetched is the read result of one partition.
type fetched struct {
	want      *fetchPartition
	partition *replica.Partition // nil if unresolved is set
	// unresolved is the reason why the partition cannot be read. absent means that it does
	// not exist.
	unresolved error
	absent     bool
	read       replica.Read
	// elsewhere says that the consumer should read from the replica preferred.
	elsewhere bool
	preferred int32
	err       error
}

// openSession resumes or creates the request's session. A sessionless request uses a
// temporary session that is not cached.
func (c *fetchCall) openSession(client string) error {
	epoch, id := c.req.SessionEpoch, c.req.SessionID
	byID := c.version >= 13
	c.list(byID)
	if c.version >= 7 && epoch != protocol.SessionInitial && epoch != protocol.SessionFinal {
		session, err := c.h.Sessions.resume(id, epoch, byID, c.changed, c.forgotten)
		if err != nil {
			return err
		}
		if session != nil {
			c.session, c.kept, c.incremental = session, true, true
			return nil
		}
	}
	if id != 0 {
		c.h.Sessions.end(id)
	}
	if c.version >= 7 && epoch == protocol.SessionInitial {
		c.session = c.h.Sessions.create(client, byID, c.changed)
		c.kept = c.session != nil
	}
	if c.session == nil {
		c.session = &c.unnamed
		c.session.borrow(c.changed)
	}
	return nil
}

// deservesSession is false for a first fetch that finds nothing to read. A user without any right could
// otherwise fill the cache.
func (c *fetchCall) deservesSession() bool { return c.incremental || c.present > 0 }

// list collects the partitions of the request.
func (c *fetchCall) list(byID bool) {
	c.changed = slices.Grow(c.changed, c.req.Partitions())
	for i := range c.req.Topics {
		t := &c.req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			c.changed = append(c.changed, fetchPartition{
				fetchKey: newFetchKey(t.ID, t.Name, p.Index, byID), offset: p.FetchOffset, maxBytes: p.MaxBytes,
				leaderEpoch: p.CurrentLeaderEpoch, lastFetchedEpoch: p.LastFetchedEpoch,
			})
		}
	}
	for i := range c.req.Forgotten {
		t := &c.req.Forgotten[i]
		for _, p := range t.Partitions {
			c.forgotten = append(c.forgotten, newFetchKey(t.ID, t.Name, p, byID))
		}
	}
}

func newFetchKey(id metadata.UUID, topic string, partition int32, byID bool) fetchKey {
	if byID {
		return fetchKey{id: id, partition: partition}
	}
	return fetchKey{topic: topic, partition: partition}
}

func (c *fetchCall) limits(r *Request) {
	c.maxBytes, c.withheld = r.fetchLimit(max(0, int(min(c.req.MaxBytes, c.h.Config().Network.FetchMaxBytes))))
	if c.withheld { // the debt may be paid before the response is sent, and older readers would take that for the end of the log
		c.response.ThrottleMillis = 1
	}
	c.minBytes = max(0, min(int(c.req.MinBytes), c.maxBytes))
}

// resolve looks up the requested partitions.
func (c *fetchCall) resolve(r *Request) {
	img := c.h.Controller.Image()
	c.found = slices.Grow(c.found[:0], len(c.session.partitions))[:len(c.session.partitions)]
	for i, want := range c.session.partitions {
		f := &c.found[i]
		f.want = want
		f.partition, f.unresolved = c.locate(want, img)
		if c.h.Authorizer != nil && !c.mayRead(r, want) {
			f.partition, f.unresolved = nil, protocol.TopicAuthorizationFailed
		}
		f.absent = f.unresolved != nil && absent(f.unresolved)
		if !f.absent {
			c.present++
		}
		switch {
		case f.unresolved != nil:
		case c.req.ReplicaID >= 0:
			f.unresolved = errFollower
		case !validIsolation(c.req.IsolationLevel):
			f.unresolved = errIsolation
		}
	}
}

// mayRead is asked at each fetch, so a session does not outlive a right. It comes
// after locate, which finds the name of an id.
func (c *fetchCall) mayRead(r *Request, want *fetchPartition) bool {
	switch {
	case c.req.ReplicaID >= 0:
		return !c.impostor
	case c.version < 13:
		return c.h.allowsRecords(r, acl.Read, want.topic)
	}
	return want.known == "" || c.h.allowsRecords(r, acl.Read, want.known)
}

// absent tells whether a partition that was not found does not exist for the client.
func absent(err error) bool {
	return errors.Is(err, protocol.TopicAuthorizationFailed) || errors.Is(err, protocol.UnknownTopicID) || errors.Is(err, replica.ErrUnknownTopicOrPartition)
}

// locate looks up one partition, by topic id from version 13. A session remembers the
// name of a deleted topic's id. That name is then either unknown or belongs to a new
// topic.
func (c *fetchCall) locate(want *fetchPartition, img *metadata.Image) (*replica.Partition, error) {
	if c.version < 13 {
		return c.h.served(want.topic, want.partition, false)
	}
	if want.known == "" {
		topic := img.TopicByID(want.id)
		if topic == nil {
			return nil, protocol.UnknownTopicID
		}
		want.known = topic.Name
	}
	p, err := c.h.served(want.known, want.partition, false)
	if err == nil && p.TopicPartition().TopicID != want.id {
		return nil, storage.ErrTopicID
	}
	return p, err
}

// Kafka has no better code for these mistakes.
var (
	errIsolation    = protocol.Errorf(protocol.UnknownServerError, "The isolation level must be 0 or 1.")
	errNegativeSize = protocol.Errorf(protocol.UnknownServerError, "The size limits of a fetch must not be negative.")
)

// errFollower refuses a replica that is no follower: NOT_LEADER_OR_FOLLOWER, without a leader.
var errFollower = fmt.Errorf("a follower must be another broker and send its broker epoch: %w", replica.ErrNotLeader)

// read reads one partition and replaces any earlier result.
func (c *fetchCall) read(f *fetched, evictedBytes int) {
	if f.unresolved != nil {
		f.err, c.urgent = f.unresolved, c.urgent || !f.absent
		return
	}
	c.bytes -= f.read.Records.Len()
	f.read.Records.Release()
	f.read, f.err = f.partition.Read(replica.ReadOptions{
		Offset: f.want.offset, MaxBytes: max(0, min(int(f.want.maxBytes), c.maxBytes-c.bytes)), MinOne: c.bytes == 0 && !c.withheld,
		Isolation: c.isolation, CurrentLeaderEpoch: c.epochOf(f.want), LastFetchedEpoch: f.want.lastFetchedEpoch,
		AnyReplica: c.version >= 11 || c.req.ReplicaID == debugConsumer, SkipEmpty: c.req.ReplicaID != debugConsumer,
		WholeLog: c.req.ReplicaID == debugConsumer, EvictedBytes: evictedBytes,
	})
	if f.err != nil && f.want.offset >= f.read.LogStart && errors.Is(f.err, storage.ErrOffsetOutOfRange) {
		f.err = c.h.unlessReplaced(f.err)
	}
	c.redirect(f)
	c.bytes += f.read.Records.Len()
	if c.loaded += f.read.Records.Loaded(); c.loaded >= maxLoaded {
		c.maxBytes, c.urgent = min(c.maxBytes, c.bytes), true
	}
	if f.read.Evicted {
		c.evicted = evictedReads{seen: true, bytes: c.evicted.bytes + f.read.Records.Len()}
	}
	if f.err == nil && (c.req.MaxBytes < 0 || f.want.maxBytes < 0) && f.want.offset < f.read.Limit(c.isolation) {
		f.err = errNegativeSize // as in Kafka, only when there is data to read
	}
	if f.err != nil || f.read.Diverging != nil || f.elsewhere || f.read.Final() {
		c.urgent = true
	}
}

// redirect sends a consumer to a follower in its rack, without records.
func (c *fetchCall) redirect(f *fetched) {
	if c.version < 11 || c.req.Rack == "" || f.err != nil || f.read.Evicted || !c.h.Static.Replication.RackAware {
		return
	}
	f.preferred = f.partition.ReplicaInRack(c.req.Rack, f.want.offset)
	if f.elsewhere = f.preferred >= 0; f.elsewhere {
		f.read.Records.Release()
	}
}

// epochOf returns the leader epoch that the client sent. Versions before 9 have none.
func (c *fetchCall) epochOf(want *fetchPartition) int32 {
	if c.version < 9 {
		return replica.NoEpoch
	}
	return want.leaderEpoch
}

// satisfied reports whether the response can be sent before MaxWait expires.
func (c *fetchCall) satisfied() bool {
	return c.urgent || c.bytes >= c.minBytes || c.present == 0
}

// wait rereads changed partitions until the fetch is satisfied or times out.
func (c *fetchCall) wait(ctx context.Context, limit time.Duration) {
	waiter := replica.NewWaiter()
	defer waiter.Close()
	for i := range c.found {
		if c.found[i].absent {
			continue
		}
		waiter.Watch(c.found[i].partition, i, c.isolation, c.found[i].read.Progress)
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for overdue := false; !overdue && !c.satisfied() || c.downloadWait() > 0; {
		select {
		case <-waiter.C:
			for _, i := range waiter.Changed() {
				c.read(&c.found[i], c.evicted.bytes)
			}
		case <-timer.C:
			more := c.downloadWait() - max(0, limit)
			if overdue || more <= 0 {
				return
			}
			overdue = true
			timer.Reset(more)
		case <-ctx.Done():
			return
		}
	}
}

// observe reports the result to the quotas, the metrics and the list of clients.
func (c *fetchCall) observe(r *Request) {
	r.usage.fetched = c.bytes
	conn := &r.Session.activity
	wantsIdle := conn.WantsIdle()
	for i := range c.found {
		f := &c.found[i]
		if f.err == nil && f.read.Records.Len() == 0 && !wantsIdle {
			continue
		}
		topic, result := cmp.Or(f.want.topic, f.want.known), code(f.err)
		c.h.countError(kmsg.Fetch, result)
		if f.want.offset == math.MaxInt64 { // a mirror's probe, which is meant to fail
			continue
		}
		if f.err != nil {
			c.h.refusedRecords(r, topic, f.err)
		}
		if f.err == nil || result == protocol.OffsetOutOfRange {
			conn.Read(activity.Read{
				Topic: topic, Partition: f.want.partition, Offset: f.want.offset, Bytes: f.read.Records.Len(),
				Version: c.version, Committed: c.isolation == replica.ReadCommitted, OutOfRange: f.err != nil,
			})
		}
	}
}
