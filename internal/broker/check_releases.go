package broker

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"

	"ottla/internal/controller"
	"ottla/internal/datadir"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/release"
)

// refuseOldPeers ends a start that has changed nothing yet, if another node runs a release before release.Previous.
// A node that does not answer in time is left to the checks of the voters' handshake and of the registration.
func (n *Node) refuseOldPeers(ctx context.Context) error {
	if n.static.ControllerRole && !n.static.Standalone() { // nodes that start together would wait for each other
		n.server.Serve(n.static.ControllerListenerNames...)
	}
	img := metadata.Empty()
	if n.static.BrokerRole && n.hasPeers() {
		img = datadir.StoredImage(n.env.FS, n.codecs, n.static)
	}
	return n.checkReleases(ctx, img)
}

// checkReleases asks the configured controllers, and the brokers that an old release has registered in img.
func (n *Node) checkReleases(ctx context.Context, img *metadata.Image) error {
	ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.ElectionTimeout)
	defer cancel()
	if !n.static.Standalone() {
		if err := n.transport.CheckReleases(ctx); err != nil {
			return err
		}
	}
	suspects := controller.TooOldBrokers(img, n.static.NodeID)
	errs := make([]error, len(suspects))
	var asking sync.WaitGroup
	for i, b := range suspects {
		asking.Go(func() { errs[i] = n.checkReleaseOf(ctx, b) })
	}
	asking.Wait()
	return errors.Join(errs...)
}

func (n *Node) checkReleaseOf(ctx context.Context, b *metadata.Broker) error {
	listener, known := b.Listener(n.static.InterBrokerListener)
	if !known || !n.static.BrokerRole { // a dedicated controller has no login for that listener
		return nil
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return n.security.Dial(ctx, listener.Name, addr)
	}
	conn, err := interbroker.Open(ctx, dial, net.JoinHostPort(listener.Host, strconv.Itoa(int(listener.Port))), "ottla")
	if err != nil {
		return nil // it may be stopped, as in an upgrade of all nodes at once
	}
	defer conn.Close()
	return release.CheckBroker(ctx, conn, b.ID)
}
