package node

import (
	"cmp"
	"net/http"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/rest"
	"ottla/internal/security"
)

// restByDefault reports whether records over HTTP give nobody more than the console does
// on this machine. Other host names or ottla.http.insecure point to a proxy.
func restByDefault(cfg *config.Broker) bool {
	o := cfg.Ottla
	local := !Exposed(o.HTTPListener) && len(o.HTTPHosts) == 0 && !o.HTTPInsecure && len(cfg.HTTP.TrustedProxies) == 0
	return local && !o.HTTPServicesSet && !o.ConsoleReadOnly && !o.RegistryReadOnly && len(o.ConsoleMasked) == 0
}

// mountREST serves records over HTTP, or says how to turn them on.
func (n Node) mountREST(cfg *config.Broker, version string) {
	if !Serves(cfg, REST) {
		remedy := "add rest to ottla.http.services, as in ottla.http.services=console,registry,rest"
		if !cfg.BrokerRole {
			remedy = "it is only a controller; ask a broker"
		} else if needsTLS(cfg) {
			remedy += ", and set ottla.http.tls=true or ottla.http.insecure=true"
		}
		n.MountLimited(rest.Patterns, rest.Disabled(remedy), 0, func() {})
		return
	}
	limits := rest.LimitsFor(cfg.Ottla.MemoryMax, int(cfg.Ottla.OpenFilesMax))
	service := rest.New(rest.Options{
		Authenticate: n.authenticate, ClusterID: n.ClusterID(), Limits: limits, Metrics: &n.Metrics().REST,
		MetadataOffset: func() int64 { return n.Inspect().Image().Offset },
		Connect: func(c rest.Caller) client.Cluster {
			return n.ClusterAs(acl.Caller{Principal: c.Principal, Groups: c.Groups, Host: c.Addr}, "ottla-rest", cmp.Or(version, "devel"))
		},
	})
	n.Budgets().Watch(service.Budgets)
	n.MountLimited(rest.Patterns, service, limits.Requests, service.Close)
}

// ClusterAs returns the cluster for a client in this process that acts as a user.
func (n Node) ClusterAs(user acl.Caller, clientID, version string) client.Cluster {
	return client.Cluster{
		Options: []kgo.Opt{
			kgo.ClientID(clientID), kgo.SoftwareNameAndVersion("ottla-rest", version), kgo.DisableClientMetrics(),
			kgo.SeedBrokers(n.Seed()), kgo.Dialer(n.DialAs(user)),
		},
		Registry: n.RegistryAs(user),
	}
}

func (n Node) authenticate(r *http.Request) (rest.Login, error) {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // no ACL names the zero address
	login := rest.Login{Caller: rest.Caller{Principal: security.Anonymous, Addr: peer.Addr().Unmap()}, Revoked: func() bool { return false }}
	logins := n.Security()
	if !logins.Secured() {
		return login, nil
	}
	if user, _, ok := r.BasicAuth(); ok {
		stamp := logins.Stamp(user) // before the login, so that no change is missed
		login.Revoked = func() bool { return logins.Stamp(user) != stamp }
	}
	who, err := logins.Authenticate(r)
	login.Principal, login.Groups, login.Expires = who.Principal, who.Groups, who.Expires
	return login, err
}
