package raft

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// KafkaLeads tells whether the last leader that this node has known runs Apache Kafka.
func (t *Transport) KafkaLeads() bool { return t.KafkaVersions() != nil }

// KafkaVersions returns what that leader serves, nil if it runs Ottla.
func (t *Transport) KafkaVersions() *interbroker.Versions { return t.kafka.Load() }

// probe sends a Fetch without epochs. Ottla answers with its newest
// snapshot. Kafka refuses the request, logs nothing, and names its leader; then the
// connection's versions are negotiated and returned.
func (t *Transport) probe(ctx context.Context, conn *interbroker.Conn, clusterID string) (p *kmsg.FetchResponseTopicPartition, kafka *interbroker.Versions, err error) {
	if p, err = t.fetch(ctx, conn, t.fetchRequest(clusterID, noEpoch, anchor{term: noEpoch})); err != nil {
		return nil, nil, err
	}
	switch code := protocol.Code(p.ErrorCode); code {
	case protocol.None:
		return p, nil, nil
	case protocol.InvalidRequest:
		kafka, err = conn.Negotiate(ctx)
		return p, kafka, err
	default:
		return nil, nil, code
	}
}

// HighWatermark asks the leader for the offset after its last committed record. Unlike
// Ottla's, the answers of Kafka's controller do not tell on which metadata they rest.
// It may be called after Start.
func (t *Transport) HighWatermark(ctx context.Context, leader kmsg.Requestor) (int64, error) {
	v := t.node.Load().view.Load()
	req := t.fetchRequest(t.self.Load().ClusterID, v.epoch, v.applied)
	req.ReplicaState.ID, req.MaxBytes = -1, 1 // the leader records no position
	switch p, err := t.fetch(ctx, leader, req); {
	case err != nil:
		return 0, err
	case p.ErrorCode != 0:
		return 0, protocol.Code(p.ErrorCode)
	case p.HighWatermark < 0: // the leader is new
		return 0, protocol.OffsetNotAvailable
	default:
		return p.HighWatermark, nil
	}
}

// CheckControllers tells a broker whether it could follow the controllers, before it takes
// over a folder. Those that do not answer are no obstacle.
func (t *Transport) CheckControllers(ctx context.Context, clusterID string) error {
	t.identify(clusterID, metadata.UUID{}, false)
	answers, missing := t.handshakeAll(ctx)
	accepted := slices.ContainsFunc(answers, func(w handshakeResponse) bool { return w.kafka || w.Snapshot != nil })
	switch {
	case errors.Is(missing, errOldKafka), errors.Is(missing, errNoClusterID):
		return missing
	case !accepted && isUntrusted(missing):
		return missing
	case !accepted && isDenied(missing):
		return fmt.Errorf("%w: %s", missing, loginRemedy)
	}
	return t.checkCluster(answers)
}

const loginRemedy = "check this node's login for the controller listener, and that it is in super.users"

func isDenied(err error) bool {
	return errors.Is(err, protocol.SaslAuthenticationFailed) || errors.Is(err, protocol.ClusterAuthorizationFailed)
}

func isUntrusted(err error) bool {
	_, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok
}

var (
	errOldKafka    = errors.New("it runs a Kafka before 3.9: upgrade the controllers first")
	errNoClusterID = errors.New("below metadata.version 3.7 the controllers do not tell the id of their cluster: " +
		"set ottla.cluster.id to the cluster.id in meta.properties of another node")
)

// explain returns errOldKafka if that is why a controller has closed the connection of a
// probe, and cause otherwise.
func (t *Transport) explain(ctx context.Context, addr string, cause error) error {
	if !errors.Is(cause, io.EOF) {
		return cause
	}
	ctx, cancel := context.WithTimeout(ctx, t.o.RequestTimeout)
	defer cancel()
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return cause
	}
	defer conn.Close()
	if versions, err := conn.Negotiate(ctx); err == nil && versions.APIs[kmsg.Fetch.Int16()].MaxVersion < fetchVersion {
		return fmt.Errorf("the controller at %s: %w", addr, errOldKafka)
	}
	return cause
}
