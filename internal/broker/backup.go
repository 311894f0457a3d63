package broker

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup"
	"ottla/internal/config"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// openBackup makes the service that the tier service runs.
func (n *Node) openBackup() *backup.Service {
	n.backupPeers = interbroker.NewPool(interbroker.PoolOptions{
		Dial: n.dialBroker, Addr: n.brokerAddr, Timeout: backup.PackTimeout, ClientID: "broker-" + strconv.Itoa(int(n.static.NodeID)),
	})
	n.backup = backup.New(backup.Options{
		Config: n.static, Image: n.controller.Image, NewestImage: n.newestImage, ReportRestore: n.reportRestore,
		Hold: func(ctx context.Context) { n.transactions.Hold(ctx) },
		Send: func(ctx context.Context, broker int32, body []byte) ([]byte, error) {
			return n.backupPeers.Private(ctx, broker, protocol.BackupRequest, body)
		},
		Now: n.wall.Now, Expiry: n.backupExpiry, Elapsed: n.env.Elapsed, Random: n.env.random("backup"), Codecs: n.codecs, Log: n.env.Log,
	})
	n.handler.Backup, n.handler.BucketCommand = n.backup.Serve, n.backup.Do
	return n.backup
}

func (n *Node) backupExpiry() int64 {
	if cfg := n.config.Load(); cfg.Paused(config.BackupRetention) || cfg.Paused(config.BackupEnable) {
		return 0
	}
	return n.wall.Expiry()
}

func (n *Node) closeBackup() {
	n.backupPeers.Close()
	n.backup.Close()
}

func (n *Node) newestImage(ctx context.Context) (*metadata.Image, error) {
	answer, err := n.askControllerForBackup(ctx, nil)
	if err != nil {
		return nil, err
	}
	r := kbin.Reader{Src: answer}
	offset := r.Int64()
	n.publisher.await(ctx, offset)
	if img := n.controller.Image(); r.Ok() && img.Offset >= offset {
		return img, nil
	}
	return nil, protocol.RequestTimedOut
}

func (n *Node) reportRestore(ctx context.Context, topic metadata.UUID, done bool, problem string) error {
	_, err := n.askControllerForBackup(ctx, kbin.AppendString(kbin.AppendBool(topic[:], done), problem))
	return err
}

func (n *Node) askControllerForBackup(ctx context.Context, body []byte) ([]byte, error) {
	switch leader := n.link.current.Load().leader; {
	case leader < 0 || leader == n.static.NodeID:
		return n.serveBackupAsController(ctx, body)
	case n.transport.KafkaLeads():
		return nil, protocol.Errorf(protocol.UnsupportedVersion, "a backup needs controllers that run Ottla")
	default:
		return n.link.own.Private(ctx, leader, protocol.BackupRequest, body)
	}
}

// serveBackupAsController answers newestImage, whose request is empty, and reportRestore.
func (n *Node) serveBackupAsController(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) == 0 {
		offset, err := n.controller.Confirm(ctx)
		return kbin.AppendInt64(nil, offset), err
	}
	r := kbin.Reader{Src: body}
	topic, done, problem := r.Uuid(), r.Bool(), r.String()
	if err := r.Complete(); err != nil {
		return nil, err
	}
	return nil, n.controller.ReportRestore(ctx, topic, done, problem)
}
