package broker

import (
	"context"

	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/metadata"
)

// checkData is the last step of a start before it writes.
func (n *Node) checkData(ctx context.Context) error {
	c, err := datadir.CheckStart(ctx, n.env.FS, n.codecs, n.static, datadir.Stopped)
	if err != nil {
		return err
	}
	if c.Takeover {
		if err := n.checkAccess(); err != nil {
			return err
		}
	}
	n.adopts = c.Adopts
	n.metadataDamage.Store(c.Damage)
	if c.Takeover && !n.static.ControllerRole {
		return n.transport.CheckControllers(ctx, c.MetadataDir.Meta.ClusterID)
	}
	return nil
}

func (n *Node) checkKafkaFeatures() error {
	if kafka := n.transport.KafkaVersions(); kafka != nil {
		return datadir.CheckKafkaFeatures(kafka.Features)
	}
	return nil
}

// Recover is datadir.Recover in the Env of a node.
func Recover(ctx context.Context, cfg *config.Broker, env Env, execute bool) (*datadir.Recovery, error) {
	return datadir.Recover(ctx, cfg, datadir.Env{FS: env.FS, Now: env.Now, Dial: env.Dial, Random: env.random("stray metadata")}, execute)
}

func newClusterID(env Env) string {
	return metadata.FormatUUID(datadir.NewUUID(env.random("cluster id")))
}
