package cli

import (
	"context"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/security"
)

// tokenFunc returns the access token of a person.
type tokenFunc = func(context.Context) (string, error)

func usesSSO(p client.Properties) bool {
	withSASL := strings.HasPrefix(strings.ToUpper(p["security.protocol"]), "SASL_")
	return p[config.SSOIssuer] != "" && withSASL && strings.EqualFold(p["sasl.mechanism"], security.OAuthBearer)
}

func (a *App) ssoOf(p client.Properties) (*security.SSO, error) {
	if !usesSSO(p) {
		return nil, usagef("single sign-on needs the settings security.protocol=SASL_SSL, sasl.mechanism=OAUTHBEARER, %s and %s", config.SSOIssuer, config.SSOClientID)
	}
	const other = "sasl.oauthbearer.token.endpoint.url"
	if p[other] != "" {
		return nil, usagef("%s and %s select different logins. Remove one of them", config.SSOIssuer, other)
	}
	settings, err := security.NewSSO(security.SettingsOf(p), a.securityEnv(a.ReadFile))
	return settings, usage(err)
}

// personsToken returns nil unless the settings are those of single sign-on.
func (l *link) personsToken(p client.Properties) (tokenFunc, error) {
	if l.token != nil || !usesSSO(p) {
		return l.token, nil
	}
	f, err := l.tokenFile(p)
	if err != nil {
		return nil, err
	}
	return f.token, nil
}

// tryToken is an sso.TryFunc.
func (l *link) tryToken(ctx context.Context, token string) (*client.Identity, error) {
	trial := *l
	trial.token = func(context.Context) (string, error) { return token, nil }
	cl, _, err := trial.newClient(kgo.RequestRetries(2))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return client.WhoAmI(ctx, cl)
}

// registryToken gives a person's token to a registry that has no login of its own,
// unless others could read it on the way.
func (l *link) registryToken(p client.Properties) ([]sr.ClientOpt, error) {
	token, err := l.personsToken(p)
	if token == nil || p[client.RegistryUser]+p[client.RegistryToken] != "" {
		return nil, err
	}
	settings, err := l.app.ssoOf(p)
	return []sr.ClientOpt{sr.PreReq(func(r *http.Request) (err error) {
		if safe, _ := settings.ParseURL(r.URL.String()); safe != nil {
			var text string
			text, err = token(r.Context())
			r.Header.Set("Authorization", "Bearer "+text)
		}
		return err
	})}, err
}
