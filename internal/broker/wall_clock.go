package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/wallclock"
	"ottla/internal/xsync"
)

const (
	// clockInterval is the pause between two comparisons of the clocks, and the limit of one.
	clockInterval = 5 * time.Second
	// clockStartWait is how long a start waits for the first comparison. A silent node must not delay it much.
	clockStartWait = 250 * time.Millisecond
	// clockBrokers is the number of brokers that a node asks besides the voters.
	clockBrokers = 4
)

// expiry returns the time by which things may expire, as wallclock.Clock.Expiry does. Without the
// newest metadata the configs may be old, and nothing expires by them (D1).
//
// Retention by size and compaction only make room for new records. They go on while the quorum may
// just be away, and stop when the broker learns that the cluster has gone on without it.
func (n *Node) expiry() (nowMs int64, configsKnown bool) {
	nowMs = n.wall.Expiry() // first, in case the process stands still in between
	if n.outdated() {
		published, _ := n.publisher.published()
		return 0, published >= n.controllerOffset.Load() && n.staleness() < api.Stale
	}
	return nowMs, true
}

// startClockComparison compares the clocks until ctx is done.
func (n *Node) startClockComparison(ctx context.Context) {
	compared := make(chan struct{}, 1)
	n.background.Go(func() {
		var clocks, session []health.Finding
		for ctx.Err() == nil {
			clocks = n.logChanges(n.reportClocks(n.compareClocks(ctx)), clocks, "no clock is in doubt any more")
			if n.monitored.Load() != nil { // a start has no session yet
				session = n.logChanges(n.sessionWarnings(), session, "the broker has the newest configs again")
			}
			n.saveExpiry()
			xsync.Signal(compared)
			xsync.Sleep(ctx, clockInterval)
		}
		n.saveExpiry()
	})
	select {
	case <-compared:
	case <-time.After(clockStartWait):
	}
}

// compareClocks returns the lead in ms of the nodes that are far from this one.
func (n *Node) compareClocks(ctx context.Context) map[int32]int64 {
	ctx, cancel := context.WithTimeout(ctx, clockInterval)
	defer cancel()
	peers := n.clockPeers()
	var (
		requests sync.WaitGroup
		mu       sync.Mutex
		samples  []wallclock.Sample
		answered int
	)
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		requests.Go(func() {
			sample, err := n.askClock(ctx, peers[id], id)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				samples, answered = append(samples, sample...), answered+1
			}
		})
	}
	requests.Wait()
	silent := len(peers) > 0 && answered == 0
	n.SetWarnings("silent clocks", n.wall.SilenceWarnings(n.static.NodeID, silent))
	if silent {
		return nil // silence confirms nothing
	}
	return n.wall.Compare(samples)
}

// clockPeers returns the other voters and the brokers that follow this node, each with the way to it.
func (n *Node) clockPeers() map[int32]*interbroker.Pool {
	self, voters := n.static.NodeID, n.voterIDs()
	peers := map[int32]*interbroker.Pool{}
	for _, id := range voters {
		peers[id] = n.link.forwarded
	}
	delete(peers, self)
	if !n.static.BrokerRole { // it has no login for the brokers' listener
		return peers
	}
	brokers := slices.DeleteFunc(activeBrokers(n.controller.Image()), func(id int32) bool { return id == self || peers[id] != nil })
	next, _ := slices.BinarySearch(brokers, self)
	for i := range min(len(brokers), clockBrokers) {
		peers[brokers[(next+i)%len(brokers)]] = n.brokers
	}
	return peers
}

// askClock returns no sample for Apache Kafka, which ignores the tag.
func (n *Node) askClock(ctx context.Context, pool *interbroker.Pool, id int32) ([]wallclock.Sample, error) {
	req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "ottla", ClientSoftwareVersion: "1"}
	req.UnknownTags.Set(protocol.ClockTag, nil)
	sent := n.env.Elapsed()
	resp, err := pool.Request(ctx, id, req)
	if err != nil {
		return nil, err
	}
	text, told := protocol.Tag(&resp.(*kmsg.ApiVersionsResponse).UnknownTags, protocol.ClockTag)
	if !told {
		return nil, nil
	}
	var reading wallclock.Reading
	if err := json.Unmarshal(text, &reading); err != nil {
		return nil, err
	}
	sample := n.wall.Sample(id, reading)
	if n.env.Elapsed()-sent > clockInterval { // the process stood still, so the reading is old
		return nil, context.DeadlineExceeded
	}
	return []wallclock.Sample{sample}, nil
}

// tellClock is api.Handler.Clock.
func (n *Node) tellClock() []byte {
	text, _ := json.Marshal(n.wall.Reading()) // two numbers
	return text
}

// confirmClock acts on a new value of ottla.clock.confirm. A stored value says nothing about a later time.
func (n *Node) confirmClock(before, after *config.Broker) {
	seconds := after.Ottla.ClockConfirm
	if seconds == 0 || seconds == before.Ottla.ClockConfirm || n.monitored.Load() == nil {
		return
	}
	if told := time.Unix(seconds, 0); !n.wall.Confirm(told) {
		n.env.Log.Warn("the clock is not confirmed, because it is far from "+config.ClockConfirm, "clock", n.env.Now(), "given", told)
	}
}

func (n *Node) clockWarnings() []health.Finding {
	return n.wall.Status().Warnings(n.static.NodeID, n.env.Now())
}

// reportClocks returns the findings about clocks. It also names other nodes, because a single
// dedicated controller has nobody to compare its clock with.
func (n *Node) reportClocks(far map[int32]int64) []health.Finding {
	own := n.clockWarnings()
	var others []health.Finding
	if len(own) == 0 {
		for _, id := range slices.Sorted(maps.Keys(far)) {
			others = append(others, wallclock.Skewed(id, far[id]))
		}
	}
	n.SetWarnings("clocks", others)
	return slices.Concat(own, others)
}

// sessionWarnings explains the pause of Node.expiry while the controller is out of reach.
func (n *Node) sessionWarnings() []health.Finding {
	if !n.static.BrokerRole || n.static.Standalone() || int64(n.env.Elapsed()) < n.sessionEnd.Load()+int64(kafkaSession) {
		return nil
	}
	return []health.Finding{{
		Code:    health.ControllerUnreachable,
		Node:    new(n.static.NodeID),
		Message: fmt.Sprintf("broker %d may lack the newest configs, which pauses retention by time and all other expiry", n.static.NodeID),
		Remedy:  "start a majority of the controllers, or restore the connection to them",
	}}
}
