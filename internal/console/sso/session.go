package sso

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/protocol"
)

// grant is what a verified answer of the token endpoint says.
type grant struct {
	user           protocol.Principal
	subject, nonce string
	expires        time.Time // of the ID token
	refreshToken   string    // may be empty
}

// verify checks the ID token's signature, issuer, audience and expiry.
func (p *Provider) verify(ctx context.Context, e endpoints, token *oauth2.Token) (grant, error) {
	raw, ok := token.Extra("id_token").(string)
	if !ok {
		return grant{}, errors.New("the provider sent no ID token")
	}
	id, err := e.verifier.Verify(ctx, raw)
	if err != nil {
		return grant{}, err
	}
	var claims map[string]any
	if err := id.Claims(&claims); err != nil {
		return grant{}, err
	}
	user, err := p.o.UserOf(claims)
	return grant{user, id.Subject, id.Nonce, id.Expiry, token.RefreshToken}, err
}

// Session is a person's login at the provider. Its methods may be called from any goroutine.
type Session struct {
	provider *Provider

	mu    sync.Mutex // held during a refresh, because a provider may accept a refresh token only once
	grant grant
	ended error
}

// ErrExpired ends a session whose provider has given it no refresh token.
var ErrExpired = errors.New("the ID token has expired")

// User returns the user of an ID token that has not expired, and refreshes the token if it must. An error ends the
// session for good, and comes with the user that it had.
func (s *Session) User() (protocol.Principal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended == nil && !time.Now().Before(s.grant.expires) {
		s.ended = s.refresh()
	}
	return s.grant.user, s.ended
}

// refresh takes no caller's context, so that a closed tab cannot end the session. The client has a timeout.
func (s *Session) refresh() error {
	if s.grant.refreshToken == "" {
		return ErrExpired
	}
	e, err := s.provider.discover()
	if err != nil {
		return err
	}
	ctx := oidc.ClientContext(context.Background(), s.provider.o.Client)
	token, err := e.config.TokenSource(ctx, &oauth2.Token{RefreshToken: s.grant.refreshToken}).Token()
	if err != nil {
		return fmt.Errorf("refresh the login: %w", err)
	}
	g, err := s.provider.verify(ctx, e, token)
	if err != nil {
		return fmt.Errorf("refresh the login: %w", err)
	}
	if g.subject != s.grant.subject || g.user.Name != s.grant.user.Name {
		return errors.New("the refreshed ID token names another user")
	}
	s.grant = g
	return nil
}
