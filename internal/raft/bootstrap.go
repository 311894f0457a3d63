package raft

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// BootstrapResult is how a node gets its first metadata log. Either Voters or Seed is set,
// unless a broker begins with an empty log under Kafka's controllers.
type BootstrapResult struct {
	// ClusterID is empty if this node founds the cluster and no voter has an id.
	ClusterID string
	// Voters are the Options.InitialVoters of the founder.
	Voters []metadata.Voter
	// Seed is the Options.Seed of any other node.
	Seed *Seed
}

// Seed is the file of a snapshot of another node.
type Seed struct {
	ID      SnapshotID
	Content []byte
}

// Formatted tells whether a log dir has a metadata log, or a part of one.
func Formatted(fsys vfs.FS, dir string) (bool, error) {
	entries, err := fsys.ReadDir(filepath.Join(dir, TopicPartition))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), partialSuffix) {
			return true, nil
		}
	}
	return false, err
}

// bootstrapReport is the number of rounds between two log lines of a waiting node.
const bootstrapReport = 20

// Bootstrap finds or founds the cluster of a node that is not Formatted. dir is its
// directory id, which must be durable and must never have voted. clusterID may be
// empty. The node contacts all configured controllers until one of these holds:
//
//  1. One has a log. The node copies its newest snapshot. It is a voter only if
//     the log names its directory id, so a node that lost its disk observes.
//  2. All answer, all are empty, and this node has the lowest id among them. It
//     founds the cluster with all of them as voters. The others continue with 1.
//
// A node that has partitions is not empty: a new cluster would not know their topics.
//
// Rejected: founding with a majority. Two voters that lost their disks would
// found a second cluster while the third is down.
func (t *Transport) Bootstrap(ctx context.Context, clusterID string, dir metadata.UUID, empty bool) (BootstrapResult, error) {
	t.identify(clusterID, dir, empty)
	founding := empty
	defer t.reportFounding(false)
	for round, backoff := 1, t.o.RetryBackoff; ; round, backoff = round+1, t.longer(backoff*3/4, maxBackoff) {
		answers, missing := t.handshakeAll(ctx)
		if errors.Is(missing, errOldKafka) {
			return BootstrapResult{}, missing
		}
		if err := t.checkCluster(answers); err != nil {
			return BootstrapResult{}, err
		}
		founding = founding && !slices.ContainsFunc(answers, func(w handshakeResponse) bool { return w.Snapshot != nil })
		t.reportFounding(founding)
		for i, w := range answers {
			if w.kafka {
				return BootstrapResult{ClusterID: w.ClusterID}, nil
			}
			if w.Snapshot == nil {
				continue
			}
			content, err := t.download(ctx, t.o.Bootstrap[i], w.ClusterID, *w.Snapshot, noEpoch)
			if err == nil { // a damaged file of that controller must not end this node
				_, _, err = parseSnapshot(*w.Snapshot, content, record.NewCodecs())
			}
			if err == nil {
				t.identify(w.ClusterID, dir, false)
				return BootstrapResult{ClusterID: w.ClusterID, Seed: &Seed{*w.Snapshot, content}}, nil
			}
			missing = errors.Join(missing, err)
		}
		if missing == nil && t.isFounder(answers) {
			return t.found(answers)
		}
		if round%bootstrapReport == bootstrapReport/2 {
			t.logWaiting(empty, missing)
		}
		if !xsync.Sleep(ctx, backoff) {
			return BootstrapResult{}, fmt.Errorf("waiting for the controllers: %w", errors.Join(context.Cause(ctx), missing))
		}
	}
}

func (t *Transport) reportFounding(founding bool) {
	if t.o.Founding != nil {
		t.o.Founding(founding)
	}
}

// ListenerHint is the remedy for a lone voter that others cannot reach, for messages.
const ListenerHint = "a single node opens no controller port by default. To let others join, " +
	"restart it with --set listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093 instead of --listen"

// NetworkHint is the remedy for nodes that do not answer, for messages.
const NetworkHint = "start the other nodes, and check their names and the network to them"

func (t *Transport) logWaiting(empty bool, missing error) {
	if errors.Is(missing, errNoClusterID) { // no reason to give up: a Kafka that is starting says the same
		t.o.Log.Warn("this broker cannot join yet", "reason", errNoClusterID)
		return
	}
	if isDenied(missing) {
		t.o.Log.Warn("the controllers refuse this node", "error", missing, "remedy", loginRemedy)
		return
	}
	if empty {
		attrs := []any{"missing", missing}
		if len(t.o.Bootstrap) == 1 {
			attrs = append(attrs, "remedy", "start the controller; "+ListenerHint)
		}
		t.o.Log.Info("waiting for the controllers: the first start of a cluster needs all of them", attrs...)
		return
	}
	remedy := "if only a broker still has it, run 'ottla quorum recover' there"
	if missing != nil { // a controller that has not answered may have the log
		remedy = NetworkHint
	}
	t.o.Log.Warn("this node has partitions but no metadata log, and waits for a controller that has one", "missing", missing, "remedy", remedy)
}

// Listed tells whether the configured controllers include this node. For
// controller.quorum.bootstrap.servers that is known after Verify.
func (t *Transport) Listed() bool {
	return t.listed.Load() || slices.ContainsFunc(t.o.Voters, func(v config.Voter) bool { return v.ID == t.o.NodeID })
}

// Answers tells whether a voter answers at its address.
func (t *Transport) Answers(ctx context.Context, voter *metadata.Voter) bool {
	addr, _ := t.Addr(voter.VoterID)
	w, _ := t.handshakeOnce(ctx, addr) // a refusal names its sender, too
	return w.Key == keyOf(voter)
}

// handshakeAll contacts the configured controllers. One that does not answer has the
// zero handshakeResponse.
func (t *Transport) handshakeAll(ctx context.Context) ([]handshakeResponse, error) {
	answers, errs := make([]handshakeResponse, len(t.o.Bootstrap)), make([]error, len(t.o.Bootstrap))
	var all sync.WaitGroup
	for i, addr := range t.o.Bootstrap {
		all.Go(func() { answers[i], errs[i] = t.handshakeOnce(ctx, addr) })
	}
	all.Wait()
	if slices.ContainsFunc(answers, func(w handshakeResponse) bool { return w.Incarnation == t.o.Incarnation }) {
		t.listed.Store(true)
	}
	return answers, errors.Join(errs...)
}

func (t *Transport) handshakeOnce(ctx context.Context, addr string) (handshakeResponse, error) {
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return handshakeResponse{}, err
	}
	defer conn.Close()
	if len(t.o.Endpoints) == 0 {
		w, err := t.inquire(ctx, conn)
		return w, t.explain(ctx, addr, err)
	}
	return t.handshake(ctx, conn, handshakeRequest{})
}

// inquire is the handshake of a broker, which sends only Kafka's requests.
// DescribeCluster gives the cluster id, unless the broker has one. A probe gives the rest.
func (t *Transport) inquire(ctx context.Context, conn *interbroker.Conn) (w handshakeResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.RequestTimeout)
	defer cancel()
	if w.ClusterID = t.self.Load().ClusterID; w.ClusterID == "" {
		const controllers = 2 // KIP-919
		resp, err := (&kmsg.DescribeClusterRequest{Version: 1, EndpointType: controllers}).RequestWith(ctx, conn)
		if err != nil {
			return w, err
		}
		if protocol.Code(resp.ErrorCode) == protocol.UnsupportedVersion {
			return w, errNoClusterID
		}
		if resp.ErrorCode != 0 {
			return w, fmt.Errorf("DescribeCluster: %w", protocol.Code(resp.ErrorCode))
		}
		w.ClusterID = resp.ClusterID
	}
	switch p, kafka, err := t.probe(ctx, conn, w.ClusterID); {
	case errors.Is(err, protocol.InconsistentClusterID):
		w.Refusal = fmt.Sprintf("node %d belongs to cluster %s, they to another one", t.o.NodeID, w.ClusterID)
		return w, err
	case err != nil:
		return w, err
	case kafka != nil:
		t.kafka.Store(kafka)
		w.kafka = true
		return w, nil
	default:
		w.Snapshot = &SnapshotID{p.SnapshotID.EndOffset, p.SnapshotID.Epoch}
		w.Generation = generationOf(w.Snapshot.EndOffset)
		return w, nil
	}
}

// isFounder tells whether all are empty and this node has the lowest id.
func (t *Transport) isFounder(answers []handshakeResponse) bool {
	return t.listed.Load() && !slices.ContainsFunc(answers, func(w handshakeResponse) bool { return !w.Empty || w.Key.NodeID < t.o.NodeID })
}

func (t *Transport) found(answers []handshakeResponse) (m BootstrapResult, err error) {
	for i, w := range answers {
		switch {
		case len(t.o.Voters) > 0 && t.o.Voters[i].ID != w.Key.NodeID:
			return m, fmt.Errorf("controller.quorum.voters has node %d at %s, but node %d answers there", t.o.Voters[i].ID, t.o.Bootstrap[i], w.Key.NodeID)
		case m.ClusterID == "":
			m.ClusterID = w.ClusterID
		case w.ClusterID != "" && w.ClusterID != m.ClusterID:
			return m, fmt.Errorf("the controllers are configured for different clusters: %s and %s", m.ClusterID, w.ClusterID)
		}
		m.Voters = append(m.Voters, newVoter(w.Key, w.Endpoints))
	}
	return m, checkVoters(&metadata.VotersRecord{Voters: m.Voters})
}

// checkCluster returns an error if most controllers belong to another cluster.
func (t *Transport) checkCluster(answers []handshakeResponse) error {
	refusals := 0
	for _, w := range answers {
		if w.Refusal == "" {
			continue
		}
		refusals++
		if refusals > len(answers)/2 {
			return fmt.Errorf("the controllers at %s refuse this node: %s; check their addresses, or use an empty data folder; %s", strings.Join(t.o.Bootstrap, ","), w.Refusal, RecoveryHint)
		}
	}
	return nil
}

// Verify contacts the configured controllers once. accepted is true if at least half of
// them are in this node's cluster. It is an error if most are in another one, and
// if any shows that n must not run: ErrOutdated or ErrSuperseded. n need not have started.
func (t *Transport) Verify(ctx context.Context, n *Node, clusterID string) (accepted bool, err error) {
	t.identify(clusterID, n.directory, false)
	answers, missing := t.handshakeAll(ctx) // a controller that is down counts for neither
	if errors.Is(missing, errOldKafka) {
		return false, missing
	}
	for i := range answers {
		if err := n.checkAnswer(&answers[i]); err != nil {
			return false, err
		}
	}
	err = t.checkCluster(answers)
	accepting := slices.DeleteFunc(answers, func(w handshakeResponse) bool { return w.Snapshot == nil && !w.kafka })
	return 2*len(accepting) >= len(t.o.Bootstrap), err
}
