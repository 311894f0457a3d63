package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/release"
	"ottla/internal/security"
)

// BootstrapEnv is the environment variable that names the cluster.
const BootstrapEnv = "OTTLA_BOOTSTRAP_SERVERS"

const defaultBootstrap = "localhost:9092"

// ErrNoKafka means that no bootstrap server answers.
var ErrNoKafka = errors.New("no Kafka")

// link holds a command's flags for connecting to the cluster.
type link struct {
	app        *App
	servers    string
	properties []string
	file       string
	profile    string
	timeout    time.Duration
	verbose    bool
	// second is set for another cluster than the command's. It takes no profile unless one is named.
	second bool
	// token replaces the file of ottla login in a console that acts for many people.
	token tokenFunc
	// fileSettings reads file once: it may be a pipe, and its warnings must not repeat.
	fileSettings func() (client.Properties, error)
}

func (a *App) newLink() *link {
	l := &link{app: a}
	l.fileSettings = sync.OnceValues(l.loadFile)
	return l
}

// normalizeFlag lets --brokers, as rpk calls it, stand for --bootstrap-server.
func normalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "brokers" {
		return "bootstrap-server"
	}
	return pflag.NormalizedName(name)
}

// linkFlags adds the connection flags to a command or a command tree.
func (a *App) linkFlags(f *pflag.FlagSet) *link {
	l := a.newLink()
	f.StringVarP(&l.servers, "bootstrap-server", "b", "", "`host:port`,… to begin with; also --brokers (default: $"+BootstrapEnv+", the current profile, "+defaultBootstrap+")")
	f.StringArrayVarP(&l.properties, "property", "X", nil, "client setting `name=value` with Kafka's or librdkafka's name (repeatable)")
	f.StringVarP(&l.file, "command-config", "F", "", "`file` of client settings; -X overrides it")
	f.StringVar(&l.profile, "profile", "", "use the settings of this profile (see ottla profile)")
	f.Var(Duration(&l.timeout, 10*time.Second), "timeout", "time to wait for the cluster")
	f.BoolVarP(&l.verbose, "verbose", "v", false, "log the client's actions to standard error")
	return l
}

// settings merges -X over -F over the profile.
func (l *link) settings() (client.Properties, error) {
	profile, chosen, err := l.profileSettings()
	if err != nil {
		return nil, err
	}
	p, err := l.given()
	if err != nil {
		return nil, err
	}
	var inherited []string
	for name, value := range profile {
		if _, set := p[name]; set || name == "bootstrap.servers" && !chosen && l.app.Getenv(BootstrapEnv) != "" {
			continue
		}
		if err := p.Set(name + "=" + value); err != nil {
			return nil, usagef("%s: profile: %w", l.app.profilesFile(), err)
		}
		if strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") {
			inherited = append(inherited, name)
		}
	}
	// An administrator who tests an application's file could otherwise act with the profile's certificate, unaware.
	if l.file != "" && !chosen && inherited != nil {
		slices.Sort(inherited)
		l.app.profileNote.Do(func() {
			l.app.Notef("ottla: the current profile adds %s to %s. To use that file alone, save it as a profile, and name that profile with --profile",
				strings.Join(inherited, ", "), l.file)
		})
	}
	return p, nil
}

// given merges -X over -F.
func (l *link) given() (client.Properties, error) {
	p := client.Properties{}
	if l.file != "" {
		fromFile, err := l.fileSettings()
		if err != nil {
			return nil, usage(err)
		}
		maps.Copy(p, fromFile)
	}
	for _, x := range l.properties {
		if err := p.Set(x); err != nil && l.second {
			return nil, usagef("--from-property: %w", err)
		} else if err != nil {
			return nil, usagef("-X: %w", err)
		}
	}
	return p, nil
}

func (l *link) loadFile() (client.Properties, error) {
	return parseFile(l.app.Streams, l.file, func(content []byte) (client.Properties, error) {
		p := client.Properties{}
		warnings, err := p.Load(string(content), config.Sources{Env: l.app.Env, ReadFile: l.app.ReadFile})
		for _, warning := range warnings {
			l.app.Notef("ottla: %s: %s", l.file, warning)
		}
		return p, err
	})
}

// bootstrap picks the servers: flag, settings, environment, default.
func (l *link) bootstrap(p client.Properties) ([]string, error) {
	servers := l.servers
	for _, other := range []string{p["bootstrap.servers"], l.app.Getenv(BootstrapEnv), defaultBootstrap} {
		if servers == "" {
			servers = other
		}
	}
	var list []string
	for _, s := range strings.Split(servers, ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if !hasPort(s) {
			s += ":9092"
		}
		if _, port, err := net.SplitHostPort(s); err != nil || port == "" {
			return nil, usagef("%q is not host:port", s)
		}
		list = append(list, s)
	}
	if len(list) == 0 {
		return nil, usagef("no bootstrap server given")
	}
	return list, nil
}

// hasPort reports whether an address includes a port. Colons inside the brackets of an
// IPv6 address do not count.
func hasPort(server string) bool {
	return strings.LastIndexByte(server, ':') > strings.LastIndexByte(server, ']')
}

// connect makes the client of a command and checks that the cluster answers, and is not too old.
// The caller closes it.
func (l *link) connect(ctx context.Context, more ...kgo.Opt) (*kgo.Client, error) {
	cl, servers, err := l.newClient(more...)
	if err != nil {
		return nil, err
	}
	if err := l.ping(ctx, cl, servers); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// newClient returns a client that has not dialed yet, and its bootstrap servers.
func (l *link) newClient(more ...kgo.Opt) (*kgo.Client, []string, error) {
	p, err := l.settings()
	if err != nil {
		return nil, nil, err
	}
	servers, err := l.bootstrap(p)
	if err != nil {
		return nil, nil, err
	}
	opts, err := p.Options()
	if err != nil {
		return nil, nil, usagef("-X %w", err)
	}
	secure, err := l.security()
	if err != nil {
		return nil, nil, err
	}
	base := []kgo.Opt{
		kgo.SeedBrokers(servers...),
		kgo.ClientID("ottla"),
		kgo.SoftwareNameAndVersion("ottla", release.Number),
		kgo.DisableClientMetrics(),
	}
	base = append(base, l.app.connectOptions(secure, more)...)
	if l.verbose {
		base = append(base, kgo.WithLogger(kgo.BasicLogger(l.app.Err, kgo.LogLevelInfo, nil)))
	}
	cl, err := kgo.NewClient(append(append(base, more...), opts...)...)
	if err != nil {
		return nil, nil, usage(err)
	}
	return cl, servers, nil
}

func (l *link) ping(ctx context.Context, cl *kgo.Client, servers []string) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	err := cl.Ping(ctx)
	if err == nil {
		return release.CheckCluster(ctx, cl)
	}
	reason := client.Explain(err)
	var op *net.OpError
	switch {
	case errors.As(err, new(noTokenError)):
		return err
	case errors.As(err, new(*kerr.Error)), errors.As(err, new(*tls.CertificateVerificationError)), isAlert(err), errors.As(err, new(security.TicketError)):
		return fmt.Errorf("no login at %s: %w (ottla doctor says what to change)", strings.Join(servers, ","), security.Explain(err))
	case errors.As(err, new(*kgo.ErrFirstReadEOF)):
	case tlsOf(cl) != nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		reason = client.NoTLS
	case dial.StepOf(err) != "" && errors.Is(err, context.DeadlineExceeded): // it names the step and the silent addresses
		reason = strings.TrimPrefix(err.Error(), "unable to dial: ")
	case errors.As(err, &op):
		reason = op.Err.Error()
	case errors.Is(err, context.DeadlineExceeded):
		reason = fmt.Sprintf("no answer within %s", config.FormatDuration(l.timeout))
		if cut := cutDial(cl); cut != nil {
			reason += ": " + cut.Error()
		}
	}
	return fmt.Errorf("%w at %s: %s", ErrNoKafka, strings.Join(servers, ","), reason)
}

// do connects, runs a short command within its timeout, and closes.
func (l *link) do(cmd *cobra.Command, run func(ctx context.Context, cl *kgo.Client) error) error {
	cl, err := l.connect(cmd.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), l.timeout)
	defer cancel()
	err = run(ctx, cl)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %s (ottla cluster health says what the cluster lacks, and ottla doctor checks the way to each broker)", config.FormatDuration(l.timeout))
	}
	return err
}

// ClientFlags adds the flags that name a cluster to a command. The result connects to it.
func (a *App) ClientFlags(cmd *cobra.Command) func() (*kgo.Client, error) {
	l := a.linkFlags(cmd.Flags())
	return func() (*kgo.Client, error) { return l.connect(cmd.Context()) }
}
