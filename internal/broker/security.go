package broker

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"ottla/internal/acl"
	"ottla/internal/api"
	"ottla/internal/audit"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/runas"
	"ottla/internal/security"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// guard is a node's part in authentication and authorization.
type guard struct {
	security *security.Node
	audit    *audit.Log
	// firstUsers are the records of ottla.bootstrap.scram.
	firstUsers []metadata.Message

	securing xsync.Mutex
	enforced bool // the node has caught up, and follows ACLs and users
}

// openSecurity reads keys and certificates. It comes first, so that a mistake in
// them is found before a port is open.
func (n *Node) openSecurity(context.Context) (err error) {
	if n.firstUsers, err = security.ParseUsers(string(n.static.Security.BootstrapUsers)); err != nil {
		return &config.Error{Name: "ottla.bootstrap.scram", Message: "ottla.bootstrap.scram: " + err.Error()}
	}
	n.security, err = security.New(n.static, security.Env{
		ReadFile: n.readStore, ReadDir: n.env.FS.ReadDir, Registered: n.hasIncarnation, HasPeers: n.othersRegistered,
		Dial: n.env.Dial, DNS: n.env.DNS, Now: n.env.Now, Log: n.env.Log,
	})
	if err != nil {
		return err
	}
	if id, ok := n.security.IncarnationID(); ok {
		n.incarnation = id
	}
	n.openAudit()
	return nil
}

// hasIncarnation reports whether a broker or a controller is registered with an incarnation id.
func (n *Node) hasIncarnation(id metadata.UUID) bool {
	img := n.controller.Image()
	for b := range img.Brokers() {
		if b.IncarnationID == id {
			return true
		}
	}
	for _, c := range img.Controllers() {
		if c.IncarnationID == id {
			return true
		}
	}
	return false
}

// othersRegistered reports whether another broker or controller is registered.
func (n *Node) othersRegistered() bool {
	if n.controller == nil {
		return false
	}
	img := n.controller.Image()
	for b := range img.Brokers() {
		if b.ID != n.static.NodeID {
			return true
		}
	}
	for _, c := range img.Controllers() {
		if c.ControllerID != n.static.NodeID {
			return true
		}
	}
	return false
}

// readStore reads a key store or a similar file. AlterConfigs can name any path, so
// devices, pipes and large files are refused.
func (n *Node) readStore(name string) ([]byte, error) {
	info, err := n.env.FS.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > 16<<20 {
		return nil, errors.New("not a regular file of at most 16 MiB")
	}
	return vfs.ReadFile(n.env.FS, name)
}

// enforceSecurity puts the ACLs and users in force. The node must have caught up,
// and must not serve clients yet. Until now only super users had rights.
func (n *Node) enforceSecurity(running context.Context) error {
	n.securing.Lock()
	defer n.securing.Unlock()
	img := n.controller.Image()
	if err := n.requireSecrets(img); err != nil {
		return err
	}
	n.security.SetClusterUsesGroups(controller.UsesGroups(img, n.static))
	n.security.Publish(img)
	n.reloadSecurity(img)
	n.enforced = true
	if n.static.Security.TokenKey != "" && n.static.ControllerRole {
		n.background.Go(func() { n.removeExpiredTokens(running) })
	}
	n.background.Go(func() { n.checkRenewals(running) })
	n.background.Go(func() { n.runAudit(running) })
	return nil
}

// followSecurity passes changes of ACLs, users and the node's configs on.
func (n *Node) followSecurity(delta *metadata.Delta) {
	n.securing.Lock()
	defer n.securing.Unlock()
	if !n.enforced {
		return
	}
	img := n.controller.Image()
	if n.security.SetClusterUsesGroups(controller.UsesGroups(img, n.static)) || delta.Security {
		n.security.Publish(img)
		n.server.CloseRevoked()
	}
	if slices.ContainsFunc(delta.Configs, func(r metadata.ConfigResource) bool { return r.Type == metadata.ResourceBroker }) {
		n.reloadSecurity(img)
	}
}

// rightsWarnings names the ACLs and the configs that do not have their effect.
func (n *Node) rightsWarnings(img *metadata.Image) []health.Finding {
	if a := n.security.Authorizer; a == nil || !a.Loaded() {
		return nil
	}
	ofPeople := n.security.PeopleFindings(img, controller.BrokerWithOtherPeople(img, n.security.SSO.People()))
	return slices.Concat(n.controller.ACLWarnings(), ofPeople, runas.Findings(img, n.security.Authorizer))
}

// reloadSecurity gives the node's altered configs to the listeners.
func (n *Node) reloadSecurity(img *metadata.Image) {
	next, _ := n.static.With(n.alteredForNode(img), nil) // reconfigure logs the problems
	n.security.Reload(next)
	n.warnOfSecrets(img)
}

func (n *Node) alteredForNode(img *metadata.Image) map[string]string {
	return img.Configs(metadata.ResourceBroker, strconv.Itoa(int(n.static.NodeID)))
}

func (n *Node) removeExpiredTokens(ctx context.Context) {
	ticker := time.NewTicker(n.static.Security.TokenCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			// It fails unless this is the active controller. No expired token can log in.
			_ = n.controller.RemoveExpiredTokens(ctx, n.wall.Expiry())
		}
	}
}

// dialBrokerAs is dialBroker for a connection with the rights and quotas of a principal.
func (n *Node) dialBrokerAs(ctx context.Context, addr string, user acl.Caller) (net.Conn, error) {
	conn, err := n.dialBroker(ctx, addr)
	if err != nil || n.security.Authorizer == nil && user.Principal != acl.Internal && !n.security.Secured() {
		return conn, err
	}
	c := interbroker.New(conn, "ottla")
	if n.security.Authorizer == nil {
		err = api.ChargeTo(ctx, c, user.Principal)
	} else {
		err = api.ActAs(ctx, c, user)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return conn, nil
}

// Security authenticates the users of the HTTP listener.
func (n *Node) Security() *security.Node { return n.security }

// Allows decides a request that came over HTTP. The audit log gets the decision.
func (n *Node) Allows(user acl.Caller, op acl.Operation, t acl.ResourceType, name string) bool {
	user.Request = "HTTP"
	return n.security.Authorizer.Authorize(user, op, t, name)
}

// requireOnCluster guards metrics and profiles. A request without credentials is
// User:ANONYMOUS. Callers on this machine may read metrics without a right.
func (n *Node) requireOnCluster(op acl.Operation, next http.Handler) http.Handler {
	if n.security.Authorizer == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address is not loopback
		who, err := n.security.Authenticate(r)
		if err != nil {
			who.Principal = security.Anonymous
		}
		switch {
		case op == acl.Describe && peer.Addr().IsLoopback(), n.Allows(who.At(peer.Addr()), op, acl.Cluster, acl.ClusterName):
			next.ServeHTTP(w, r)
		case err != nil:
			w.Header().Set("WWW-Authenticate", `Basic realm="ottla"`)
			http.Error(w, "a valid login is required", http.StatusUnauthorized)
		default:
			http.Error(w, op.String()+" on the cluster is required", http.StatusForbidden)
		}
	})
}
