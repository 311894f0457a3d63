package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/dial"
	"ottla/internal/security"
)

// RegistryEnv is the environment variable that names the schema registry.
const RegistryEnv = "OTTLA_SCHEMA_REGISTRY_URL"

const defaultHTTPPort = ":9644"

// registryLink is how a command reaches the schema registry.
type registryLink struct {
	*link
	urls      string
	transport *http.Transport
}

func (l *link) registryFlag(f *pflag.FlagSet) *registryLink {
	r := &registryLink{link: l}
	f.StringVar(&r.urls, "registry", "", "`URL`,… of the schema registry (default: -X "+client.RegistryURL+", $"+RegistryEnv+", the cluster's own)")
	return r
}

// open returns a client of the registry. The caller calls close in any case.
func (l *registryLink) open(ctx context.Context) (*sr.Client, error) {
	p, err := l.settings()
	if err != nil {
		return nil, err
	}
	// The client reads the versions of a subject at once. By default it would connect anew for all but two of them.
	l.transport = &http.Transport{DialContext: l.app.httpDial(), MaxIdleConnsPerHost: 16}
	if urls := cmp.Or(l.urls, p[client.RegistryURL], l.app.Getenv(RegistryEnv)); urls != "" {
		l.transport.DialTLSContext = l.dialTLS
		return l.client(p, strings.Split(urls, ",")...)
	}
	return l.discover(ctx, p)
}

// dialTLS trusts the system's authorities, and then those of the brokers. Only a server
// of the latter gets the client's certificate.
func (l *registryLink) dialTLS(ctx context.Context, _, addr string) (net.Conn, error) {
	conn, untrusted := connectTLS(ctx, addr, &tls.Config{})
	if !errors.As(untrusted, new(*tls.CertificateVerificationError)) {
		return conn, untrusted
	}
	brokers, err := l.security()
	if err != nil || brokers.TLS == nil {
		return nil, cmp.Or(err, untrusted)
	}
	if l.token != nil { // a registry could give everybody the rights of the certificate
		brokers.TLS.Certificates, brokers.TLS.GetClientCertificate = nil, nil
	}
	return connectTLS(ctx, addr, brokers.TLS)
}

func connectTLS(ctx context.Context, addr string, settings *tls.Config) (net.Conn, error) {
	socket, err := dial.System(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	conn, err := (&security.Client{TLS: settings}).Handshake(ctx, socket, addr)
	if err != nil {
		_ = socket.Close() // the first error counts
		return nil, err
	}
	return conn, nil
}

func (l *registryLink) close() {
	if l.transport != nil {
		l.transport.CloseIdleConnections()
	}
}

func (l *registryLink) client(p client.Properties, urls ...string) (*sr.Client, error) {
	opts := []sr.ClientOpt{sr.URLs(urls...), sr.UserAgent("ottla/" + Version()), sr.HTTPClient(&http.Client{Transport: l.transport, Timeout: l.timeout})}
	if user, password, ok := strings.Cut(p[client.RegistryUser], ":"); ok {
		opts = append(opts, sr.BasicAuth(user, password))
	}
	if token := p[client.RegistryToken]; token != "" {
		opts = append(opts, sr.BearerToken(token))
	}
	person, err := l.registryToken(p)
	if err != nil {
		return nil, err
	}
	return sr.NewClient(append(opts, person...)...)
}

// discover asks the brokers for their HTTP listeners. It checks the cluster id,
// because the default port may belong to another cluster on the same machine.
func (l *registryLink) discover(ctx context.Context, p client.Properties) (*sr.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	cl, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	brokerTLS := tlsOf(cl)
	l.transport.TLSClientConfig = brokerTLS.Clone()
	admin := kadm.NewClient(cl)
	cluster, err := admin.BrokerMetadata(ctx)
	if err != nil {
		return nil, err
	}
	reason := "no broker has an HTTP listener"
	var refused error
	for _, b := range cluster.Brokers {
		url := httpListenerOf(ctx, admin, b, brokerTLS != nil, defaultHTTPPort)
		if url == "" {
			continue
		}
		registry, err := l.client(withBrokerLogin(url, p), url)
		if err != nil {
			return nil, err
		}
		var answer struct{ ID string }
		switch err := registry.Do(ctx, http.MethodGet, "/v1/metadata/id", nil, &answer); {
		case refusesClient(err):
			refused = refusedRegistry{err}
		case err != nil:
			reason = client.Explain(err)
		case answer.ID != cluster.Cluster:
			reason = url + " belongs to another cluster"
		default:
			return registry, nil
		}
	}
	return nil, cmp.Or(refused, fmt.Errorf("%w (%s): name one with --registry", client.ErrNoRegistry, reason))
}

// refusesClient reports whether a server is there, and login or TLS do not fit.
func refusesClient(err error) bool {
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		return answer.StatusCode != http.StatusNotFound
	}
	return errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, new(*tls.CertificateVerificationError)) || isAlert(err)
}

// refusedRegistry names the cause. Callers that can do without a registry go on.
type refusedRegistry struct{ cause error }

func (r refusedRegistry) Error() string        { return client.Explain(r.cause) }
func (r refusedRegistry) Is(target error) bool { return target == client.ErrNoRegistry }

// withBrokerLogin uses the SASL user for a broker's registry, but only over TLS:
// SCRAM never shows the password, and HTTP Basic does.
func withBrokerLogin(url string, p client.Properties) client.Properties {
	if !strings.HasPrefix(url, "https://") || p["sasl.username"] == "" || p[client.RegistryUser]+p[client.RegistryToken] != "" {
		return p
	}
	return client.Properties{client.RegistryUser: p["sasl.username"] + ":" + p["sasl.password"]}
}

// httpListenerOf returns the URL of a broker's HTTP listener, or "" if it has none.
// If the broker's config may not be read, it assumes address, which may be empty, and useTLS.
func httpListenerOf(ctx context.Context, admin *kadm.Client, b kadm.BrokerDetail, useTLS bool, address string) string {
	if described, err := admin.DescribeBrokerConfigs(ctx, b.NodeID); err == nil && len(described) == 1 && described[0].Err == nil {
		configs := map[string]string{}
		for _, c := range described[0].Configs {
			if !c.Sensitive { // Kafka lists a key that it does not know as sensitive
				configs[c.Key] = c.MaybeValue()
			}
		}
		listener, isOttla := configs["ottla.http.listener"]
		if !isOttla {
			return ""
		}
		address, useTLS = cmp.Or(listener, defaultHTTPPort), configs["ottla.http.tls"] == "true"
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	if useTLS {
		return "https://" + net.JoinHostPort(b.Host, port)
	}
	return "http://" + net.JoinHostPort(b.Host, port)
}

// run makes the RunE of a command that talks to the registry.
func (l *registryLink) run(do func(ctx context.Context, registry *sr.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		defer l.close()
		registry, err := l.open(cmd.Context())
		if err != nil {
			return err
		}
		return do(cmd.Context(), registry, args)
	}
}

// completeSubjects completes the first argument with subjects, and others with files.
func (l *registryLink) completeSubjects(cmd *cobra.Command, args []string, _ string) (subjects []cobra.Completion, _ cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	l.timeout = time.Second
	if l.run(func(ctx context.Context, registry *sr.Client, _ []string) (err error) {
		subjects, err = registry.Subjects(ctx)
		return err
	})(cmd, nil) != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return subjects, cobra.ShellCompDirectiveNoFileComp
}
