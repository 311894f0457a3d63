package sso

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/internal/security"
)

func idTokenOf(tokens *oauth2.Token) string {
	text, _ := tokens.Extra("id_token").(string)
	return text
}

// verify checks a provider's answer for a session. That to a refresh may lack the ID token (OpenID Connect Core, 12.2).
func (p *Provider) verify(ctx context.Context, d *discovery, c Session, tokens *oauth2.Token) (*security.Person, error) {
	person := &security.Person{AccessToken: tokens.AccessToken, Subject: c.Subject}
	// Groups may be only in the access token, and their denials must hold. It may be opaque.
	if claims := security.UnverifiedClaims(tokens.AccessToken); p.settings.Issued(claims) {
		onlySignature := &oidc.Config{SkipClientIDCheck: true, SkipExpiryCheck: true, SkipIssuerCheck: true}
		if _, err := d.oidc.Verifier(onlySignature).Verify(ctx, tokens.AccessToken); err == nil {
			person.Access = claims
		}
	}
	if idTokenOf(tokens) == "" && c.Renewals > 0 && c.Form == AccessToken {
		return person, nil
	} else if idTokenOf(tokens) == "" {
		return nil, errNoIDToken
	}
	id, err := d.oidc.Verifier(&oidc.Config{ClientID: p.settings.ClientID, Now: p.settings.Now}).Verify(ctx, idTokenOf(tokens))
	if err != nil {
		return nil, fmt.Errorf("the ID token is not valid: %.300s", err.Error())
	}
	if err := id.Claims(&person.ID); err != nil {
		return nil, err
	}
	switch party, named := person.ID["azp"]; {
	case named && party != p.settings.ClientID:
		return nil, errors.New("the ID token was given to another client")
	case c.Renewals == 0 && id.Nonce != c.ID:
		return nil, errors.New("the ID token has the nonce of another login")
	case c.Renewals > 0 && id.Subject != c.Subject:
		return nil, errors.New("the ID token belongs to another person")
	}
	person.Subject = id.Subject
	return person, nil
}

var errNoIDToken = errors.New("the identity provider has sent no ID token")

// lifeOf returns how long an access token may be used: limit, unless the provider says less.
func lifeOf(tokens *oauth2.Token, limit time.Duration) time.Duration {
	if tokens.ExpiresIn <= 0 {
		return limit
	}
	return min(limit, time.Duration(tokens.ExpiresIn)*time.Second)
}
