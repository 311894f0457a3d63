package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/acl"
	"ottla/internal/broker"
	"ottla/internal/client"
	"ottla/internal/health"
	"ottla/internal/quota"
	"ottla/internal/schemaregistry"
	"ottla/internal/security"
)

// newRegistry gives a broker its schema registry. A broker without an HTTP
// listener has one too, for the validation of records.
func newRegistry(node *broker.Node, env broker.Env, readOnly bool) *schemaregistry.Registry {
	registry := schemaregistry.New(schemaregistry.Options{
		Client:    func() []kgo.Opt { return ownOptions(node) },
		MemoryMax: node.Config().Ottla.MemoryMax,
		Authorize: func(r *http.Request, access schemaregistry.Access, subject string) bool {
			caller, ok := r.Context().Value(callerKey{}).(acl.Caller)
			return ok && allowsSubject(node.Security().Authorizer, caller, access, subject)
		},
		Quota: func(r *http.Request) schemaregistry.Quota {
			caller, _ := r.Context().Value(callerKey{}).(acl.Caller) // Authorize has found it
			return quotaOf(node, caller)
		},
		ReadOnly:    readOnly,
		CreateTopic: node.CreateSchemasTopic,
		ClusterID:   node.ClusterID(), Version: env.Version, Now: env.Now, Log: env.Log,
	})
	node.UseSchemaRegistry(registry)
	node.Budgets().Watch(registry.Budgets)
	if Serves(node.Config(), Registry) {
		registry.Watch(node.LedSchemas, func(found []health.Finding) { node.SetWarnings("schemas", found) })
	}
	return registry
}

// allowsSubject maps the registry's rights to Kafka's ACLs.
func allowsSubject(a *acl.Authorizer, caller acl.Caller, access schemaregistry.Access, subject string) bool {
	if _, name := schemaregistry.SplitSubject(subject); name == "" {
		return access == schemaregistry.Read || a.Authorize(caller, acl.AlterConfigs, acl.Cluster, acl.ClusterName)
	}
	topic := schemaregistry.TopicOf(subject)
	switch access {
	case schemaregistry.Read: // not audited: a listing asks for every subject
		return a.Probe(caller, acl.Describe, acl.Topic, topic)
	case schemaregistry.Register:
		return a.Authorize(caller, acl.Write, acl.Topic, topic)
	}
	return a.Authorize(caller, acl.AlterConfigs, acl.Topic, topic)
}

// quotaOf returns the quotas of a caller. The node's own clients are no users and have none.
func quotaOf(node *broker.Node, caller acl.Caller) schemaregistry.Quota {
	user, limited := strings.CutPrefix(caller.Principal, "User:")
	if !limited {
		return schemaregistry.Quota{}
	}
	account := quota.Client{User: user, ID: "schema-registry"}
	return schemaregistry.Quota{
		Storage: node.Quotas().StorageLimit(account),
		Owns:    func(subject string) bool { return ownsSubject(node.Security().Authorizer, caller, subject) },
		Admit: func(bytes int, most time.Duration) (time.Duration, bool) {
			return node.Quotas().AdmitBytes(account, bytes, most)
		},
	}
}

// ownsSubject tells whether allowsSubject lets a caller add anything to a subject. It is not audited.
func ownsSubject(a *acl.Authorizer, caller acl.Caller, subject string) bool {
	if _, name := schemaregistry.SplitSubject(subject); name == "" {
		return a.Probe(caller, acl.AlterConfigs, acl.Cluster, acl.ClusterName)
	}
	topic := schemaregistry.TopicOf(subject)
	return a.Probe(caller, acl.Write, acl.Topic, topic) || a.Probe(caller, acl.AlterConfigs, acl.Topic, topic)
}

// callerKey is the key of the acl.Caller in a request's context.
type callerKey struct{}

func withCaller(r *http.Request, user acl.Caller) *http.Request {
	user.Request = "SchemaRegistry"
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, user))
}

// registryFront serves the registry to the network. On a secured node every
// request needs a login.
func registryFront(node *broker.Node, registry http.Handler) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := security.Identity{Principal: security.Anonymous}
		var err error
		if node.Security().Secured() {
			who, err = node.Security().Authenticate(r)
		}
		switch {
		case errors.Is(err, security.ErrTooManyLogins):
			schemaregistry.Refuse(w, http.StatusTooManyRequests)
		case err != nil:
			w.Header().Set("WWW-Authenticate", `Basic realm="ottla"`)
			schemaregistry.Refuse(w, http.StatusUnauthorized)
		default:
			peer, _ := netip.ParseAddrPort(r.RemoteAddr) // no ACL names the zero address
			registry.ServeHTTP(w, withCaller(r, who.At(peer.Addr().Unmap())))
		}
	}))
}

// RegistryAs returns a client that calls the registry in this process as a user.
// It returns nil if the registry is not served.
func (n Node) RegistryAs(user acl.Caller) *sr.Client {
	if !Serves(n.Config(), Registry) {
		return nil
	}
	return n.registryClient(user)
}

// OwnCluster returns the cluster for a client that acts as this broker, with all rights.
func (n Node) OwnCluster() client.Cluster {
	return client.Cluster{Options: ownOptions(n.Node), Registry: n.registryClient(acl.OwnCaller())}
}

func ownOptions(node *broker.Node) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(node.Seed()), kgo.Dialer(node.DialAs(acl.OwnCaller()))}
}

func (n Node) registryClient(user acl.Caller) *sr.Client {
	registry, _ := sr.NewClient(sr.HTTPClient(&http.Client{Transport: inProcess{n.registry, user}})) // fails only without a URL, and has a default
	return registry
}

// inProcess is a transport that calls a handler.
type inProcess struct {
	handler http.Handler
	user    acl.Caller
}

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r = withCaller(r, t.user)
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	t.handler.ServeHTTP(w, r)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(w), Request: r}, r.Body.Close()
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }
