package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"ottla/internal/dial"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
)

// checkControllers tells whether the controllers would accept this node. meta is nil for an empty folder.
func (n *Node) checkControllers(ctx context.Context, meta *logfile.MetaProperties) error {
	if n.static.Standalone() {
		return nil
	}
	if err := n.greetAll(ctx, n.static.Security.Controller.Name, n.static.Controllers); err != nil {
		return err
	}
	clusterID := n.static.ClusterID
	if meta != nil {
		clusterID = meta.ClusterID
	}
	if err := n.transport.CheckControllers(ctx, clusterID); err != nil {
		return err
	}
	return n.checkKafkaFeatures()
}

// checkBrokers tells whether this broker could reach the running ones. Its own old process is among
// them, and shows the certificate that the others will get.
func (n *Node) checkBrokers(ctx context.Context, img *metadata.Image) error {
	var addrs []string
	for b := range img.Brokers() {
		if l, ok := b.Listener(n.static.InterBrokerListener); ok && !b.Fenced {
			addrs = append(addrs, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
		}
	}
	if !n.static.BrokerRole || n.static.Standalone() && len(addrs) <= 1 {
		return nil
	}
	return n.greetAll(ctx, n.static.InterBrokerListener, addrs)
}

// greetAll logs in at a listener of other nodes, and returns their refusals.
func (n *Node) greetAll(ctx context.Context, listener string, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, n.static.Network.RequestTimeout)
	defer cancel()
	errs, reached := make([]error, len(addrs)), make([]bool, len(addrs))
	var logins sync.WaitGroup
	for i, addr := range addrs {
		logins.Go(func() { reached[i], errs[i] = n.greet(ctx, listener, addr) })
	}
	logins.Wait()
	for i, addr := range addrs {
		if !reached[i] { // a start would wait for it
			n.env.Log.Warn("the node at "+addr+" was not checked, because it cannot be reached", "error", errs[i])
			errs[i] = nil
		}
	}
	return errors.Join(errs...)
}

func (n *Node) greet(ctx context.Context, listener, addr string) (reached bool, err error) {
	socket, err := n.security.Dial(ctx, listener, addr)
	if err != nil {
		return dial.StepOf(err) == dial.TLS || dial.StepOf(err) == dial.Login, err
	}
	conn := interbroker.New(socket, "ottla")
	defer conn.Close()
	// With TLS 1.3 only a response shows that the peer has accepted the certificate.
	if _, err := conn.Negotiate(ctx); err != nil {
		return true, fmt.Errorf("the node at %s does not answer: %w: check the protocol and certificates of the listener %s", addr, err, listener)
	}
	return true, nil
}
