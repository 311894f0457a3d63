package broker

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/replication"
	"ottla/internal/storage"
)

// openReplicas makes the replicas and connects them with the other nodes.
func (n *Node) openReplicas() {
	n.replication = replication.New(replication.Options{
		NodeID: n.static.NodeID, BrokerEpoch: n.registeredEpoch, Config: n.config.Load, Connect: n.connectReplica,
		AlterPartition: func(ctx context.Context, req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
			return askController(ctx, n, req, n.controller.AlterPartition)
		},
		KafkaLeads: n.transport.KafkaLeads,
		AssignDir:  n.assignDir, Storage: n.storage, Elapsed: n.clock.Elapsed, Metrics: &n.metrics.Replication, Log: n.env.Log,
		Repaired: n.repairs.Note, Polls: n.env.Polls,
	})
	n.replicas = replica.NewManager(replica.Options{
		NodeID: n.static.NodeID, Storage: n.storage, Durability: n.static.Ottla.Durability, TopicConfig: n.topicConfig, Pause: n.pauseDisputed,
		Log: n.env.Log, Metrics: &n.metrics, Replicator: n.replication, FormerDirs: n.formerDirs, ChooseDir: n.dirOfMove, SetBack: n.setBack.Load,
		Repairs: n.repairs, ComparesLogs: n.comparesLogs, CommitsByMajority: n.commitsByMajority, Truncated: n.recordTruncation,
		DefaultMinISR: n.defaultMinISR, NoController: n.noController, MayBeReplaced: n.mayBeReplaced,
		StoppedCleanly: func() bool { return n.previousEpoch > epochAfterLoss && !n.setBack.Load() },
	})
	n.replicas.Hold(n.static.HeldTopics)
	n.controller.Subscribe(n.replicas.Replayed)
	n.controller.Subscribe(n.compareLastRun)
	n.replication.Start(n.replicas)
}

func (n *Node) defaultMinISR(topic string) bool { return n.controller.Image().HasDefaultMinISR(topic) }

func (n *Node) noController() bool {
	return int64(n.env.Elapsed()) >= n.sessionEnd.Load() || n.transport.MajorityEnded()
}

// mayBeReplaced tells whether this process has been paused, and has not heard from the controller since. It says
// so for only ten seconds. Otherwise a cluster that has lost its controllers would never answer acks=1 at once again.
func (n *Node) mayBeReplaced() bool { return n.clock.pausedWithin(10*time.Second) && n.outdated() }

// comparesLogs is replica.Options.ComparesLogs.
func (n *Node) comparesLogs(img *metadata.Image, p *metadata.Partition, uncleanElections bool) bool {
	return !n.transport.KafkaLeads() && controller.ComparesLogs(img, p.Replicas) &&
		(p.Incomplete() && !uncleanElections || controller.AlwaysCompare(img, n.voterIDs()))
}

// registeredEpoch is the broker epoch of this process in the metadata, -1 for none.
func (n *Node) registeredEpoch() int64 {
	if b := n.controller.Image().Broker(n.static.NodeID); b != nil && b.IncarnationID == n.incarnation {
		return b.Epoch
	}
	return -1
}

func (n *Node) connectReplica(ctx context.Context, broker int32) (*interbroker.Conn, error) {
	addr, ok := n.brokerAddr(broker)
	if !ok {
		return nil, fmt.Errorf("broker %d has not registered a listener %s", broker, n.static.InterBrokerListener)
	}
	return interbroker.Open(ctx, n.dialBroker, addr, "broker-"+strconv.Itoa(int(n.static.NodeID))+"-fetcher")
}

// assignDir tells the controller the log dir of one replica, and waits for the answer.
func (n *Node) assignDir(ctx context.Context, tp storage.TopicPartition, dir [16]byte) error {
	if n.controller.Image().MetadataVersion() < metadata.DirectoriesLevel {
		return nil
	}
	req := n.assignmentRequest([]assignment{{dir, placed{tp.TopicID, tp.Partition}}})
	if code := protocol.Code(askController(ctx, n, req, n.controller.AssignReplicasToDirs).ErrorCode); code != protocol.None {
		return code
	}
	return nil
}

// movesTo tells whether a replica is on its way to a log dir.
func (n *Node) movesTo(topic string, partition int32, dir metadata.UUID) bool {
	p, err := n.replicas.Partition(topic, partition)
	if err != nil {
		return false
	}
	move := p.Move()
	return move != nil && move.To == dir
}
