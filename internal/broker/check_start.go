package broker

import (
	"context"
	"errors"

	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/metadata"
)

// errChecked ends the node of CheckStart like a start that has failed, which tells no other node.
var errChecked = errors.New("the node was only checked")

// CheckStart runs the steps of Start that change nothing, while Kafka or Ottla may still serve the
// node. It returns all that would prevent the start, or keep the node from its peers. What a start
// would ignore goes to env.Log.
func CheckStart(ctx context.Context, cfg *config.Broker, env Env) error {
	env.Listen = trialListen(env)
	n := newNode(cfg, env)
	defer func() {
		n.shutdown(errChecked)
		<-n.ended
	}()
	unusable := n.checkConfig(ctx)
	data, err := datadir.CheckStart(ctx, env.FS, n.codecs, cfg, datadir.MayRun)
	errs := []error{unusable, err, n.checkAccess()}
	if data != nil {
		errs = append(errs, n.loadExpiry(ctx))
		n.warnOfNewDirs(data.Dirs)
		if data.Damage != nil {
			n.env.Log.Warn("the metadata is damaged, so a start would fetch it again from the other voters", "damage", data.Damage)
		}
	}
	img := metadata.Empty()
	if data != nil && data.Metadata != nil {
		img = data.Metadata.Image
		n.warnOfIgnored(img)
	}
	if unusable == nil && data != nil {
		stored := datadir.StoredImage(env.FS, n.codecs, cfg)
		errs = append(errs, n.checkControllers(ctx, data.MetadataDir.Meta), n.checkAltered(img), n.checkBrokers(ctx, img), n.checkReleases(ctx, stored))
		if !n.static.BrokerRole { // it cannot ask the brokers, but its running process keeps the metadata current
			errs = append(errs, activeOldBrokers(stored, n.static.NodeID))
		}
	}
	return errors.Join(errs...)
}

func (n *Node) checkConfig(ctx context.Context) error {
	if err := errors.Join(n.openSecurity(ctx), n.openBucket(ctx)); err != nil {
		return err
	}
	if err := errors.Join(n.listen(ctx), n.openMonitoring(ctx)); err != nil {
		return err
	}
	refused, unchecked := n.checkKeytabs(ctx)
	for _, err := range unchecked {
		n.env.Log.Warn(err.Error())
	}
	n.controllerListeners = nil // so it asks the controllers as a broker does, which Kafka answers too
	return errors.Join(append(refused, n.openController(ctx))...)
}

// warnOfNewDirs names the log dirs that a start would begin empty.
func (n *Node) warnOfNewDirs(dirs []datadir.Dir) {
	for _, d := range dirs {
		switch {
		case d.Err != nil:
			n.env.Log.Warn("the log dir "+d.Path+" cannot be used, so a start would take it offline", "error", d.Err)
		case d.Meta == nil:
			n.env.Log.Warn("the log dir " + d.Path + " holds no data of a node, so it would start empty. Check the path, and that its disk is mounted")
		}
	}
}

// checkAltered puts the dynamic configs in force as far as a node that does not run can.
func (n *Node) checkAltered(img *metadata.Image) error {
	next, _ := n.static.With(n.alteredForNode(img), img.Configs(metadata.ResourceBroker, ""))
	n.config.Store(next)
	n.reportConfigs(n.server.Reconfigure(next))
	n.reloadSecurity(img)
	return n.requireSecrets(img)
}
