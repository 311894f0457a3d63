package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"ottla/internal/client"
	"ottla/internal/security"
	"ottla/internal/sso"
)

// tokenFile has the tokens of a profile. All commands share it, also at the same time.
type tokenFile struct {
	app           *App
	profile, path string
	settings      *security.SSO
	provider      *sso.Provider
}

// lockTime is longer than another command waits for the provider.
const lockTime = 30 * time.Second

// noTokenError is a login that has failed before the cluster was asked.
type noTokenError struct{ error }

func (a *App) tokensPath(profile string) string {
	return filepath.Join(filepath.Dir(a.profilesFile()), "tokens", url.QueryEscape(profile)+".json")
}

func (a *App) deleteTokens(profile string) error {
	if err := os.Remove(a.tokensPath(profile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (l *link) tokenFile(p client.Properties) (*tokenFile, error) {
	settings, err := l.app.ssoOf(p)
	if err != nil {
		return nil, err
	}
	all, err := l.app.loadProfiles()
	if err != nil {
		return nil, err
	}
	name := l.profile
	if !l.second {
		name = cmp.Or(name, l.app.Getenv(ProfileEnv), all.Current)
	}
	if name == "" {
		return nil, usagef("the tokens of single sign-on belong to a profile: save the settings with 'ottla profile create'")
	}
	return &tokenFile{app: l.app, profile: name, path: l.app.tokensPath(name), settings: settings, provider: sso.NewProvider(settings)}, nil
}

// token returns the bearer token. It gets a new one after half of the lifetime. If the
// provider does not answer, it uses the old one while that is valid.
func (f *tokenFile) token(ctx context.Context) (string, error) {
	tokens, err := f.load()
	if err != nil || time.Now().After(tokens.Renew) {
		err = f.locked(ctx, func() (err error) {
			tokens, err = f.renew(ctx)
			return err
		})
	}
	if err != nil {
		return "", noTokenError{err}
	}
	return tokens.Bearer(), nil
}

// renew reads the file again, because another command may have used its refresh token.
func (f *tokenFile) renew(ctx context.Context) (sso.Tokens, error) {
	old, err := f.load()
	switch now := time.Now(); {
	case err != nil, now.Before(old.Renew), old.Refresh == "" && now.Before(old.Expires):
		return old, err
	case old.Refresh == "":
		return old, f.needsLogin(sso.ErrExpired)
	}
	tokens, err := f.provider.Refresh(ctx, old)
	switch {
	case err == nil && time.Now().After(tokens.Expires):
		return old, cmp.Or(f.save(tokens), f.needsLogin(errors.New("the cluster needs an ID token, which the identity provider does not renew")))
	case err == nil:
		return tokens, f.save(tokens)
	case errors.Is(err, sso.ErrEnded):
		return old, f.needsLogin(err)
	case time.Now().Before(old.Expires):
		return old, nil
	}
	return old, fmt.Errorf("cannot renew the login: %w", err)
}

func (f *tokenFile) needsLogin(cause error) error {
	return fmt.Errorf("%w: run 'ottla login --profile %s'", cause, f.profile)
}

func (f *tokenFile) load() (tokens sso.Tokens, _ error) {
	content, err := os.ReadFile(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return sso.Tokens{}, f.needsLogin(sso.ErrNoSession)
	case err != nil:
		return sso.Tokens{}, err
	case json.Unmarshal(content, &tokens) != nil:
		return sso.Tokens{}, f.needsLogin(errors.New(f.path + " is damaged"))
	case tokens.Issuer != f.settings.Issuer, tokens.ClientID != f.settings.ClientID:
		return sso.Tokens{}, f.needsLogin(errors.New("the last login was for another issuer or client"))
	}
	return tokens, nil
}

// save replaces the file as a whole. The new one has the mode 0600.
func (f *tokenFile) save(tokens sso.Tokens) error {
	file, err := os.CreateTemp(filepath.Dir(f.path), "new-*")
	if err != nil {
		return err
	}
	if err = errors.Join(json.NewEncoder(file).Encode(tokens), file.Sync(), file.Close()); err == nil {
		err = os.Rename(file.Name(), f.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}

// locked runs change while no other command changes the file.
func (f *tokenFile) locked(ctx context.Context, change func() error) error {
	if f.app.LockFile == nil {
		return errors.New("files cannot be locked")
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lockTime)
	defer cancel()
	lock, err := f.app.LockFile(ctx, f.path+".lock")
	if err != nil {
		return err
	}
	return cmp.Or(change(), lock.Close())
}
