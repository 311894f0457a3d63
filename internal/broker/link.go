package broker

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// link is a node's way to the active controller. It is an api.Cluster.
type link struct {
	self      int32
	publisher *publisher
	current   atomic.Pointer[leadership]
	// Each kind of request has its own connections, so that none waits for another
	// kind. The controller watches the connection of the heartbeats.
	heartbeats, own, forwarded *interbroker.Pool
	// kafka replaces heartbeats and own under Kafka's controllers. It waits longer.
	kafka *interbroker.Pool
}

// leadership is a period in which this node knows the same leader of the quorum.
type leadership struct {
	leader int32 // -1: none
	ctx    context.Context
	end    context.CancelFunc
}

// retries are the pauses before a request to the same controller is repeated.
var retries = xsync.Backoff{First: time.Millisecond, Max: 200 * time.Millisecond}

// kafkaSession is Kafka's default of broker.session.timeout.ms.
const kafkaSession = 9 * time.Second

func (n *Node) newLink() *link {
	pool := func(timeout time.Duration) *interbroker.Pool {
		return interbroker.NewPool(interbroker.PoolOptions{
			Dial: n.dialController, Addr: n.transport.Addr, Timeout: timeout, ClientID: strconv.Itoa(int(n.static.NodeID)),
		})
	}
	m := n.static.Metadata
	l := &link{
		self: n.static.NodeID, publisher: n.publisher,
		heartbeats: pool(m.BrokerSessionTimeout / 2), own: pool(max(m.RequestTimeout, m.BrokerSessionTimeout)), forwarded: pool(n.static.Network.RequestTimeout),
		kafka: pool(max(m.BrokerSessionTimeout, kafkaSession) / 2),
	}
	l.follow(-1)
	return l
}

// follow begins a leadership. It ends the requests to the previous leader.
func (l *link) follow(leader int32) {
	ctx, end := context.WithCancel(context.Background())
	if old := l.current.Swap(&leadership{leader, ctx, end}); old != nil {
		old.end()
	}
}

func (l *link) close() {
	l.heartbeats.Close()
	l.own.Close()
	l.kafka.Close()
	l.forwarded.Close()
}

// remote sends requests to the controller of another node, while that node leads.
type remote struct {
	*leadership
	pool *interbroker.Pool
}

func (r remote) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !changesVoters(req) {
		defer context.AfterFunc(r.ctx, cancel)()
	}
	return r.pool.Request(ctx, r.leader, req)
}

// changesVoters tells whether a forwarded request adds or removes a voter. Its success
// can end the leadership before its answer arrives, and a repetition would be refused.
func changesVoters(req kmsg.Request) bool {
	envelope, ok := req.(*kmsg.EnvelopeRequest)
	if !ok {
		return false
	}
	key, _, _ := protocol.PeekRequestHeader(envelope.RequestData)
	return kmsg.Key(key) == kmsg.AddRaftVoter || kmsg.Key(key) == kmsg.RemoveRaftVoter
}

func (l *link) ToController(ctx context.Context, try func(context.Context, kmsg.Requestor) bool) error {
	for pause := retries.First; ; pause = retries.After(pause) {
		at := l.current.Load()
		var to kmsg.Requestor
		if at.leader != l.self {
			to = remote{at, l.forwarded}
		}
		if at.leader >= 0 && try(ctx, to) {
			return nil
		}
		select {
		case <-ctx.Done():
			return protocol.RequestTimedOut
		case <-at.ctx.Done():
			pause = retries.First
		case <-time.After(pause):
		}
	}
}

func (l *link) Published(ctx context.Context, offset int64) { l.publisher.await(ctx, offset) }

// askController sends a request of this node to the active controller, once.
// local is the method of n.controller that answers it. After NOT_CONTROLLER or
// REQUEST_TIMED_OUT the request may or may not have been executed.
func askController[Q kmsg.Request, R kmsg.Response](ctx context.Context, n *Node, req Q, local func(context.Context, Q) R) R {
	to := remote{n.link.current.Load(), n.link.own}
	if to.leader < 0 || to.leader == n.static.NodeID {
		return local(ctx, req)
	}
	if n.transport.KafkaLeads() {
		to.pool = n.link.kafka
	} else if key := kmsg.Key(req.Key()); key == kmsg.BrokerHeartbeat || key == kmsg.BrokerRegistration {
		to.pool = n.link.heartbeats
	}
	resp, err := to.Request(ctx, req)
	if err != nil {
		n.env.Log.Debug("the controller cannot be reached", "controller", to.leader, "error", err)
		// With a context that is done, the own controller only builds the refusal.
		done, cancel := context.WithCancel(ctx)
		cancel()
		return local(done, req)
	}
	return resp.(R)
}
