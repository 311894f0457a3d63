// Package broker assembles the components of a node and manages its lifecycle.
//
// It does not interpret requests. Start opens the components in order and connects
// them. Close stops them in reverse order. Env holds all external dependencies of a
// node.
//
// Start reading at Start (start.go), then quorum.go (the metadata log), link.go (the
// connection to the active controller), lifecycle.go (registration, fencing,
// heartbeats), publish.go (delivery of metadata changes), services.go and env.go.
package broker

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/activity"
	"ottla/internal/api"
	"ottla/internal/backup"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/delay"
	"ottla/internal/dial"
	"ottla/internal/group"
	"ottla/internal/httpserver"
	"ottla/internal/interbroker"
	"ottla/internal/logging"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/mirror"
	"ottla/internal/monitoring"
	"ottla/internal/objstore"
	"ottla/internal/overdue"
	"ottla/internal/quota"
	"ottla/internal/record"
	"ottla/internal/repairs"
	"ottla/internal/replica"
	"ottla/internal/replication"
	"ottla/internal/rewind"
	"ottla/internal/server"
	"ottla/internal/service"
	"ottla/internal/share"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier"
	"ottla/internal/txn"
	"ottla/internal/wallclock"
)

// Node is a running node: a broker, a controller, or both.
type Node struct {
	member

	env         Env
	logs        *logging.Handler              // the handler of env.Log
	static      *config.Broker                // startup configuration
	config      atomic.Pointer[config.Broker] // includes dynamic changes
	clusterID   string
	clock       *clock
	wall        *wallclock.Clock
	savedExpiry expiryState
	// formerDirs are the ids that log dirs had before they got new ones.
	formerDirs []metadata.UUID
	// inventoryMark is what the metadata folder had at the start.
	inventoryMark logfile.InventoryMark
	// setBack is the result of compareLastRun.
	setBack atomic.Bool
	// advertised holds the listeners advertised to clients.
	advertised []config.Listener

	// bootstrapRecords holds the cluster's first records if Kafka formatted the directory.
	bootstrapRecords []metadata.Message
	codecs           *record.Codecs
	storage          *storage.Manager
	bucket           *objstore.Bucket // nil without ottla.bucket.url
	replicas         *replica.Manager
	server           *server.Server
	quotas           *quota.Manager
	producerIDs      *producerIDs
	guard
	peers   dial.Peers  // the failures of dialPeer
	handler api.Handler // filled by handler.go
	schemas schemas
	metrics metrics.Metrics
	// monitoring is nil without an HTTP listener. monitored is its data source, once
	// available. retiring is set when the node shuts down.
	monitoring *httpserver.Server
	lentFiles  atomic.Int64 // descriptors of segments that HTTP connections use
	monitored  atomic.Pointer[monitoring.Node]
	lags       monitoring.LagHistories
	troubles   monitoring.Troubles
	retiring   atomic.Bool
	stopChecks stopChecks
	reported   reported
	repairs    *repairs.Log
	overdue    overdue.Monitor
	budgets    *budgets.Monitor
	activity   *activity.Store
	wasFull    sync.Map // of dirs; see staysFull
	// sessionEnd is the Env.Elapsed before which the controller keeps the session of this broker.
	// controllerOffset is the controller's metadata offset at the last heartbeat.
	sessionEnd, controllerOffset atomic.Int64
	standing                     standing
	probe                        probe
	slowDisk                     storage.SlowDisk
	// full tells heartbeats, which touch no disk, whether a disk is full.
	full atomic.Bool

	router   *service.Router
	host     service.Host
	services []service.Service
	// These are the services that handlers or monitoring call. tier and backup are nil without a bucket.
	groups       *group.Coordinator
	transactions *txn.Coordinator
	shares       *share.Manager
	tier         *tier.Service
	delays       *delay.Service
	mirrors      *mirror.Service
	rewinds      *rewind.Service
	backup       *backup.Service

	// brokers is the pool for short requests. Markers and packs have their own, so that none waits for another.
	brokers, markers, backupPeers, servicePeers *interbroker.Pool

	// incarnation identifies this run of the process. previousEpoch is the broker epoch of
	// the preceding clean shutdown, or -1.
	incarnation   metadata.UUID
	previousEpoch int64
	epoch         int64 // the broker epoch, once registered
	caughtUp      bool  // owned by publish
	monitoredFrom int64 // the offset of the metadata when monitored was set

	stop       context.CancelFunc // stops the background goroutines
	background sync.WaitGroup
	// stopHeartbeats is separate, because those goroutines may take longer than a session to end.
	stopHeartbeats func()
	// failures buffers one failure per log dir, because a dir may fail before the node can
	// handle it. beatSoon holds one token, which requests an early heartbeat.
	failures chan storage.DirFailure
	beatSoon chan struct{}

	changes     partitionChanges
	assign      assignments
	replication *replication.Service
	balancing   balancing

	mu      sync.Mutex
	offline []metadata.UUID // log dirs that failed

	aborted atomic.Bool
	closing sync.Once
	ended   chan struct{} // closed when the node is down
	err     error         // why it ended; read after ended
}

// Addr is the host:port of the first advertised listener.
func (n *Node) Addr() string {
	l := n.advertised[0]
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
}

// ClusterID returns the cluster id in Kafka's text format.
func (n *Node) ClusterID() string { return n.clusterID }

// Config returns the current configuration.
func (n *Node) Config() *config.Broker { return n.config.Load() }

// Wait blocks until the node is down. It returns nil after Close, otherwise the error
// that stopped the node.
func (n *Node) Wait() error {
	<-n.ended
	return n.err
}

// Close shuts the node down gracefully and waits until it has fully stopped. It is
// safe to call twice.
func (n *Node) Close() error {
	n.shutdown(nil)
	<-n.ended
	return n.err
}

// Abort is Close without handing partitions and quorum to other nodes.
func (n *Node) Abort() error {
	n.aborted.Store(true)
	return n.Close()
}

// watch shuts the node down when its quorum stops or an essential log dir fails.
func (n *Node) watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.quorum.Done():
			if err := n.quorum.Err(); err != nil {
				n.shutdown(n.repairStale(err))
			}
			return
		case <-n.expelled.Done():
			n.shutdown(n.repairStale(context.Cause(n.expelled)))
			return
		case f := <-n.failures:
			if err := n.dirFailure(f); err != nil {
				n.shutdown(err)
				return
			}
		}
	}
}

// shutdown closes the node in the background. Only the first call has an effect.
//
//  1. The followers get the last acknowledged records. Heartbeats stop, because one would
//     unfence the broker again. Then the controller approves the shutdown, so clients move
//     to other brokers. An active controller hands over.
//  2. The server sends pending responses and closes the connections.
//  3. The services stop. Then the replicas fail their remaining waiters.
//  4. The quorum stops, then the controller.
//  5. The logs are flushed and marked as cleanly closed.
//  6. The HTTP listener, which has been reporting the shutdown, closes. The clock
//     stops.
func (n *Node) shutdown(cause error) {
	n.closing.Do(func() {
		go func() {
			n.err = errors.Join(cause, n.close(cause == nil && !n.aborted.Load()))
			close(n.ended)
		}()
	})
}

// answerTimeout limits the time to send pending responses at shutdown.
const answerTimeout = 5 * time.Second

func (n *Node) close(orderly bool) error {
	n.retiring.Store(true)
	if n.server != nil && n.replicas != nil && orderly {
		n.yield()
	}
	n.unmount()
	n.schemas.close()
	n.stop()
	n.background.Wait()
	n.stopHeartbeats()
	if n.server != nil && orderly {
		n.retire(context.Background())
		n.resign()
	}
	var errs []error
	if n.server != nil {
		ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
		errs = append(errs, n.server.Shutdown(ctx))
		cancel()
	}
	n.closePublisher()
	n.closeServices()
	if n.replicas != nil {
		n.replication.Close()
		n.replicas.Close()
	}
	if n.bucket != nil {
		n.bucket.Close()
	}
	errs = append(errs, n.closeQuorum())
	if n.storage != nil {
		errs = append(errs, n.storage.Close(max(n.epoch, n.previousEpoch)))
	}
	errs = append(errs, n.closeMonitoring())
	n.changes.report(n.env.Log, n.env.Elapsed()+changesPause)
	n.logs.Report(context.Background(), n.env.Now())
	n.clock.stop()
	return errors.Join(errs...)
}
