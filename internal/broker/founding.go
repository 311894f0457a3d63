package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/health"
	"ottla/internal/raft"
	"ottla/internal/xsync"
)

const (
	// foundingPause lies between two rounds of questions, foundingReport between two lines of the log.
	foundingPause  = 500 * time.Millisecond
	foundingReport = 10 * time.Second
	// foundingTimeout leaves a broker the time to look for its quorum before it answers.
	foundingTimeout = 5 * time.Second

	foundingRemedy = "if this voter has lost its disk, put the disk back. If you cannot, stop all nodes and run 'ottla quorum recover' on a broker, " +
		"which has a copy of the metadata. To create a new cluster, start all brokers on empty disks"
)

// firstStart is what an empty node that has found no cluster answers at /readyz?safe.
func (n *Node) firstStart() health.Finding {
	id := n.static.NodeID
	return health.Finding{Code: health.FirstStart, Node: &id, Message: fmt.Sprintf("node %d is empty and waits for the first start of the cluster", id)}
}

// awaitEmptyPeers keeps a lone voter that has lost its disk from founding a second cluster. As
// among several voters, all must say that they are empty: a silent peer may have data.
//
// It asks over HTTP, because a broker that waits for its controller serves no other listener.
func (n *Node) awaitEmptyPeers(ctx context.Context) error {
	peers := n.static.BootstrapPeers()
	if len(peers) == 0 {
		return nil
	}
	if formatted, err := raft.Formatted(n.env.FS, n.static.MetadataLogDir); formatted || err != nil {
		return err
	}
	n.stopChecks.founding.Store(true)
	defer n.stopChecks.founding.Store(false)
	for reported := n.env.Elapsed(); ; {
		err := n.checkEmpty(ctx, peers)
		if err == nil {
			return nil
		}
		if now := n.env.Elapsed(); now-reported >= foundingReport {
			reported = now
			remedy := foundingRemedy
			if dial.Blocked(err) {
				remedy = raft.NetworkHint
			}
			n.env.Log.Warn("the only voter has no metadata, and creates a new cluster only when all nodes in "+config.BootstrapPeers+" are empty", "reason", err, "remedy", remedy)
		}
		if !xsync.Sleep(ctx, foundingPause) {
			return fmt.Errorf("waiting for %s: %w", config.BootstrapPeers, errors.Join(context.Cause(ctx), err))
		}
	}
}

// checkEmpty asks each address of the peers. One must be another node's, because DNS may not have the others yet.
func (n *Node) checkEmpty(ctx context.Context, peers []string) error {
	alone := true
	for _, peer := range peers {
		host, port, err := net.SplitHostPort(peer)
		if err != nil {
			return err
		}
		ips, err := n.env.Resolve(host)
		if err != nil {
			return err
		}
		for _, ip := range ips {
			addr := net.JoinHostPort(ip.Unmap().String(), port)
			answer, err := n.askMayStop(ctx, addr)
			if err != nil {
				return fmt.Errorf("no HTTP listener answers at %s: %w", addr, err)
			}
			if !strings.Contains(answer, "["+health.FirstStart.String()+"]") {
				return fmt.Errorf("the node at %s does not say that it is empty, so it may belong to a cluster: %.100q", addr, answer)
			}
			alone = alone && strings.Contains(answer, n.firstStart().String())
		}
	}
	if alone {
		return errors.New("no other node has an address yet")
	}
	return nil
}

// askMayStop returns the beginning of another node's /readyz?safe.
func (n *Node) askMayStop(ctx context.Context, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, foundingTimeout)
	defer cancel()
	scheme, transport := "http", &http.Transport{DialContext: n.env.Dial, DisableKeepAlives: true, TLSHandshakeTimeout: foundingTimeout}
	defer transport.CloseIdleConnections() // also ends a dial
	if n.static.Security.HTTPS {
		// A certificate rarely has the peer's address. No secret is sent, and a forged answer only undoes this check.
		scheme, transport.TLSClientConfig = "https", &tls.Config{InsecureSkipVerify: true}
		if own, _ := n.security.HTTPS().GetConfigForClient(nil); own.ClientAuth == tls.RequireAndVerifyClientCert {
			transport.TLSClientConfig.Certificates = own.Certificates
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+addr+"/readyz?safe", nil)
	if err != nil {
		return "", err
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
	return strings.TrimSpace(string(text)), errors.Join(err, resp.Body.Close())
}
