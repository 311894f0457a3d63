// Package node adds services to a node's HTTP listener. It starts the schema
// registry and records over HTTP, gives them connections into the node, and tells them
// who is asking. Package node/console adds the console.
//
// Start reading at Start.
package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"ottla/internal/broker"
	"ottla/internal/config"
)

// The values of ottla.http.services.
const (
	Console  = "console"
	Registry = "registry"
	REST     = "rest"
)

// Serves reports whether a node serves a service.
func Serves(cfg *config.Broker, service string) bool {
	wanted := slices.Contains(cfg.Ottla.HTTPServices, service) || service == REST && restByDefault(cfg)
	return cfg.BrokerRole && cfg.Ottla.HTTPListener != "none" && wanted && !needsTLS(cfg)
}

// needsTLS reports whether services would send records and passwords over the
// network in the clear, without the operator's consent.
func needsTLS(cfg *config.Broker) bool {
	return Exposed(cfg.Ottla.HTTPListener) && !cfg.Security.HTTPS && !cfg.Ottla.HTTPInsecure
}

// Node is a node with its schema registry.
type Node struct {
	*broker.Node
	// Root answers the paths that no other service has.
	Root http.Handler

	// registry is nil on a pure controller. With its own type, each importer would compile its generic trees again.
	registry http.Handler
}

// Start is broker.Start with a schema registry and records over HTTP, which end with the node.
func Start(ctx context.Context, cfg *config.Broker, env broker.Env) (Node, error) {
	if err := checkServices(cfg.Ottla.HTTPServices); err != nil {
		return Node{}, err
	}
	node, err := broker.Start(ctx, cfg, env)
	if err != nil {
		return Node{}, err
	}
	n := Node{Node: node, Root: http.NotFoundHandler()}
	if cfg.BrokerRole {
		if needsTLS(cfg) && len(cfg.Ottla.HTTPServices) > 0 {
			env.Log.Warn("the HTTP listener serves only metrics and health, because other machines can reach it without TLS. "+
				"To add the console and the schema registry, set ottla.http.tls=true or ottla.http.insecure=true", "address", cfg.Ottla.HTTPListener)
		}
		if n.registry = newRegistry(node, env, cfg.Ottla.RegistryReadOnly); Serves(cfg, Registry) {
			n.Root = registryFront(node, n.registry)
		}
	}
	if node.MonitoringAddr() != nil {
		n.mountREST(cfg, env.Version)
		node.Mount("/", n.Root, func() {})
	}
	return n, nil
}

// CheckStart is broker.CheckStart for Start.
func CheckStart(ctx context.Context, cfg *config.Broker, env broker.Env) error {
	return errors.Join(checkServices(cfg.Ottla.HTTPServices), broker.CheckStart(ctx, cfg, env))
}

func checkServices(services []string) error {
	for _, service := range services {
		if service != Console && service != Registry && service != REST {
			return &config.Error{Name: "ottla.http.services", Message: "ottla.http.services names the unknown service " + service + ". The services are console, registry and rest"}
		}
	}
	return nil
}

// Exposed reports whether address is a host:port that other machines may reach.
func Exposed(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback()
}
