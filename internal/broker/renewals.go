package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/acl"
	"ottla/internal/health"
)

// renewalRetry is the time between two logins at peers that have refused one.
const renewalRetry = 5 * time.Second

// checkRenewals logs in at the other nodes after each change of the certificates, until all accept that.
// The open connections would hide a mismatch until some node restarts.
func (n *Node) checkRenewals(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.security.Renewed():
		case <-retry:
		}
		err := n.checkBrokers(ctx, n.controller.Image())
		if !n.static.Standalone() {
			err = errors.Join(err, n.greetAll(ctx, n.static.Security.Controller.Name, n.static.Controllers))
		}
		var findings []health.Finding
		if retry = nil; err != nil {
			retry, findings = time.After(renewalRetry), []health.Finding{{
				Code: health.CertificatesDiffer, Node: new(n.static.NodeID), Detail: fmt.Sprintf("%.300q", err),
				Message: fmt.Sprintf("with its new certificates node %d cannot open connections to other nodes", n.static.NodeID),
				Remedy:  "before any node stops, give all nodes the new authority, or put this node's old files back",
			}}
		}
		n.SetWarnings("renewal", findings)
	}
}

// checkOwnRights fails if this node would refuse a peer with its own certificate. It can still join,
// because the others accept it, but they can neither replicate from it nor lead it.
func (n *Node) checkOwnRights() error {
	principal, ok := n.security.OwnPrincipal()
	if !ok || n.security.Authorizer.Probe(acl.Caller{Principal: principal}, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		return nil
	}
	for range n.controller.Image().ACLsOf(principal) {
		return nil // its right may depend on the host
	}
	return errors.New("this node gives its own certificate no rights: correct super.users or ssl.principal.mapping.rules")
}
