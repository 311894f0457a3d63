package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/security"
)

// ConsoleLink is how a console that runs alone reaches a cluster and its registry.
type ConsoleLink struct{ link *registryLink }

// ConsoleFlags adds the flags that name them to a command.
func (a *App) ConsoleFlags(cmd *cobra.Command) ConsoleLink {
	return ConsoleLink{a.linkFlags(cmd.Flags()).registryFlag(cmd.Flags())}
}

// SSO returns nil unless browsers must log in. Half of the settings for that are an error.
func (c ConsoleLink) SSO() (*security.SSO, error) {
	p, err := c.link.settings()
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(p)), func(name string) bool { return strings.HasPrefix(name, config.SSOPrefix) }) {
		return nil, err
	}
	settings, err := c.link.app.ssoOf(p)
	if err != nil {
		return nil, err
	}
	if settings.Origin == nil {
		c.link.app.Notef("ottla: without %s, whoever reaches this console has the rights of your login", config.SSOConsoleURL)
		return nil, nil
	}
	return settings, nil
}

// Own checks that the cluster answers, and returns it with the rights of the command.
func (c ConsoleLink) Own(ctx context.Context) (client.Cluster, error) {
	cl, err := c.link.connect(ctx)
	if err != nil {
		return client.Cluster{}, err
	}
	defer cl.Close()
	registry, err := c.link.open(ctx)
	if errors.Is(err, client.ErrNoRegistry) {
		c.link.app.Notef("ottla: schemas are not shown: %s", client.Explain(err))
		err = nil
	}
	return client.Cluster{Options: cl.Opts(), Registry: registry}, err
}

// TryToken is an sso.TryFunc.
func (c ConsoleLink) TryToken(ctx context.Context, token string) (*client.Identity, error) {
	return c.link.tryToken(ctx, token)
}

// OfPeople returns the cluster with the rights of any access token. The command has no
// login then, so it cannot ask the cluster anything.
func (c ConsoleLink) OfPeople(ctx context.Context, settings *security.SSO) (func(token string) client.Cluster, error) {
	c.link.token = tokenInContext
	cl, _, err := c.link.newClient()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	options := cl.Opts()
	mechanisms, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism) // SSO has required OAUTHBEARER
	registry, err := c.registryOfPeople(ctx, settings)
	return func(token string) client.Cluster {
		cluster := client.Cluster{Options: append([]kgo.Opt{kgo.SASL(withToken{mechanisms[0], token})}, options...)}
		if registry != nil {
			// The other options have worked before.
			cluster.Registry, _ = sr.NewClient(append(slices.Clone(registry.Opts()), sr.PreReq(nil), sr.BearerToken(token))...)
		}
		return cluster
	}, err
}

func (c ConsoleLink) registryOfPeople(ctx context.Context, settings *security.SSO) (*sr.Client, error) {
	p, err := c.link.settings()
	if err != nil {
		return nil, err
	}
	if p[client.RegistryUser]+p[client.RegistryToken] != "" {
		return nil, usagef("the registry gets the token of each person: remove %s and %s", client.RegistryUser, client.RegistryToken)
	}
	urls := cmp.Or(c.link.urls, p[client.RegistryURL], c.link.app.Getenv(RegistryEnv))
	if urls == "" {
		c.link.app.Notef("ottla: schemas are not shown: name a registry with --registry")
		return nil, nil
	}
	for url := range strings.SplitSeq(urls, ",") {
		if _, err := settings.ParseURL(url); err != nil {
			return nil, usagef("--registry: %w", err)
		}
	}
	return c.link.open(ctx)
}

// withToken is a mechanism that logs in with one token.
type withToken struct {
	sasl.Mechanism
	token string
}

type tokenKey struct{}

func (m withToken) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	return m.Mechanism.Authenticate(context.WithValue(ctx, tokenKey{}, m.token), host)
}

func tokenInContext(ctx context.Context) (string, error) {
	if token, _ := ctx.Value(tokenKey{}).(string); token != "" {
		return token, nil
	}
	return "", errors.New("the session has no token for the cluster: log out and in again")
}
