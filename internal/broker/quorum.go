package broker

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror"
	"ottla/internal/raft"
	"ottla/internal/xsync"
)

// member is a node's part in the metadata quorum. Every node has it: a node that
// is no voter observes the log, and its controller only keeps the Image.
type member struct {
	controller *controller.Controller
	quorum     *raft.Node

	transport *raft.Transport
	link      *link
	// controllerListeners are where other nodes reach this controller.
	controllerListeners []config.Listener
	bootstrapped        raft.BootstrapResult // from bootstrap until openQuorum
	adopts              bool                 // datadir.Check.Adopts
	directoryID         metadata.UUID        // of the metadata log dir
	dirLock             io.Closer            // of that dir, if it is not among log.dirs
	kraftVersion        atomic.Int32
	// handlerReady is closed when the quorum runs and the handlers have what they need.
	// current is closed when the node has caught up and enforces ACLs.
	handlerReady, current chan struct{}
	// metadataDamage is datadir.Check.Damage, until the folder is set aside.
	metadataDamage atomic.Pointer[raft.CorruptError]
	// joining is why a node that should vote does not; nil if it votes or need not.
	joining atomic.Pointer[error]
	// expelled ends with the reason why the node may not run in this cluster.
	expelled context.Context
	expel    context.CancelCauseFunc

	publisher  *publisher
	publishing sync.WaitGroup
}

func (m *member) init() {
	m.publisher, m.handlerReady, m.current = newPublisher(), make(chan struct{}), make(chan struct{})
	m.expelled, m.expel = context.WithCancelCause(context.Background())
}

// openController makes what the controller listener needs before there is a log.
func (n *Node) openController(context.Context) error {
	m := n.static.Metadata
	o := raft.TransportOptions{
		NodeID: n.static.NodeID, Incarnation: n.incarnation, Endpoints: n.voterEndpoints(), Dial: n.dialController,
		Voters: n.static.Voters, Bootstrap: n.static.Controllers, Log: n.env.Log, RequestTimeout: m.RequestTimeout,
		RetryBackoff: m.RetryBackoff, FetchMaxBytes: m.FetchMaxBytes, SnapshotMaxBytes: m.FetchSnapshotMaxBytes,
		// A broker must find a new controller before its session there ends.
		FetchTimeout: min(m.FetchTimeout, m.BrokerSessionTimeout*3/4),
		Ended:        func(id int32) { n.controller.BrokerEnded(id) },
		Founding:     n.stopChecks.founding.Store,
	}
	if names := n.static.ControllerListenerNames; len(names) > 0 {
		o.Listener = names[0]
	}
	n.transport = raft.NewTransport(o)
	n.loadProgress()
	n.link = n.newLink()
	n.controller = controller.New(controller.Options{
		NodeID: n.static.NodeID, Config: n.static, Rand: n.env.random("controller"), Elapsed: n.clock.Elapsed, Log: n.env.Log,
		FirstUsers: n.firstUsers, KRaftVersion: func() int16 { return int16(n.kraftVersion.Load()) }, Ended: n.transport.Ended, Refuses: n.refuses,
		Voters: n.voterIDs, Demotes: n.demotes, Resign: n.handOverQuorum, NarrowACLs: mirror.NarrowACLs,
		RaiseKRaftVersion: func(ctx context.Context) error { return n.quorum.RaiseKRaftVersion(ctx) },
	})
	n.initControllerHandler()
	return nil
}

func (n *Node) openQuorum(context.Context) error {
	n.controller.Identify(n.clusterID, n.bootstrapRecords)
	dir, err := n.metadataDir()
	if err != nil {
		return err
	}
	m := n.static.Metadata
	// An election begins after 10 to 20 ticks. A node without a way to others needs none.
	send, tick := n.transport.Send, max(m.ElectionTimeout/20, time.Millisecond)
	if len(n.static.ControllerListenerNames) == 0 {
		send, tick = nil, 0
	}
	n.quorum, err = raft.Open(raft.Options{
		FS: n.storage.FS(), Dir: dir.Path, NodeID: n.static.NodeID, DirectoryID: dir.ID, Endpoints: n.voterEndpoints(),
		InitialVoters: n.bootstrapped.Voters, Seed: n.bootstrapped.Seed, Observe: !n.static.Standalone(), Send: send, Tick: tick,
		Static: n.formattedStatic(), Now: n.env.Now, Elapsed: n.env.Elapsed, Log: n.env.Log, Codecs: n.codecs,
		SegmentBytes: m.SegmentBytes, SegmentAge: m.SegmentAge,
		SnapshotSource: n.controller.Records, SnapshotBytes: m.SnapshotBytes, SnapshotInterval: m.SnapshotInterval,
		RetentionBytes: m.RetentionBytes, RetentionAge: m.Retention, ScrubInterval: n.static.Ottla.ScrubInterval,
		LeaderChanged: n.leaderChanged, BrokerOnly: !n.static.ControllerRole, YieldsWhenSlow: n.demotes, Repaired: n.repairs.Note,
	})
	if err != nil {
		return err
	}
	n.controller.Attach(n.quorum)
	if n.env.Applied != nil {
		n.controller.Subscribe(n.env.Applied)
	}
	n.controller.Subscribe(n.publisher.add)
	n.directoryID = dir.ID
	n.kraftVersion.Store(int32(n.quorum.KRaftVersion()))
	return n.joined()
}

// formattedStatic tells whether Kafka formatted this controller and left its voters to the
// configuration (kraft.version 0).
func (n *Node) formattedStatic() bool {
	alone := n.static.Standalone() && n.static.BrokerRole
	return len(n.bootstrapRecords) > 0 && n.static.ControllerRole && (alone || len(n.static.Voters) > 0)
}

// leaderChanged runs in the quorum's goroutine.
func (n *Node) leaderChanged(leader, epoch int32) {
	n.controller.LeaderChanged(leader, epoch)
	n.link.follow(leader)
	xsync.Signal(n.beatSoon)
	if leader >= 0 && !n.static.Standalone() {
		n.env.Log.Info("the quorum has a leader", "leader", leader, "epoch", epoch)
	}
}

// startQuorum joins the quorum. From now on the services get metadata.
func (n *Node) startQuorum(context.Context) error {
	n.initBrokerHandler()
	n.publishing.Go(func() { n.publisher.run(n.expelled, n.publish) })
	if err := n.quorum.Start(n.apply); err != nil {
		return err
	}
	n.transport.Start(n.quorum, n.clusterID)
	close(n.handlerReady)
	if len(n.controllerListeners) > 0 {
		n.server.Serve(n.static.ControllerListenerNames...)
	}
	if !n.static.Standalone() {
		n.publishing.Go(n.verify)
	}
	return nil
}

// verifyFirst asks the controllers before this node may vote. It waits only briefly for
// them, unless the node could serve clients as a cluster of its own.
func (n *Node) verifyFirst(ctx context.Context) error {
	if n.static.Standalone() || !n.static.ControllerRole && !n.votes() {
		return nil
	}
	if n.quorum.NumVoters() > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, n.static.Metadata.ElectionTimeout/2)
		defer cancel()
	}
	_, err := n.transport.Verify(ctx, n.quorum, n.clusterID)
	return err
}

// verify ends the node if most of the configured controllers belong to another cluster.
func (n *Node) verify() {
	for range (xsync.Backoff{First: retries.Max, Max: time.Minute}).Attempts(n.expelled) {
		accepted, err := n.transport.Verify(n.expelled, n.quorum, n.clusterID)
		if accepted {
			return
		}
		if err != nil {
			n.expel(err)
		}
	}
}

// apply takes a committed batch in the quorum's goroutine.
func (n *Node) apply(b raft.Committed) error {
	if err := n.controller.Apply(b); err != nil {
		return err
	}
	n.kraftVersion.Store(int32(n.quorum.KRaftVersion())) // a broker of Kafka learns it from the log
	n.publisher.advance(n.controller.Image().Offset)
	return nil
}

// closePublisher returns when no service gets metadata any more.
func (n *Node) closePublisher() {
	n.expel(nil)
	n.publishing.Wait()
}

// resign hands the quorum to another voter, so that it needs no election timeout.
func (n *Node) resign() {
	if epoch, active := n.controller.Active(); active && n.quorum.NumVoters() > 1 {
		ctx, cancel := context.WithTimeout(context.Background(), n.static.Metadata.ElectionTimeout)
		defer cancel()
		n.controller.LeaderChanged(-1, epoch)
		n.quorum.Resign(ctx)
	}
}

// handOverQuorum is resign for a node that goes on, and stays the controller if no voter takes over.
func (n *Node) handOverQuorum(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.ElectionTimeout)
	defer cancel()
	n.quorum.Resign(ctx)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		n.quorum.StepDown()
	}
}

func (n *Node) demotes() bool { return n.config.Load().Ottla.Demotion }

func (n *Node) closeQuorum() (err error) {
	if n.controller == nil {
		return nil
	}
	n.link.close()
	n.transport.Close()
	if n.quorum != nil {
		err = n.quorum.Close()
	}
	n.controller.Close()
	if n.dirLock != nil {
		err = errors.Join(err, n.dirLock.Close())
	}
	return err
}

// probeDelay is the time for a process that ends to close its listeners, and for one
// that only lost a connection to send its next heartbeat.
const probeDelay = 100 * time.Millisecond

// refuses tells whether no process listens at a broker's address for other brokers. Its other
// addresses may be those of a load balancer, which accepts connections for a dead broker too.
// A controller that was not told the name of that listener asks all of them.
func (n *Node) refuses(b *metadata.Broker) bool {
	ctx, cancel := context.WithTimeout(n.expelled, n.static.Metadata.BrokerSessionTimeout)
	defer cancel()
	if !xsync.Sleep(ctx, probeDelay) {
		return false
	}
	named, _, _ := n.static.Value("inter.broker.listener.name")
	listeners := b.Listeners
	if l, ok := b.Listener(cmp.Or(n.static.InterBrokerListener, strings.ToUpper(strings.TrimSpace(named)))); ok {
		listeners = []metadata.BrokerEndpoint{l}
	}
	for _, l := range listeners {
		conn, err := n.env.Dial(ctx, "tcp", net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
		if err == nil {
			_ = conn.Close() // nothing was sent
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return false
		}
	}
	return true
}
