//go:build clients

package clients

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// credentials is one way to connect. It is spelled out for each kind of client.
type credentials struct {
	listener       string // also the security protocol
	mechanism      string // "" without SASL
	user, password string
	delegated      bool   // user and password are a delegation token's id and HMAC
	principal      string // the user that the broker must see; "" if it must refuse the login
}

func passwordLogin(listener, mechanism, user string) credentials {
	return credentials{listener: listener, mechanism: mechanism, user: user, password: passwordOf(user), principal: user}
}

// createLogins creates users and a token, and returns every way to connect, by name. Each mechanism
// has its own user, so the ACLs of one do not serve another.
func (b *securedBroker) createLogins(t *testing.T) map[string]credentials {
	altered, err := b.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "scram256", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: passwordOf("scram256")},
		{User: "scram512", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: passwordOf("scram512")},
	})
	need(t, err)
	need(t, altered.Error())
	token, err := b.admin.CreateDelegationToken(t.Context(),
		kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "owner"}})
	need(t, err)

	logins := map[string]credentials{"mutual-tls": {listener: "SSL", principal: "certified"}}
	for name, c := range map[string]credentials{
		"plain":    passwordLogin("SASL_SSL", "PLAIN", "plain"),
		"scram256": passwordLogin("SASL_SSL", "SCRAM-SHA-256", "scram256"),
		"scram512": passwordLogin("SASL_SSL", "SCRAM-SHA-512", "scram512"),
		"oauth":    passwordLogin("SASL_SSL", "OAUTHBEARER", "service"),
		"token": {
			listener: "SASL_SSL", mechanism: "SCRAM-SHA-256", delegated: true, principal: "owner",
			user: token.TokenID, password: base64.StdEncoding.EncodeToString(token.HMAC),
		},
	} {
		unencrypted, wrong := c, c
		unencrypted.listener = "SASL_PLAINTEXT"
		wrong.password, wrong.principal = "wrong", ""
		if c.mechanism == "OAUTHBEARER" { // a wrong secret would not get as far as the broker
			wrong.user, wrong.password = stranger, passwordOf(stranger)
		}
		logins[name+"-tls"], logins[name], logins[name+"-wrong"] = c, unencrypted, wrong
	}
	return logins
}

// java returns the properties of a Java client.
func (s *site) java(b *securedBroker, c credentials) map[string]string {
	p := map[string]string{"bootstrap.servers": b.listeners[c.listener], "security.protocol": c.listener}
	if strings.HasSuffix(c.listener, "SSL") {
		p["ssl.truststore.location"], p["ssl.truststore.password"] = s.store("trust.jks"), storePassword
	}
	if c.listener == "SSL" {
		p["ssl.keystore.type"] = "PKCS12"
		p["ssl.keystore.location"], p["ssl.keystore.password"] = s.store("client.p12"), storePassword
	}
	const modules = "org.apache.kafka.common.security."
	login := fmt.Sprintf(" required username=%q password=%q", c.user, c.password)
	switch c.mechanism {
	case "":
		return p
	case "PLAIN":
		p["sasl.jaas.config"] = modules + "plain.PlainLoginModule" + login + ";"
	case "OAUTHBEARER":
		maps.Copy(p, map[string]string{
			"sasl.jaas.config":                                  modules + "oauthbearer.OAuthBearerLoginModule required;",
			"sasl.login.callback.handler.class":                 modules + "oauthbearer.OAuthBearerLoginCallbackHandler",
			"sasl.oauthbearer.token.endpoint.url":               s.tokenURL,
			"sasl.oauthbearer.client.credentials.client.id":     c.user,
			"sasl.oauthbearer.client.credentials.client.secret": c.password,
		})
	default:
		if c.delegated {
			login += ` tokenauth="true"`
		}
		p["sasl.jaas.config"] = modules + "scram.ScramLoginModule" + login + ";"
	}
	p["sasl.mechanism"] = c.mechanism
	return p
}

// librdkafka returns the properties of a client of librdkafka, which has no delegation tokens.
func (s *site) librdkafka(b *securedBroker, c credentials) map[string]string {
	p := map[string]string{
		"bootstrap.servers": b.listeners[c.listener], "security.protocol": c.listener, "ssl.ca.location": s.store("ca.pem"),
	}
	switch c.mechanism {
	case "":
		p["ssl.keystore.location"], p["ssl.keystore.password"] = s.store("client.p12"), storePassword
		return p
	case "OAUTHBEARER":
		p["sasl.oauthbearer.method"], p["sasl.oauthbearer.token.endpoint.url"] = "oidc", s.tokenURL
		p["sasl.oauthbearer.client.id"], p["sasl.oauthbearer.client.secret"] = c.user, c.password
	default:
		p["sasl.username"], p["sasl.password"] = c.user, c.password
	}
	p["sasl.mechanism"] = c.mechanism
	return p
}

// franzGo returns the options of a franz-go client.
func (s *site) franzGo(t *testing.T, b *securedBroker, c credentials) []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(b.listeners[c.listener])}
	switch c.listener {
	case "SSL":
		opts = append(opts, kgo.DialTLSConfig(&tls.Config{RootCAs: s.roots, Certificates: []tls.Certificate{s.identity}}))
	case "SASL_SSL":
		opts = append(opts, kgo.DialTLSConfig(&tls.Config{RootCAs: s.roots}))
	}
	salted := scram.Auth{User: c.user, Pass: c.password, IsToken: c.delegated}
	switch c.mechanism {
	case "PLAIN":
		opts = append(opts, kgo.SASL(plain.Auth{User: c.user, Pass: c.password}.AsMechanism()))
	case "SCRAM-SHA-256":
		opts = append(opts, kgo.SASL(salted.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		opts = append(opts, kgo.SASL(salted.AsSha512Mechanism()))
	case "OAUTHBEARER":
		token, err := s.token(c.user)
		need(t, err)
		opts = append(opts, kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	}
	return opts
}

// propertiesText does not escape: no value here has a backslash or a line break.
func propertiesText(properties map[string]string) string {
	var text strings.Builder
	for name, value := range properties {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	return text.String()
}

func writeClientFile(t *testing.T, dir, name string, properties map[string]string) string {
	file := filepath.Join(dir, name)
	need(t, os.WriteFile(file, []byte(propertiesText(properties)), 0o600))
	return file
}
