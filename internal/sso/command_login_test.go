package sso

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/acl"
)

func TestLoopbackLoginAndItsRefreshes(t *testing.T) {
	s := newSite(t)
	s.idp.With(func(s *state) {
		s.ReturnAddress, s.IDClaims = "", map[string]any{"exp": time.Now().Add(time.Minute).Unix()}
	})
	p := s.node().provider
	p.settings.LoginRedirect = "http://127.0.0.1:0/callback"
	browse := func(address string, want int) {
		resp, err := s.server.Client().Get(address)
		s.check(err)
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: %s", address, resp.Status)
		}
	}
	tokens, err := p.Login(t.Context(), func(address, _ string) {
		u, _ := url.Parse(address)
		browse(u.Query().Get("redirect_uri")+"?code=other&state=other", http.StatusBadRequest)
		browse(address, http.StatusOK)
	})
	s.check(err)
	first := p.InForm(tokens, BothTokens)
	if time.Until(first.Expires) > time.Minute {
		t.Errorf("the login outlives its ID token, until %v", first.Expires)
	}
	second, err := p.Refresh(t.Context(), first)
	if err != nil || second.Form != BothTokens || second.ID == first.ID {
		t.Errorf("%+v, %v", second, err)
	}
	s.idp.With(func(s *state) { s.NoRefreshedID = true })
	if third, err := p.Refresh(t.Context(), second); err != nil || third.Bearer() != second.Bearer() || third.Refresh == second.Refresh {
		t.Errorf("without an ID token: %+v, %v", third, err)
	}
}

func TestChooseTakesTheFirstTokenThatBringsTheGroups(t *testing.T) {
	type accepted = map[string]*acl.Identity
	whole, partial := &acl.Identity{People: new(acl.People)}, &acl.Identity{GroupsUnknown: "why"}
	for i, c := range []struct {
		accepted accepted
		want     Form
		err      error
	}{
		{accepted{"a": whole, "i~a": whole}, AccessToken, nil},
		{accepted{"a": partial, "i~a": whole}, BothTokens, nil},
		{accepted{"a": partial}, AccessToken, nil},
		{accepted{"i~a": partial}, BothTokens, nil},
		{accepted{"i": nil}, IDToken, nil},
		{accepted{"i": whole}, BothTokens, ErrRefused},
		{nil, BothTokens, ErrRefused},
	} {
		form, _, err := Choose(t.Context(), "i", "a", func(_ context.Context, bearer string) (*acl.Identity, error) {
			if who, ok := c.accepted[bearer]; ok {
				return who, nil
			}
			return nil, kerr.SaslAuthenticationFailed
		})
		if form != c.want || !errors.Is(err, c.err) {
			t.Errorf("case %d: %q, %v", i, form, err)
		}
	}
}

func TestChooseNoticesGroupsThatTheClusterMisses(t *testing.T) {
	const id = "h.eyJnIjoicmVkIn0.s" // {"g":"red"}
	for _, ofBoth := range []error{nil, kerr.SaslAuthenticationFailed} {
		form, _, err := Choose(t.Context(), id, "a", func(_ context.Context, bearer string) (*acl.Identity, error) {
			if bearer == "a" {
				return &acl.Identity{GroupsClaim: "g", People: &acl.People{GroupsSources: []string{"access_token"}}}, nil
			}
			return &acl.Identity{Groups: []string{"red"}}, ofBoth
		})
		if (form == BothTokens) != (ofBoth == nil) || errors.Is(err, ErrRefused) != (ofBoth != nil) {
			t.Errorf("%v: %q, %v", ofBoth, form, err)
		}
	}
}
