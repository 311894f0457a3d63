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
// A node that does not answer in time is left to confirmReleases.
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
	if err := n.checkControllerReleases(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.ElectionTimeout)
	defer cancel()
	suspects := controller.TooOldBrokers(img, n.static.NodeID)
	errs := make([]error, len(suspects))
	var asking sync.WaitGroup
	for i, b := range suspects {
		asking.Go(func() { errs[i] = n.checkReleaseOf(ctx, b) })
	}
	asking.Wait()
	return errors.Join(errs...)
}

func (n *Node) checkControllerReleases(ctx context.Context) error {
	if n.static.Standalone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.static.Metadata.ElectionTimeout)
	defer cancel()
	return n.transport.CheckReleases(ctx)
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

// confirmReleases ends a start that has caught up, but serves no client yet, for the old nodes that refuseOldPeers could
// not ask. An old broker that was killed is still active in the metadata, so only one that outlasts its session counts.
func (n *Node) confirmReleases(ctx context.Context) error {
	if err := n.checkControllerReleases(ctx); err != nil {
		return err
	}
	session := n.static.Metadata.BrokerSessionTimeout
	if n.transport.KafkaLeads() {
		session = max(session, kafkaSession)
	}
	outlasted := n.clock.Elapsed() + 2*session
	return n.repeat(ctx, "join the other nodes", func() (bool, error) {
		err := activeOldBrokers(n.controller.Image(), n.static.NodeID)
		if err != nil && n.clock.Elapsed() < outlasted {
			return false, nil
		}
		return true, err
	})
}

// activeOldBrokers returns a *release.TooOldError for each of them.
func activeOldBrokers(img *metadata.Image, self int32) (all error) {
	for _, b := range controller.TooOldBrokers(img, self) {
		if !b.Fenced {
			all = errors.Join(all, &release.TooOldError{Node: b.ID})
		}
	}
	return all
}
