// Package console serves the console on a node's HTTP listener. It gives the
// console the node's logins, connections, load and log.
//
// It is apart from package node, so that a program that embeds a node does not link
// the console.
//
// Start reading at Start.
package console

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/broker"
	"ottla/internal/budgets"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/console"
	"ottla/internal/iosched"
	"ottla/internal/logging"
	"ottla/internal/node"
	"ottla/internal/schemaregistry"
	"ottla/internal/security"
	"ottla/internal/sso"
)

// Start is node.Start with the console, if ottla.http.services names it.
func Start(ctx context.Context, cfg *config.Broker, env broker.Env) (node.Node, error) {
	log, served := &logTail{}, node.Serves(cfg, node.Console)
	if served {
		env.Log = slog.New(slog.NewMultiHandler(env.Log.Handler(), slog.NewTextHandler(log, nil)))
	}
	n, err := node.Start(ctx, cfg, env)
	if err == nil && served && n.MonitoringAddr() != nil {
		view := &nodeView{node: n, version: cmp.Or(env.Version, "devel"), log: log, history: &history{metrics: n.Metrics(), now: env.Now}}
		view.mount(slog.New(logging.New(env.Log.Handler(), env.Elapsed))) // anybody can make a login fail
	}
	return n, err
}

// URLs are the addresses of a node's services; empty for what it does not serve.
type URLs struct {
	Console  string `json:"console,omitempty"`
	Registry string `json:"registry,omitempty"`
	REST     string `json:"rest,omitempty"`
	Metrics  string `json:"metrics,omitempty"`
}

// URLsOf returns the URLs of a node that Start has returned.
func URLsOf(n *broker.Node) (urls URLs) {
	addr, cfg := n.MonitoringAddr(), n.Config()
	if addr == nil {
		return urls
	}
	base := "http://" + addr.String()
	if cfg.Security.HTTPS {
		base = "https://" + addr.String()
	}
	if node.Serves(cfg, node.Console) {
		urls.Console = base + console.Path
	}
	if node.Serves(cfg, node.Registry) {
		urls.Registry = base
	}
	if node.Serves(cfg, node.REST) {
		urls.REST = base
	}
	urls.Metrics = base + "/metrics"
	return urls
}

// nodeView is a node as the users of its console may see it.
type nodeView struct {
	node    node.Node
	version string
	history *history
	log     *logTail
}

func (v *nodeView) mount(log *slog.Logger) {
	own := v.node.Config().Ottla
	o := console.Options{Connect: v.connect, Node: v, Incomplete: v.node.CheckDialAs, Internal: Internal, ReadOnly: own.ConsoleReadOnly, Masked: own.ConsoleMasked}
	logins := v.node.Security()
	if logins.Secured() {
		o.Login, o.Stamp = logins.Login, logins.Stamp
	}
	if logins.SSO != nil && logins.SSO.Origin != nil {
		o.SSO = &sso.Options{Settings: logins.SSO, GroupsOf: logins.GroupsOf, Log: log}
	}
	v.node.Mount(console.Path, console.New(o), v.history.start())
	v.node.Mount(console.BarePath, console.Home(), func() {})
	v.node.Mount("GET /{$}", browsersToConsole(v.node.Root), func() {})
}

func callerOf(u console.User) acl.Caller {
	return acl.Caller{Principal: cmp.Or(u.Principal, security.Anonymous), Groups: u.Groups, Host: u.Addr}
}

func (v *nodeView) connect(u console.User) client.Cluster {
	return v.node.ClusterAs(callerOf(u), "ottla-console", v.version)
}

func (v *nodeView) require(u console.User, op acl.Operation) error {
	if !v.node.Allows(callerOf(u), op, acl.Cluster, acl.ClusterName) {
		return fmt.Errorf("%s needs the right %v on the cluster", callerOf(u).Principal, op)
	}
	return nil
}

// May implements console.Node.
func (v *nodeView) May(u console.User, op acl.Operation, r console.Resource) bool {
	authorizer := v.node.Security().Authorizer
	switch {
	case r.Name == "":
		return authorizer.ProbeAny(callerOf(u), op, r.Type)
	case r.Subject:
		r.Name = schemaregistry.TopicOf(r.Name)
	}
	return authorizer.Probe(callerOf(u), op, r.Type, r.Name)
}

// History implements console.Node.
func (v *nodeView) History(u console.User) ([]console.Sample, error) {
	if err := v.require(u, acl.Describe); err != nil {
		return nil, err
	}
	return v.history.samples(), nil
}

// Clients implements console.Node.
func (v *nodeView) Clients(u console.User) ([]console.Connections, error) {
	if err := v.require(u, acl.Describe); err != nil {
		return nil, err
	}
	var all []console.Connections
	for c, n := range v.node.Clients() {
		all = append(all, console.Connections{
			Software: c.Software, Version: c.Version, ClientID: c.ID, Principal: c.Principal, Address: c.Addr.String(), Listener: c.Listener, Count: n,
		})
	}
	return all, nil
}

// Disks implements console.Node.
func (v *nodeView) Disks(u console.User) ([]console.Disk, error) {
	node := v.node.Inspect()
	if err := v.require(u, acl.Describe); err != nil || node == nil || node.Storage == nil {
		return nil, err
	}
	var all []console.Disk
	for _, d := range node.Storage.Disks() {
		disk := console.Disk{Dirs: d.Dirs, FlushLatency: d.FlushLatency, BaseLatency: d.BaseLatency, JournalBytes: d.JournalBytes, JournalBypassed: d.JournalBypassed}
		for kind := range iosched.NumKinds {
			c := d.Kinds[kind]
			disk.Kinds = append(disk.Kinds, console.DiskIO{Kind: kind.String(), Operations: c.Operations, Bytes: c.Bytes, Waited: c.Waited})
		}
		all = append(all, disk)
	}
	return all, nil
}

// Budgets implements console.Node.
func (v *nodeView) Budgets(u console.User) ([]budgets.Status, error) {
	if err := v.require(u, acl.Describe); err != nil {
		return nil, err
	}
	return v.node.Budgets().Read(), nil
}

// Log implements console.Node. The log names any topic and any user, so it needs
// the right with which a user can grant all others.
func (v *nodeView) Log(u console.User) (string, error) {
	if err := v.require(u, acl.Alter); err != nil {
		return "", err
	}
	return v.log.String(), nil
}

// browsersToConsole sends a browser that asks for / to the console. Clients of the
// registry ask for / too, and expect JSON.
func browsersToConsole(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Accept"), "text/html,application/xhtml") {
			console.Home().ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}
