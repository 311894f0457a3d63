package api

import (
	"context"
	"errors"

	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/replication"
	"ottla/internal/storage"
)

// isFollower tells whether another broker sent a Fetch with its broker epoch.
func (h *Handler) isFollower(req *protocol.FetchRequest) bool {
	return req.ReplicaID >= 0 && req.ReplicaEpoch >= 0 && req.ReplicaID != h.Static.NodeID && h.Controller.Image().Broker(req.ReplicaID) != nil
}

// followerFetch encodes the responses of one follower's session. Its fields are used
// only between the session's Fetch and Release.
type followerFetch struct {
	session *replication.FollowerSession
	metrics *metrics.Replication
	reply   Reply
	// waitingReply is reply for a request that waits beside the follower's reports.
	waitingReply Reply

	version int16
	// more is true if the last response has announced another one.
	more     bool
	response protocol.FetchResponse
	regions  []Region
	places   []int // reused
}

// fetchForFollower answers the Fetch of a follower.
func (h *Handler) fetchForFollower(ctx context.Context, r *Request, req *protocol.FetchRequest) (Reply, error) {
	if err := r.Meter.Charge(req.Partitions() * foundPartition); err != nil {
		return Reply{}, err
	}
	f := r.Session.follower
	if f == nil {
		f = &followerFetch{session: h.Followers.NewSession(), metrics: h.Followers.Metrics}
		f.reply = Reply{Encode: f.encode, Release: f.release}
		f.waitingReply = Reply{Encode: f.encode, Release: f.release, Wait: func() { f.session.Wait(ctx) }, Again: f.again}
		r.Session.follower = f
		context.AfterFunc(ctx, f.session.Close)
	}
	err := f.session.Fetch(ctx, req)
	f.version, f.response.Error = r.Header.Version, code(err)
	switch {
	case f.response.Error != protocol.None || !f.session.MustWait():
	case f.session.ReadsAhead():
		return f.waitingReply, nil
	default:
		f.session.Wait(ctx)
	}
	return f.reply, nil //nolint:nilerr // the response has the error
}

// flushReport takes the offsets that a follower has flushed since its last Fetch. The rights were checked
// with that Fetch.
func (*Handler) flushReport(_ context.Context, r *Request) (Reply, error) {
	if r.Session.follower == nil {
		return Reply{}, errors.New("a FlushReport without an accepted Fetch of a follower")
	}
	return Reply{None: true}, protocol.ReadFlushReport(r.Body, r.Session.follower.session.Report)
}

func (f *followerFetch) again() bool {
	if f.more {
		f.session.Resume()
	}
	return f.more
}

func (f *followerFetch) release() {
	clear(f.regions)
	f.regions = f.regions[:0]
	f.response.Reset()
	if f.session.MostlyErrors() {
		f.response = protocol.FetchResponse{}
	}
	f.session.Release()
}

// encode makes the response of the partitions that have news.
func (f *followerFetch) encode(dst []byte) (Payload, error) {
	f.more = f.session.Push()
	f.response.SessionID, f.response.More = f.session.ID(), f.more
	var topic *protocol.FetchResponseTopic
	bytes := 0
	for _, p := range f.session.Visited() {
		if !p.TakeNews() {
			continue
		}
		if topic == nil || topic.ID != p.TopicID() {
			topic = f.response.AddTopic()
			topic.ID = p.TopicID()
		}
		out := followerAnswer(p)
		topic.Partitions = append(topic.Partitions, out)
		if bytes += p.Read.Records.Len(); out.RecordsLen > 0 {
			f.regions = append(f.regions, Region{Source: &p.Read.Records})
		}
	}
	f.metrics.BytesOut.Add(int64(bytes))
	dst, f.places = protocol.AppendFetchResponse(dst, f.version, &f.response, f.places[:0])
	for i, at := range f.places {
		f.regions[i].At = at
	}
	return Payload{Bytes: dst, Regions: f.regions}, nil
}

// followerAnswer is the response of a partition without its records. OFFSET_OUT_OF_RANGE
// comes with the log start, so the follower needs no ListOffsets.
func followerAnswer(p *replication.Followed) protocol.FetchResponsePartition {
	out := protocol.FetchResponsePartition{
		Index: p.Index(), Error: code(p.Err),
		HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, PreferredReadReplica: -1,
	}
	if p.Err == nil || errors.Is(p.Err, storage.ErrOffsetOutOfRange) || errors.Is(p.Err, storage.ErrEvicted) {
		describeRead(&out, p.Read)
	}
	return out
}
