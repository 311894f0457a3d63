package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/api"
	"ottla/internal/backup"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/iosched"
	"ottla/internal/logging"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/repairs"
	"ottla/internal/server"
	"ottla/internal/storage"
	"ottla/internal/wallclock"
)

// Start starts a node and returns when clients can use it. ctx applies only to
// startup. A cluster node waits for a majority of the voters. A dedicated controller
// skips steps 4 and 5.
//
//  1. The listeners are bound, so a port conflict is detected before any write. The
//     HTTP listener starts serving. The log dirs are checked (package datadir), and so are the
//     releases of the other nodes.
//  2. A new cluster node contacts the controllers (bootstrap.go), and so does a controller
//     that replaces one of Kafka, and a node whose metadata is damaged (damaged_metadata.go).
//     The log dirs are locked, opened and recovered from any crash.
//  3. The quorum replays the metadata. A single voter elects itself.
//  4. The broker registers. Once the registration is committed and applied, it knows
//     all topics and opens their partitions.
//  5. A heartbeat unfences the broker. It leads its partitions in leader epochs
//     granted to this incarnation.
//  6. Connections are accepted.
//
// If the controllers show that the metadata folder is stale, the start begins again
// after its repair (stale.go).
func Start(ctx context.Context, cfg *config.Broker, env Env) (*Node, error) {
	env.repairs = repairs.New(env.Log, env.Now)
	n, err := start(ctx, cfg, env)
	if errors.Is(err, errStartAgain) {
		env.Seed = env.random("second start").Uint64()
		return start(ctx, cfg, env)
	}
	return n, err
}

// newNode returns a node that has opened nothing. Its clock runs until shutdown.
func newNode(cfg *config.Broker, env Env) *Node {
	bounded := logging.New(env.Log.Handler(), env.Elapsed)
	env.Log = slog.New(bounded)
	n := &Node{
		env: env, logs: bounded, static: cfg, codecs: record.NewCodecs(), epoch: -1, previousEpoch: -1,
		incarnation: datadir.NewUUID(env.random("incarnation")),
		failures:    make(chan storage.DirFailure, len(cfg.LogDirs)), beatSoon: make(chan struct{}, 1),
		assign: assignments{pending: map[placed]metadata.UUID{}, changed: make(chan struct{}, 1)},
		ended:  make(chan struct{}),
	}
	if n.env.LogLevel == nil {
		n.env.LogLevel = new(slog.LevelVar)
	}
	n.repairs = cmp.Or(env.repairs, repairs.New(env.Log, env.Now))
	n.config.Store(cfg)
	n.member.init()
	n.standing.unheard, n.probe.wanted = make(chan struct{}, 1), make(chan struct{}, 1)
	n.stopChecks.turn = make(chan struct{}, 1)
	n.brokers, n.markers = n.newBrokerPool(cfg.Network.RequestTimeout), n.newBrokerPool(cfg.Network.RequestTimeout)
	n.backupPeers, n.servicePeers = n.newBrokerPool(backup.PackTimeout), n.newBrokerPool(cfg.Network.RequestTimeout)
	n.clock = newClock(env.Elapsed, env.Log)
	n.clock.start()
	n.peers.Elapsed, n.peers.Log = env.Elapsed, env.Log
	n.wall = wallclock.New(wallclock.Options{Now: env.Now, Elapsed: env.Elapsed, Suspended: env.Suspended, MaxSkew: cfg.Ottla.ClockSkewMax})
	n.stop, n.stopHeartbeats = func() {}, func() {}
	n.budgets = budgets.NewMonitor(cfg.NodeID, cfg.Ottla.MemoryMax, env.Elapsed)
	n.activity = activity.New(config.MemoryActivity.Of(cfg.Ottla.MemoryMax), env.Now, env.Log)
	n.warnOfUnused()
	return n
}

func start(ctx context.Context, cfg *config.Broker, env Env) (*Node, error) {
	n := newNode(cfg, env)
	running, stop := context.WithCancel(context.Background())
	n.stop = stop
	watchFiles := func(context.Context) error { // before any wait for peers, which a renewed certificate may end
		n.background.Go(func() { n.security.Run(running) })
		return nil
	}
	secure := func(context.Context) error {
		if err := n.enforceSecurity(running); err != nil {
			return err
		}
		n.createBucket(running)
		close(n.current)
		n.startClockComparison(running)
		n.background.Go(func() { n.assignDirs(running) })
		return nil
	}
	for _, step := range []func(context.Context) error{
		n.openSecurity, n.openBucket, n.listen, n.openMonitoring, n.openController, watchFiles, n.checkData, n.refuseOldPeers,
		n.readInventoryMark, n.replaceDamagedMetadata, n.adopt, n.moveBootstrap, n.bootstrap, n.renewMeta,
		n.openStorage, n.loadExpiry, n.openQuorum, n.markMetadata, n.verifyFirst, n.openServices, n.openBalancer, n.startQuorum,
		n.register, n.lossReported, n.registerController, n.catchUp, n.confirmReleases, n.planJoin, secure, n.reportLost, n.unfence,
	} {
		if err := step(ctx); err != nil {
			err = n.explainFullDisk(n.repairStale(err))
			n.shutdown(err)
			<-n.ended
			return nil, err
		}
	}
	n.startHeartbeats()
	n.exposeMetrics()
	n.server.Serve()
	n.background.Go(func() { n.live(running) })
	n.background.Go(func() { n.watch(running) })
	n.background.Go(func() { n.transactions.WatchHanging(running) })
	n.background.Go(func() { n.controller.RunElections(running) })
	n.background.Go(func() { n.controller.RunGrowth(running) })
	n.background.Go(func() { n.controller.RunDemotions(running) })
	n.background.Go(func() { n.askPeers(running) })
	n.background.Go(func() { n.runProbes(running) })
	n.background.Go(func() { n.watchKeytabs(running) })
	n.background.Go(func() { n.checkNamespace(running) })
	n.background.Go(func() { n.sampleLags(running) })
	n.storage.NotifyRetention(n.recordRetention)
	n.startBalancing(running)
	n.background.Go(func() { n.replication.SettleOldCopies(running, n.replicas) })
	n.background.Go(func() { n.reconcileVoter(running) })
	n.background.Go(func() { n.stayRegistered(running) })
	n.background.Go(func() { n.settleRetention(running) })
	n.background.Go(func() { n.reportPauses(running) })
	n.background.Go(func() { n.retryInternalTopics(running) })
	n.background.Go(func() { n.watchUpkeep(running) })
	n.background.Go(func() { n.keepMajorityFile(running) })
	return n, nil
}

// listen binds the listeners. The handlers get what they need before Serve.
func (n *Node) listen(context.Context) (err error) {
	n.quotas = quota.New(n.config.Load, n.env.Elapsed)
	table := api.Observed(api.WithUnstable(api.Throttled(api.Served(n.handlerReady, n.current)), n.static.UnstableAPIs))
	n.server, err = server.New(server.Options{
		Config: n.static, Handler: &n.handler, Security: n.security, Table: table, Quotas: n.quotas,
		Listen: n.env.Listen, Resolve: n.env.Resolve, Now: n.env.Now, Log: n.env.Log, Metrics: &n.metrics,
	})
	if err != nil {
		return err
	}
	if err := n.server.Listen(); err != nil {
		return err
	}
	if err := errors.Join(n.advertise(), n.advertiseControllers()); err != nil {
		return err
	}
	if n.static.MayExpectPeers() && len(n.controllerListeners) == 0 {
		n.env.Log.Info("no other node can join this one", "remedy", raft.ListenerHint)
	}
	return nil
}

// readImage reads the node's own copy of the metadata, and fails if it is damaged. The logs open before the quorum starts.
func (n *Node) readImage() (*metadata.Image, error) {
	return datadir.ReadImage(n.static, datadir.Env{FS: n.env.FS, Now: n.env.Now})
}

// untiered is storage.Options.Untiered. In doubt a topic counts as tiered, which keeps its objects.
func (n *Node) untiered(topic string) bool {
	img, err := n.readImage()
	if err != nil || img.TopicByName(topic) == nil {
		return false
	}
	c, err := n.static.Topic(img.Configs(metadata.ResourceTopic, topic))
	return err == nil && !c.Remote.Enable
}

// maxRefusal is how long a broker refuses clients while it recovers from a crash. By then they know
// the new leaders. A longer time would fail three checks of the port, after which Kubernetes kills a pod.
const maxRefusal = 15 * time.Second

func (n *Node) openStorage(ctx context.Context) (err error) {
	dirs := datadir.Survey(n.env.FS, datadir.Paths(n.static))
	crashed := slices.ContainsFunc(dirs, func(d datadir.Dir) bool { return len(d.Partitions) > 0 && !d.Clean() })
	if crashed && !n.static.Standalone() {
		resume := n.server.RefuseClients(maxRefusal)
		defer func() { err = cmp.Or(err, resume()) }()
	}
	if n.clusterID, err = datadir.ClusterID(n.static, dirs); err != nil {
		return err
	}
	n.clusterID, n.formerDirs = cmp.Or(n.clusterID, newClusterID(n.env)), formerDirs(dirs)
	if n.bootstrapRecords, err = n.readBootstrap(); err != nil {
		return err
	}
	defaults, err := n.static.Topic(nil)
	if err != nil {
		return err
	}
	defaults.Delete = false // a log has no retention until the metadata gives it its topic's
	openFiles, openFilesLimit := openFiles(int(n.static.Ottla.OpenFilesMax))
	n.storage, err = storage.OpenManager(ctx, storage.Options{
		FS: n.env.FS, DiskWork: n.env.DiskWork, Polls: n.env.Polls, Dirs: n.static.LogDirs, Now: n.wall.Now, Expiry: n.expiry,
		Log: n.env.Log, Codecs: n.codecs, Seed: n.env.random("storage").Uint64(),
		NodeID: n.static.NodeID, ClusterID: n.clusterID, MetadataDir: n.static.MetadataLogDir,
		Durability: n.static.Ottla.Durability, FlushMethod: n.static.Ottla.FlushMethod, JournalBytes: int64(n.static.Ottla.JournalBytes),
		JournalMaxBytes: n.static.Ottla.JournalMaxBytes(len(n.static.LogDirs)), BufferBytes: n.static.Ottla.WriteBufferBytes(),
		OpenFilesMax: openFiles, OpenFilesLimit: openFilesLimit, LentFiles: &n.lentFiles,
		SegmentsMax: config.MemorySegments.Of(n.static.Ottla.MemoryMax) / storage.SegmentMemory, QuotaDelay: n.quotaDelay,
		Copiers:      n.static.Machine().Parallel(),
		DiskLimits:   iosched.Limits{Operations: float64(n.static.Ottla.DiskOperations), Bytes: float64(n.static.Ottla.DiskBytes)},
		ReserveBytes: n.static.Ottla.DiskReserve, ScrubInterval: n.static.Ottla.ScrubInterval,
		Default: defaults, Logs: n.static.Logs, HighWatermarkInterval: n.static.Replication.CheckpointInterval,
		Producers: n.static.Producers, OnDirFailure: func(f storage.DirFailure) { n.failures <- f }, Metrics: &n.metrics,
		InventoryMark: n.inventoryMark, OnRepair: n.repairs.Note, Replicated: n.replicated, Untiered: n.untiered,
	})
	if err != nil {
		return err
	}
	if epoch, clean := n.storage.CleanStop(); clean {
		n.previousEpoch = epoch
	}
	if n.storage.RecordsLost() {
		n.previousEpoch = epochAfterLoss
	}
	if n.bucket == nil {
		return datadir.CheckNoneEvicted(n.storage)
	}
	return nil
}

// openFiles returns how many segment files stay open, out of a limit of most. The
// remaining slots are for additional files that are being read or are not yet flushed.
func openFiles(most int) (stay, limit int) {
	if most == 0 {
		return 0, 0
	}
	stay = max(1, most*3/4)
	return stay, max(most, stay+1)
}

// advertise completes the advertised listeners. It replaces an empty host with the
// machine's name, and port 0 with the bound port.
func (n *Node) advertise() error {
	n.advertised = slices.Clone(n.static.Advertised)
	for i := range n.advertised {
		l := &n.advertised[i]
		if l.Port == 0 {
			l.Port = n.boundPort(l.Name)
		}
		if l.Host == "" {
			host, err := n.env.Hostname()
			if err != nil {
				return fmt.Errorf("the host of advertised listener %s: %w", l.Name, err)
			}
			l.Host = host
		}
	}
	return nil
}

// boundPort returns the port that a listener is bound to, or 0.
func (n *Node) boundPort(listener string) int32 {
	if addr, ok := n.server.Addr(listener).(*net.TCPAddr); ok {
		return int32(addr.Port)
	}
	return 0
}

// allocateProducerIDs asks the controller for a block of producer ids.
func (n *Node) allocateProducerIDs(ctx context.Context) (first int64, count int32, err error) {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = n.static.NodeID, n.epoch
	resp := askController(ctx, n, req, n.controller.AllocateProducerIDs)
	if code := protocol.Code(resp.ErrorCode); code != protocol.None {
		return 0, 0, code
	}
	if resp.ProducerIDLen <= 0 {
		return 0, 0, errors.New("the controller gave an empty block of producer ids")
	}
	return resp.ProducerIDStart, resp.ProducerIDLen, nil
}
