package broker

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// repeat calls try until it is done or fails, ctx is done, or the node cannot go on.
// It tries again when metadata is published, or after a pause.
func (n *Node) repeat(ctx context.Context, what string, try func() (done bool, err error)) error {
	report := time.NewTicker(waitingReport)
	defer report.Stop()
	for pause := retries.First; ; pause = retries.After(pause) {
		_, published := n.publisher.published()
		if done, err := try(); err != nil {
			return fmt.Errorf("node %d cannot %s: %w", n.static.NodeID, what, err)
		} else if done {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("node %d waits to %s: %w", n.static.NodeID, what, context.Cause(ctx))
		case <-n.quorum.Done():
			return n.quorum.Err()
		case <-n.expelled.Done():
			return context.Cause(n.expelled)
		case <-report.C:
			n.reportWaiting(what)
		case <-published:
		case <-time.After(pause):
		}
	}
}

func (n *Node) reportWaiting(what string) {
	leader, _ := n.quorum.Leader()
	switch full := n.fullDirs(); {
	case len(full) > 0:
		n.env.Log.Warn("waiting to "+what+", and a disk is full", "dirs", full, "controller", leader, "remedy", n.fullRemedy(full))
	case leader < 0:
		n.env.Log.Warn("waiting for an active controller: a majority of the voters must run", "voters", n.voterIDs(), "controllers", n.static.Controllers, "remedy", n.unlessBlocked(raft.RecoveryHint))
	default:
		n.env.Log.Info("waiting to "+what, "controller", leader)
	}
}

func (n *Node) voterIDs() (ids []int32) {
	for _, v := range n.quorum.Status().Voters {
		ids = append(ids, v.NodeID)
	}
	return ids
}

// waitingReport is the interval of log lines while a start waits for the quorum.
const waitingReport = 10 * time.Second

// lasting returns a controller's error unless a repeated request may succeed.
func lasting(code protocol.Code) error {
	if code == protocol.None || code == protocol.NotController || code == protocol.RequestTimedOut {
		return nil
	}
	return code
}

// conflicts are the refusals of a registration that end with another broker's session.
var conflicts = map[protocol.Code]string{
	protocol.DuplicateBrokerRegistration: "another process runs with this node.id, or the session of a killed one has not ended",
	protocol.InvalidRegistration:         "another broker has a different ottla.durability, or a copy of a log dir of this one",
}

// register tells the controller of this incarnation. The broker is fenced until it
// heartbeats. It waits for a controller without a limit, and for the end of a conflict
// for initial.broker.registration.timeout.ms.
func (n *Node) register(ctx context.Context) error {
	if !n.static.BrokerRole {
		return nil
	}
	req := n.registration()
	if n.previousEpoch < 0 && n.hasMajorityFile() {
		req.PreviousBrokerEpoch = controller.EpochAfterCrash
	}
	var giveUp time.Duration
	return n.repeat(ctx, "register as a broker", func() (bool, error) {
		if n.epoch = n.registeredEpoch(); n.epoch >= 0 { // the commit took longer than the request
			return true, nil
		}
		if n.transport.KafkaLeads() && n.storage.InDoubt() { // its controller leaves a lost replica in the ELR
			req.PreviousBrokerEpoch = epochAfterLoss
		}
		resp := askController(ctx, n, req, n.controller.RegisterBroker)
		code := protocol.Code(resp.ErrorCode)
		switch conflict := conflicts[code]; {
		case code == protocol.None:
			n.epoch = resp.BrokerEpoch
			return true, nil
		case conflict == "":
			return false, lasting(code)
		case giveUp == 0:
			giveUp = n.clock.Elapsed() + n.static.Metadata.BrokerRegistrationTimeout
			n.env.Log.Warn("the registration is refused and will be repeated", "reason", conflict)
		case n.clock.Elapsed() > giveUp:
			return false, fmt.Errorf("%s: %w", conflict, code)
		}
		return false, nil
	})
}

func (n *Node) registration() *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version = 4
	req.BrokerID, req.ClusterID, req.IncarnationID = n.static.NodeID, n.clusterID, n.incarnation
	req.Rack = n.static.Rack
	req.PreviousBrokerEpoch = n.previousEpoch
	for _, l := range n.advertised {
		listener := kmsg.NewBrokerRegistrationRequestListener()
		listener.Name, listener.Host, listener.Port, listener.SecurityProtocol = l.Name, l.Host, uint16(l.Port), securityProtocol(l)
		req.Listeners = append(req.Listeners, listener)
	}
	for _, f := range metadata.SupportedFeatures() {
		feature := kmsg.NewBrokerRegistrationRequestFeature()
		feature.Name, feature.MinSupportedVersion, feature.MaxSupportedVersion = f.Name, f.Min, f.Max
		req.Features = append(req.Features, feature)
	}
	if n.hasPeers() {
		mode := kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureDurability}
		if n.static.Ottla.Durability == config.Fsync {
			mode.MaxSupportedVersion = 1
		}
		req.Features = append(req.Features, mode, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureLogEnds, MaxSupportedVersion: controller.LogEndsVersion})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureTopicDurability})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureStatus})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureNotice})
		req.Features = append(req.Features, controller.MemoryFeature(n.static.Ottla.MemoryMax)...)
		req.Features = append(req.Features, n.keepsFeatures()...)
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureBalance})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureDelay})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureShareOrder})
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeaturePolicies})
		req.Features = append(req.Features, controller.ACLsFeature(n.static.Security.GroupsClaim))
		req.Features = append(req.Features, controller.PeopleFeature(n.security.SSO.People())...)
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureMirror, MaxSupportedVersion: controller.MirrorVersionTruncation})
	}
	if n.bucket != nil {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureBucket, MaxSupportedVersion: 1})
		if n.static.Backup.Enable {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: controller.FeatureBackup, MaxSupportedVersion: 1})
		}
	}
	for _, dir := range n.storage.Dirs() {
		req.LogDirs = append(req.LogDirs, dir.ID)
	}
	return req
}

// hasPeers tells whether the cluster has other nodes, or whether others can join.
func (n *Node) hasPeers() bool { return !n.static.Standalone() || len(n.controllerListeners) > 0 }

// maxLogEnds keeps a heartbeat within the limit of its frame.
const maxLogEnds = 10_000

// heartbeat sends the controller one heartbeat, with the broker's metadata offset and
// whether it wants to shut down.
func (n *Node) heartbeat(ctx context.Context, wantShutdown bool) (*kmsg.BrokerHeartbeatResponse, protocol.Code) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version = 2
	req.BrokerID, req.BrokerEpoch = n.static.NodeID, n.epoch
	req.CurrentMetadataOffset, _ = n.publisher.published()
	req.WantShutdown = wantShutdown
	req.WantFence = n.replication.Stalled()
	req.OfflineLogDirs, req.CordonedLogDirs = n.offlineDirs(), n.cordonedDirs()
	if ends := n.replicas.LogEnds(maxLogEnds); len(ends) > 0 {
		req.UnknownTags.Set(protocol.LogEndsTag, protocol.AppendLogEnds(nil, ends))
		req.UnknownTags.Set(protocol.LogDoubtsTag, protocol.AppendLogDoubts(nil, ends))
	}
	if ahead := n.ahead(ctx, wantShutdown); ahead != nil { // after the offset, which lets other brokers stop
		req.UnknownTags.Set(protocol.AheadTag, protocol.AppendLogEnds(nil, ahead))
	}
	status := n.status()
	if n.hasPeers() {
		req.UnknownTags.Set(protocol.StatusTag, status.AppendTo(nil))
	}
	session := n.static.Metadata.BrokerSessionTimeout
	timeout := session / 2
	if n.transport.KafkaLeads() { // only the controller knows its session, so the broker relies on a short one
		timeout, session = max(session, kafkaSession)/2, max(session, 2*n.static.Metadata.BrokerHeartbeatInterval)
	}
	// The next heartbeat must leave in time, also if this one waits for a slow commit.
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	sent := n.env.Elapsed()
	resp := askController(ctx, n, req, n.controller.BrokerHeartbeat)
	if offset, known := n.heartbeatOffset(ctx, resp); known {
		n.controllerOffset.Store(offset)
		// After a pause the answer may come from a replaced controller in this process.
		// That one notices the loss of its quorum within two election timeouts.
		if !n.clock.pausedWithin(2 * n.static.Metadata.ElectionTimeout) {
			n.sessionEnd.Store(int64(sent + session))
		}
	}
	return resp, protocol.Code(resp.ErrorCode)
}

// ahead returns the value of protocol.AheadTag. A follower that stops gets half the time between two
// heartbeats to catch up.
func (n *Node) ahead(ctx context.Context, wantShutdown bool) []protocol.LogEnd {
	if wantShutdown {
		return n.replicas.Ahead(maxLogEnds)
	}
	var stopping []int32
	for b := range n.controller.Image().Brokers() {
		if b.InControlledShutdown && !b.Fenced {
			stopping = append(stopping, b.ID)
		}
	}
	if stopping == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.BrokerHeartbeatInterval/2)
	defer cancel()
	return n.replicas.AheadOfStopping(ctx, stopping, maxLogEnds)
}

// heartbeatOffset returns an offset of the metadata that has all that the controller had
// decided when it renewed the session.
func (n *Node) heartbeatOffset(ctx context.Context, resp *kmsg.BrokerHeartbeatResponse) (offset int64, known bool) {
	if tag, _ := protocol.Tag(&resp.UnknownTags, protocol.OffsetTag); len(tag) == 8 {
		return int64(binary.BigEndian.Uint64(tag)), true
	}
	if resp.ErrorCode != 0 || resp.IsFenced || !n.transport.KafkaLeads() {
		return 0, false
	}
	end, err := n.transport.HighWatermark(ctx, remote{n.link.current.Load(), n.link.kafka})
	return end - 1, err == nil
}

// outdated is api.Handler.Outdated. A pause of this process counts towards the end of its
// session, because it does for the controller. It reads the session before the offset,
// because heartbeat writes them in the other order.
func (n *Node) outdated() bool {
	published, _ := n.publisher.published()
	return !n.static.Standalone() && (int64(n.env.Elapsed()) >= n.sessionEnd.Load() || published < n.controllerOffset.Load())
}

// catchUp waits until the image has this incarnation's registration. It then has all
// that was committed before the node started.
func (n *Node) catchUp(ctx context.Context) error {
	return n.repeat(ctx, "catch up with the metadata", func() (bool, error) {
		img := n.controller.Image()
		if n.static.BrokerRole || img.MetadataVersion() < controllersLevel {
			return img.Offset >= n.epoch, nil
		}
		return n.controllerRegistered(), nil
	})
}

// securityProtocol returns the number by which registrations name a listener's protocol.
func securityProtocol(l config.Listener) int16 {
	return map[string]int16{"SSL": 1, "SASL_PLAINTEXT": 2, "SASL_SSL": 3}[l.Protocol]
}

// unfence heartbeats until clients see the broker and it leads its partitions.
func (n *Node) unfence(ctx context.Context) error {
	if !n.static.BrokerRole {
		return nil
	}
	unfenced := int64(-1) // an offset at which it is
	return n.repeat(ctx, "become an active broker", func() (bool, error) {
		if published, _ := n.publisher.published(); published >= n.epoch && !n.static.Standalone() {
			n.server.Serve() // other brokers may learn of the unfencing first
		}
		_, code := n.heartbeat(ctx, false)
		img := n.controller.Image()
		if b := img.Broker(n.static.NodeID); unfenced < 0 && code == protocol.None && b != nil && b.Epoch == n.epoch && !b.Fenced {
			unfenced = img.Offset
		}
		published, _ := n.publisher.published()
		return unfenced >= 0 && published >= unfenced, lasting(code)
	})
}

// live periodically retries work that failed for lack of resources, and reports
// changes of partitions and suppressed log lines. It runs until ctx is done.
func (n *Node) live(ctx context.Context) {
	ticker := time.NewTicker(n.static.Metadata.BrokerHeartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			tried, err := n.replicas.Retry()
			if err != nil {
				n.env.Log.Debug("some partitions still cannot be served", "error", err) // already logged as an error by publish
			}
			n.noteAssignments(n.controller.Image(), &metadata.Delta{Topics: tried})
			for _, s := range n.services {
				s.Retry()
			}
			n.full.Store(n.hasPeers() && len(n.fullDirs()) > 0)
			n.budgets.Read() // so that a refusal is noticed when it happens
			n.changes.report(n.env.Log, n.env.Elapsed())
			n.logs.Report(ctx, n.env.Now())
		}
	}
}

// startHeartbeats runs beat until stopHeartbeats is called.
func (n *Node) startHeartbeats() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.beat(ctx) })
	n.stopHeartbeats = func() {
		cancel()
		running.Wait()
	}
}

// beat sends heartbeats until ctx is done. It touches no disk, so a slow disk alone
// does not end the session. A failed heartbeat is repeated soon.
func (n *Node) beat(ctx context.Context) {
	interval := n.static.Metadata.BrokerHeartbeatInterval
	for pause := interval; n.static.BrokerRole; {
		select {
		case <-ctx.Done():
			return
		case <-n.beatSoon:
		case <-time.After(pause):
		}
		sent := n.env.Elapsed()
		resp, code := n.heartbeat(ctx, false)
		if n.hasPeers() {
			n.noteStanding(ctx, resp)
		}
		pause = interval - (n.env.Elapsed() - sent)
		if lasting(code) != nil {
			n.env.Log.Warn("heartbeat refused", "error", code)
		} else if code != protocol.None {
			pause = min(pause, probeDelay/2)
		}
	}
}

// yield waits until the followers have the records that this broker has acknowledged with acks=1.
func (n *Node) yield() {
	ctx, cancel := context.WithTimeout(context.Background(), retireTimeout)
	defer cancel()
	n.replicas.Yield(ctx)
}

// retire asks to go (controlled shutdown) and waits until the controller has moved
// what this broker led. It does not wait if most voters have ended.
func (n *Node) retire(ctx context.Context) {
	if !n.static.BrokerRole || !n.static.Metadata.ControlledShutdown {
		return
	}
	timeout := retireTimeout + time.Duration(min(n.controller.Image().NumPartitions()/retirePartitions, maxRetireExtra))*time.Second
	if n.transport.KafkaLeads() { // it waits for a heartbeat of every broker
		timeout = max(timeout, kafkaSession)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := n.repeat(ctx, "hand over its partitions", func() (bool, error) {
		if n.transport.MajorityEnded() {
			return true, nil
		}
		resp, code := n.heartbeat(ctx, true)
		b := n.controller.Image().Broker(n.static.NodeID)
		return resp.ShouldShutdown && (b == nil || b.Fenced), lasting(code)
	})
	if err != nil {
		n.env.Log.Warn("the broker stops without having handed its leaderships to other brokers", "error", err)
	}
	n.publisher.await(ctx, n.controller.Image().Offset)
	if ahead := n.replicas.Ahead(maxLogEnds); ahead != nil {
		n.env.Log.Warn("the broker stops with records of producers with acks=1 that its followers lack, and no controller knows",
			"partitions", len(ahead), "remedy", "start this broker before the others, or they may go on without those records")
	}
}

// retireTimeout limits the controlled shutdown. After it, the controller has to detect
// the shutdown itself.
const retireTimeout = 5 * time.Second

// A controlled shutdown gets another second for each retirePartitions, up to maxRetireExtra.
const retirePartitions, maxRetireExtra = 10_000, 20

// AwaitBrokers returns when the node knows at least count active brokers, or with an
// error when ctx is done.
func (n *Node) AwaitBrokers(ctx context.Context, count int) error {
	return n.repeat(ctx, "see the other brokers", func() (bool, error) {
		active := 0
		for b := range n.controller.Image().Brokers() {
			if b.Active() {
				active++
			}
		}
		return active >= count, nil
	})
}
