package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
)

// errChecked ends the node of CheckStart like a start that has failed, which tells no other node.
var errChecked = errors.New("the node was only checked")

// CheckStart runs the steps of Start that change nothing, while Kafka or Ottla may still serve the
// node. It returns all that would prevent the start, or keep the node from its peers. What a start
// would ignore goes to env.Log.
func CheckStart(ctx context.Context, cfg *config.Broker, env Env) error {
	env.Listen = trialListen(env, cfg.Ottla.HTTPListener)
	n := newNode(cfg, env)
	defer func() {
		n.shutdown(errChecked)
		<-n.ended
	}()
	unusable := n.checkConfig(ctx)
	data, err := datadir.CheckStart(ctx, env.FS, n.codecs, cfg, datadir.MayRun)
	errs := []error{unusable, err, n.checkWritable()}
	img := metadata.Empty()
	if data != nil && data.Metadata != nil {
		img = data.Metadata.Image
		n.warnOfIgnored(img)
	}
	if unusable == nil && data != nil {
		errs = append(errs, n.checkControllers(ctx, data.MetadataDir.Meta), n.checkAltered(img), n.checkBrokers(ctx, img))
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
	n.controllerListeners = nil // so it asks the controllers as a broker does, which Kafka answers too
	return n.openController(ctx)
}

// checkWritable finds log dirs of another user.
func (n *Node) checkWritable() error {
	var errs []error
	for _, dir := range datadir.Paths(n.static) {
		switch f, err := n.env.FS.OpenFile(filepath.Join(dir, logfile.MetaPropertiesFile), os.O_WRONLY, 0); {
		case err == nil:
			errs = append(errs, f.Close())
		case errors.Is(err, os.ErrNotExist):
			n.env.Log.Warn("the log dir " + dir + " has nothing of a node, and would be a new one; check the path, and that its disk is mounted")
		default:
			errs = append(errs, fmt.Errorf("log dir %s cannot be written: %w: run as the user that owns it", dir, err))
		}
	}
	return errors.Join(errs...)
}

// checkAltered puts the dynamic configs in force as far as a node that does not run can.
func (n *Node) checkAltered(img *metadata.Image) error {
	next, _ := n.static.With(n.alteredForNode(img), img.Configs(metadata.ResourceBroker, ""))
	n.config.Store(next)
	n.reportConfigs(n.server.Reconfigure(next))
	n.reloadSecurity(img)
	return n.requireSecrets(img)
}
