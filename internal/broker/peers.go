package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"ottla/internal/acl"
	"ottla/internal/backup"
	"ottla/internal/controller"
	"ottla/internal/dial"
	"ottla/internal/health"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/service"
)

// dialBroker opens a connection to the inter-broker listener of another broker.
func (n *Node) dialBroker(ctx context.Context, addr string) (net.Conn, error) {
	return n.dialPeer(ctx, n.static.InterBrokerListener, addr)
}

// dialController opens a connection to the controller listener of another node.
func (n *Node) dialController(ctx context.Context, addr string) (net.Conn, error) {
	return n.dialPeer(ctx, n.static.Security.Controller.Name, addr)
}

func (n *Node) dialPeer(ctx context.Context, listener, addr string) (net.Conn, error) {
	return n.peers.Dial(addr, func() (net.Conn, error) { return n.security.Dial(ctx, listener, addr) })
}

// peerWarnings leaves out the refusals of stopped nodes, which have other findings.
func (n *Node) peerWarnings(img *metadata.Image) (warnings []health.Finding) {
	for _, failure := range n.peers.Failures(true) {
		report := dial.Blocked(failure)
		for b := range img.Brokers() {
			addr, _ := n.brokerAddr(b.ID)
			report = report || !b.Fenced && addr == failure.Addr
		}
		if report {
			warnings = append(warnings, health.Finding{
				Code: health.PeerUnreachable, Node: new(n.static.NodeID), Detail: failure.Err.Error(), Remedy: failure.Remedy(),
				Message: fmt.Sprintf("node %d cannot reach %s, because the %s fails", n.static.NodeID, failure.Addr, failure.Step),
			})
		}
	}
	return warnings
}

// unlessBlocked replaces a remedy that speaks of a recovery of the quorum while the way to a node is
// blocked. The voters may be well behind it, and a recovery would split the cluster.
func (n *Node) unlessBlocked(remedy string) string {
	for _, failure := range n.peers.Failures(false) {
		// Voters with damaged metadata do not answer each other.
		if dial.Blocked(failure) && (n.metadataDamage.Load() == nil || !errors.Is(failure, dial.ErrSilent)) {
			return fmt.Sprintf("the %s for %s fails: %s", failure.Step, failure.Addr, failure.Remedy())
		}
	}
	return remedy
}

// brokerAddr returns the host:port of a registered broker's inter-broker listener.
func (n *Node) brokerAddr(id int32) (string, bool) {
	b := n.controller.Image().Broker(id)
	if b == nil {
		return "", false
	}
	l, ok := b.Listener(n.static.InterBrokerListener)
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), ok
}

func (n *Node) runsKafka(broker int32) bool {
	return slices.Contains(controller.KafkaBrokers(n.controller.Image(), n.static.NodeID), broker)
}

// sendPrivate is service.Router.Send.
func (n *Node) sendPrivate(ctx context.Context, node int32, route service.Route, body []byte) ([]byte, error) {
	pool := n.brokers
	if route.ToController {
		pool = n.link.own
	} else if route == backup.Route {
		pool = n.backupPeers
	} else if route.Key == protocol.ServiceRequest { // these may wait for replicas, and must not delay a verification
		pool = n.servicePeers
	}
	return pool.Private(ctx, node, route.Key, body)
}

// ottlaController is service.Router.Controller. Without a leader the own controller refuses.
func (n *Node) ottlaController() (int32, error) {
	switch leader := n.link.current.Load().leader; {
	case leader < 0 || leader == n.static.NodeID:
		return n.static.NodeID, nil
	case n.transport.KafkaLeads():
		return leader, protocol.Errorf(protocol.UnsupportedVersion, "the controllers run Apache Kafka, and must run Ottla for this")
	default:
		return leader, nil
	}
}

func (n *Node) newBrokerPool(timeout time.Duration) *interbroker.Pool {
	return interbroker.NewPool(interbroker.PoolOptions{
		Dial: n.dialBroker, Addr: n.brokerAddr, Timeout: timeout,
		ClientID: "broker-" + strconv.Itoa(int(n.static.NodeID)),
	})
}

// Seed is the bootstrap address for a client that dials with DialAs.
func (n *Node) Seed() string {
	addr, _ := n.brokerAddr(n.static.NodeID)
	return addr
}

// DialAs returns the dialer of a Kafka client inside this process. The client
// acts as the user, and needs neither TLS nor
// SASL. It reaches this broker without the network.
func (n *Node) DialAs(user acl.Caller) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		if addr == n.Seed() {
			return n.server.Pipe(n.static.InterBrokerListener, user)
		}
		return n.dialBrokerAs(ctx, addr, user)
	}
}

// CheckDialAs names the running brokers that DialAs cannot reach in the name of a user.
func (n *Node) CheckDialAs() error {
	img := n.controller.Image()
	ids := slices.DeleteFunc(controller.KafkaBrokers(img, n.static.NodeID), func(id int32) bool { return img.Broker(id).Fenced })
	if len(ids) == 0 || n.security.Authorizer == nil {
		return nil
	}
	return fmt.Errorf("the partitions, groups and transactions of the brokers %v are missing here, "+
		"because Apache Kafka cannot be asked on your behalf. To see them, run 'ottla console' with your login", ids)
}
