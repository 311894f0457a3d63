package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// standing is how far a broker is behind the metadata of a working quorum.
//
//  1. The answers to heartbeats need no disk. They tell what is committed, and whether that
//     holds this broker to be sick, demoted or fenced.
//  2. A broker that gets no answers asks other brokers whether they still list it.
//  3. If it is sick and cannot apply the metadata, it sends its clients away (api.Staleness).
//
// Rejected: doing so whenever it lags or has no session. If all brokers do, nobody would serve.
type standing struct {
	staleness atomic.Int32  // an api.Staleness
	unheard   chan struct{} // one token, which starts step 2
	lastStall atomic.Int64  // replication.Waits.Stall of the last status

	mu sync.Mutex
	// owed was committed at the time since, when published was the broker's offset.
	owed, published int64
	since           time.Duration
	lag             time.Duration
	stale           bool
	// worked is the last time at which a disk got work done, queued the last at which no flush was quick beside that.
	worked, queued time.Duration
}

const (
	// A broker is stale if it applies nothing for applyLimit, or is busy with one change for
	// publishLimit: that may create thousands of logs. Time that the work of its disk explains
	// does not count, up to storage.BusyLimit.
	applyLimit, publishLimit = 3 * time.Second, 10 * time.Second
	// quickFlush shows that the metadata log does not wait in the queue of that disk.
	quickFlush = 100 * time.Millisecond
	// sickLimit is the time that a sick broker has.
	sickLimit = 400 * time.Millisecond
	// askedPeers and askTimeout limit step 2.
	askedPeers, askTimeout = 3, time.Second
)

// observe takes an answer, and returns what follows for clients.
func (s *standing) observe(told protocol.Standing, applied, published int64, now time.Duration) api.Staleness {
	s.mu.Lock()
	defer s.mu.Unlock()
	if published >= s.owed || published != s.published {
		s.owed, s.published, s.since = told.Committed, published, now
	}
	s.lag = now - s.since
	s.stale = s.lag >= storage.BusyLimit || min(s.lag, now-s.worked) >= publishLimit ||
		min(s.lag, now-s.queued) >= applyLimit && applied < s.owed
	switch {
	case !told.Sick || s.lag < sickLimit:
		return api.Current
	case told.Replaced:
		return api.Replaced
	}
	return api.Stale
}

// noteDisk takes what the disks have done since the last heartbeat.
func (s *standing) noteDisk(flush storage.FlushLatency, now time.Duration) {
	if !flush.Worked {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.worked = now; flush.Longest == 0 || flush.Longest >= quickFlush {
		s.queued = now
	}
}

// forget is called without an answer: there may be no quorum to be behind of.
func (s *standing) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owed, s.lag, s.stale = -1, 0, false
}

func (s *standing) metadataLag() (lag time.Duration, stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lag, s.stale
}

func (n *Node) staleness() api.Staleness { return api.Staleness(n.standing.staleness.Load()) }

// status returns what has happened since the last heartbeat. It waits for no disk.
func (n *Node) status() protocol.BrokerStatus {
	flush, waits, now := n.storage.TakeFlushLatency(), n.replication.Waits(), n.clock.Elapsed()
	n.standing.noteDisk(flush, now)
	// It may not get as far as a flush. Like a flush, a write also counts in the report after its end.
	if stall := max(waits.Stall, time.Duration(n.standing.lastStall.Swap(int64(waits.Stall)))); stall > flush.Longest {
		flush.Typical, flush.PerUnit, flush.Longest = stall, stall, stall
	}
	n.slowDisk.Observe(flush.Typical, now)
	n.slowDisk.ObservePause(flush.Pause, now)
	s := protocol.BrokerStatus{
		Full: n.full.Load(), Pauses: n.clock.pauses.Load(), Probe: n.probe.take(now),
		Flush: flush.PerUnit, LongestFlush: max(flush.Longest, waits.Write), Followers: waits.Followers,
	}
	s.Appended, s.Senders = n.storage.TakeAppended(), n.replication.TakeSenders(flush.Worked)
	s.MetadataLag, s.Stale = n.standing.metadataLag()
	return s
}

// noteStanding does step 1.
func (n *Node) noteStanding(ctx context.Context, resp *kmsg.BrokerHeartbeatResponse) {
	if resp.ErrorCode != 0 {
		if int64(n.env.Elapsed()) >= n.sessionEnd.Load() {
			n.standing.forget()
			xsync.Signal(n.standing.unheard)
		}
		return
	}
	img := n.controller.Image()
	published, _ := n.publisher.published()
	value, _ := protocol.Tag(&resp.UnknownTags, protocol.StatusTag)
	told, ok := protocol.ParseStanding(value)
	if !ok { // Apache Kafka
		told = protocol.Standing{Committed: img.Offset, Sick: resp.IsFenced, Replaced: resp.IsFenced}
		if resp.IsFenced && n.listed(img) {
			told.Committed++
		}
		n.forgetSickness(ctx, img)
	}
	if told.Probe {
		xsync.Signal(n.probe.wanted)
	}
	n.setStaleness(n.standing.observe(told, img.Offset, published, n.clock.Elapsed()))
}

// forgetSickness registers again under a controller that would never end a demotion.
func (n *Node) forgetSickness(ctx context.Context, img *metadata.Image) {
	if img.Broker(n.static.NodeID).Sickness() != (metadata.Sickness{}) {
		ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.BrokerHeartbeatInterval)
		defer cancel()
		askController(ctx, n, n.registration(), n.controller.RegisterBroker) // the next heartbeat repeats it
	}
}

func (n *Node) listed(img *metadata.Image) bool {
	b := img.Broker(n.static.NodeID)
	return b != nil && !b.Fenced
}

// setStaleness does step 3. Requests that wait for the disk or for followers end with their connections.
func (n *Node) setStaleness(next api.Staleness) {
	before := api.Staleness(n.standing.staleness.Swap(int32(next)))
	switch {
	case next == before:
		return
	case next == api.Current:
		n.env.Log.Info("this broker has the current metadata again")
	case next == api.Isolated:
		n.env.Log.Warn("this broker reaches no other node; its clients must look for other leaders", "remedy", "check its network, and whether the others run")
	case next > before:
		n.env.Log.Warn("this broker is behind the metadata of the cluster, and sends its clients to other brokers", "remedy", controller.StaleRemedy)
	}
	if next == api.Replaced || next == api.Isolated {
		n.server.CloseClients()
	}
}

// askPeers does step 2 until ctx is done.
func (n *Node) askPeers(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-n.standing.unheard:
		}
		if next := n.stalenessByPeers(ctx); ctx.Err() == nil && int64(n.env.Elapsed()) >= n.sessionEnd.Load() {
			n.setStaleness(next)
		}
		xsync.Sleep(ctx, n.static.Metadata.BrokerHeartbeatInterval)
	}
}

// stalenessByPeers asks a few brokers, and the rest only if none of them answers.
func (n *Node) stalenessByPeers(ctx context.Context) api.Staleness {
	img, self := n.controller.Image(), n.static.NodeID
	peers := slices.DeleteFunc(activeBrokers(img), func(id int32) bool { return id == self })
	few := min(len(peers), askedPeers)
	lists := n.brokerLists(ctx, peers[:few])
	if len(lists) == 0 {
		lists = n.brokerLists(ctx, peers[few:])
	}
	if len(lists) == 0 && len(peers) > 0 && !n.transport.MajorityEnded() {
		return api.Isolated
	}
	next := api.Current
	for peer, ids := range lists {
		switch {
		case slices.Contains(ids, self):
			return api.Current
		case slices.Contains(ids, peer) && n.listed(n.controller.Image()): // a stale peer leaves itself out
			next = api.Replaced
		}
	}
	return next
}

// brokerLists returns the brokers that each peer lists, if it answers.
func (n *Node) brokerLists(ctx context.Context, peers []int32) map[int32][]int32 {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([][]int32, len(peers))
	var requests sync.WaitGroup
	for i, peer := range peers {
		requests.Go(func() { answers[i] = n.brokersOf(ctx, peer) })
	}
	requests.Wait()
	lists := map[int32][]int32{}
	for i, ids := range answers {
		if ids != nil {
			lists[peers[i]] = ids
		}
	}
	return lists
}

func (n *Node) brokersOf(ctx context.Context, peer int32) (ids []int32) {
	resp, err := n.brokers.Request(ctx, peer, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return nil
	}
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids
}

// staleWarnings names this broker if it is behind a working quorum.
func (n *Node) staleWarnings() []health.Finding {
	if _, stale := n.standing.metadataLag(); !stale && n.staleness() < api.Stale {
		return nil
	}
	return []health.Finding{{
		Code:          health.MetadataBehind,
		Node:          new(n.static.NodeID),
		Message:       fmt.Sprintf("broker %d is behind the metadata of the cluster", n.static.NodeID),
		Remedy:        controller.StaleRemedy,
		RefusesWrites: true,
	}}
}
