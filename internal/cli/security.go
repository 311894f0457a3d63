package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"ottla/internal/client"
	"ottla/internal/dial"
	"ottla/internal/security"
)

// security returns the TLS and SASL settings of the command.
func (l *link) security() (*security.Client, error) {
	p, err := l.settings()
	if err != nil {
		return nil, err
	}
	env := l.app.securityEnv(l.app.ReadFile)
	if env.Token, err = l.personsToken(p); err != nil {
		return nil, err
	}
	return l.app.securityOf(p, env)
}

func (a *App) securityEnv(read func(string) ([]byte, error)) security.Env {
	return security.Env{ReadFile: read, ReadDir: os.ReadDir, Variables: a.Env, Dial: dial.System, DNS: net.DefaultResolver, Now: time.Now}
}

// securityOf puts the PEM files of librdkafka's settings into p. It reads other files by env.
func (a *App) securityOf(p client.Properties, env security.Env) (*security.Client, error) {
	if p["security.protocol"] == "" && slices.ContainsFunc(slices.Collect(maps.Keys(p)), client.IsSecurityProperty) {
		return nil, usagef("ssl and sasl settings have no effect without security.protocol: set it to SSL, SASL_SSL or SASL_PLAINTEXT")
	}
	for file, inline := range map[string]string{"ssl.key.location": "ssl.keystore.key", "ssl.certificate.location": "ssl.keystore.certificate.chain"} {
		if p[file] != "" {
			text, err := parseFile(a.Streams, p[file], security.DecodePEM)
			if err != nil {
				return nil, usage(err)
			}
			p[inline] = string(text)
		}
	}
	c, err := security.NewClient(security.SettingsOf(p), env)
	return c, usage(err)
}

// dialOption is a client's dialer, with the TLS that it uses. franz-go does not know that of a dialer that is not its own.
type dialOption struct {
	kgo.Opt
	tls *tls.Config
	// cut has the error of a dial that has ended with its request, for which franz-go returns only the error of the context.
	cut chan error
}

// dialTimeout is a kgo.DialTimeout that connectOptions can read.
type dialTimeout struct {
	kgo.Opt
	limit time.Duration
}

func dialerOf(cl *kgo.Client) dialOption {
	for _, opt := range cl.Opts() {
		if own, ok := opt.(dialOption); ok {
			return own
		}
	}
	return dialOption{}
}

// tlsOf returns the TLS settings of a client of newClient, or nil.
func tlsOf(cl *kgo.Client) *tls.Config { return dialerOf(cl).tls }

// cutDial returns the error of a dial that has just ended with its request, or nil. The request returns first.
func cutDial(cl *kgo.Client) error {
	cut := dialerOf(cl).cut
	if cut == nil {
		return nil
	}
	select {
	case err := <-cut:
		return err
	case <-time.After(100 * time.Millisecond):
		return nil
	}
}

// connectOptions returns how a client with the options more connects and logs in.
func (a *App) connectOptions(c *security.Client, more []kgo.Opt) []kgo.Opt {
	limit := 10 * time.Second // as franz-go's own dialer
	for _, opt := range more {
		if own, ok := opt.(dialTimeout); ok {
			limit = own.limit
		}
	}
	cut := make(chan error, 1)
	connect := func(ctx context.Context, _, addr string) (net.Conn, error) {
		conn, err := dial.Within(ctx, limit, func(ctx context.Context) (net.Conn, error) { return c.Connect(ctx, addr) })
		if deadline, ok := ctx.Deadline(); err != nil && (ctx.Err() != nil || ok && !time.Now().Before(deadline)) {
			select {
			case cut <- err:
			default:
			}
		}
		return conn, err
	}
	opts := []kgo.Opt{dialOption{kgo.Dialer(connect), c.TLS, cut}}
	if a.Dial != nil && c.TLS == nil {
		opts[0] = kgo.Dialer(a.Dial)
	}
	if c.SASL != nil {
		opts = append(opts, kgo.SASL(c.SASL))
	}
	return opts
}

// httpDial returns the dialer for registries and catalogs.
func (a *App) httpDial() dial.Func {
	if a.Dial != nil {
		return a.Dial
	}
	return dial.System
}

// dialLike returns a dialer of raw connections with the TLS and SASL of a client.
// They pipeline requests, so they do not renew their sessions.
func dialLike(cl *kgo.Client) func(context.Context, string) (net.Conn, error) {
	connect, _ := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	mechanisms, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := connect(ctx, "tcp", addr)
		if err != nil || len(mechanisms) == 0 {
			return conn, err
		}
		if _, err := (&security.Client{SASL: mechanisms[0]}).Login(ctx, conn, addr); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return conn, nil
	}
}
