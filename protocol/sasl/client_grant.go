package sasl

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/internal/base/jvm"
	"ottla/protocol/listener/certs"
)

// This file builds the request to a token endpoint. The client proves who it is with a secret or with
// a signed assertion (RFC 7523).

const (
	assertionPrefix = oauthPrefix + "assertion."
	keyFileSetting  = assertionPrefix + "private.key.file"
	templateSetting = assertionPrefix + "template.file"
	bearerRetriever = oauthPackage + "JwtBearerJwtRetriever"
)

// grant is a request for a token.
type grant struct {
	post
	assertion      func() (string, error) // nil with a secret
	assertionField string
}

// newGrant chooses as Kafka does: the jwt-bearer grant if its retriever is named, else the client
// credentials grant with an assertion if there is a file or an issuer for one, else with a secret.
func newGrant(set *settings, retriever string, module map[string]string) *grant {
	g := &grant{post: post{form: url.Values{"grant_type": {"client_credentials"}}}}
	if scope := cmp.Or(set.text(oauthPrefix+"scope"), module["scope"]); scope != "" {
		g.form.Set("scope", scope)
	}
	if retriever == bearerRetriever {
		g.form.Set("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
		g.assertionField, g.assertion = "assertion", newAssertion(set)
		return g
	}
	id := cmp.Or(set.text(oauthPrefix+"client.credentials.client.id"), module["clientId"])
	if set.text(assertionPrefix+"file") != "" || set.text(assertionPrefix+"claim.iss") != "" {
		g.form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		if id != "" {
			g.form.Set("client_id", id)
		}
		g.assertionField, g.assertion = "client_assertion", newAssertion(set)
		return g
	}
	g.id, g.secret = id, cmp.Or(set.text(oauthPrefix+"client.credentials.client.secret"), module["clientSecret"])
	if g.id == "" || g.secret == "" {
		set.fail("%s needs %sclient.credentials.client.id and .secret, or %[3]sfile, or %[3]sclaim.iss and "+
			".private.key.file", tokenEndpointSetting, oauthPrefix, assertionPrefix)
	}
	return g
}

// request returns the form for one attempt. A provider may accept each assertion only once.
func (g *grant) request() (*post, error) {
	if g.assertion == nil {
		return &g.post, nil
	}
	assertion, err := g.assertion()
	if err != nil {
		return nil, err
	}
	p := &post{form: maps.Clone(g.form)}
	p.form.Set(g.assertionField, assertion)
	return p, nil
}

// newAssertion returns a function that reads its files at every call, so that they can be replaced.
// It tries the function once, so that a mistake shows at the start.
func newAssertion(set *settings) (assertion func() (string, error)) {
	before := len(set.errs)
	if path := allowedFile(set, assertionPrefix+"file"); path != "" {
		assertion = func() (string, error) {
			text, err := os.ReadFile(path)
			if err != nil {
				return "", fmt.Errorf("%sfile: %w", assertionPrefix, err)
			}
			return strings.TrimSpace(string(text)), nil
		}
	} else {
		assertion = newAssertionSigner(set).sign
	}
	if len(set.errs) == before {
		if _, err := assertion(); err != nil {
			set.fail("%w", err)
		}
	}
	return assertion
}

// allowedFile reads a setting that names a file, which the JVM options may restrict.
func allowedFile(set *settings, name string) string {
	path := set.text(name)
	list, restricted := jvm.Parse(set.JavaOptions)[jvm.AllowedFiles]
	matches := func(item string) bool { return filepath.Clean(strings.TrimSpace(item)) == filepath.Clean(path) }
	if path != "" && restricted && !slices.ContainsFunc(strings.Split(list, ","), matches) {
		set.fail("%s is not among the files in -D%s", name, jvm.AllowedFiles)
	}
	return path
}

// assertionSigner makes assertions with the client's private key.
type assertionSigner struct {
	algorithm             jose.SignatureAlgorithm
	keyFile, passphrase   string
	templateFile          string // may be empty
	claims                claims
	lifetime, validBefore time.Duration
	withID                bool
}

func newAssertionSigner(set *settings) *assertionSigner {
	s := &assertionSigner{
		algorithm: jose.SignatureAlgorithm(strings.ToUpper(set.text(assertionPrefix + "algorithm"))),
		keyFile:   allowedFile(set, keyFileSetting), passphrase: set.text(assertionPrefix + "private.key.passphrase"),
		templateFile: allowedFile(set, templateSetting),
		claims: claims{
			"aud": set.text(assertionPrefix + "claim.aud"), "iss": set.text(assertionPrefix + "claim.iss"),
			"sub": set.text(assertionPrefix + "claim.sub"),
		},
		lifetime:    set.duration(assertionPrefix+"claim.exp.seconds", time.Second),
		validBefore: set.duration(assertionPrefix+"claim.nbf.seconds", time.Second),
		withID:      set.flag(assertionPrefix + "claim.jti.include"),
	}
	maps.DeleteFunc(s.claims, func(_ string, value any) bool { return value == "" })
	switch {
	case s.keyFile == "":
		set.fail("an assertion needs %s or %sfile", keyFileSetting, assertionPrefix)
	case strings.Contains(s.keyFile, "-----BEGIN"): // the error of reading it would quote the key
		set.fail("%s: expected a path, found PEM text", keyFileSetting)
	}
	return s
}

// sign lets the template override the configured claims, and the times and id override both, as Kafka does.
func (s *assertionSigner) sign() (string, error) {
	var template struct{ Header, Payload map[string]json.RawMessage }
	if s.templateFile != "" {
		text, err := os.ReadFile(s.templateFile)
		if err == nil {
			err = json.Unmarshal(text, &template)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", templateSetting, err)
		}
	}
	options, c, now := new(jose.SignerOptions), maps.Clone(s.claims), time.Now()
	for name, value := range template.Header {
		if name != "alg" {
			options.WithHeader(jose.HeaderKey(name), value)
		}
	}
	for name, value := range template.Payload {
		c[name] = value
	}
	c["iat"], c["exp"], c["nbf"] = now.Unix(), now.Add(s.lifetime).Unix(), now.Add(-s.validBefore).Unix()
	if s.withID {
		c["jti"] = rand.Text()
	}
	payload, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	key, err := s.readKey()
	if err != nil {
		return "", fmt.Errorf("%s: %w", keyFileSetting, err)
	}
	var signed *jose.JSONWebSignature
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: s.algorithm, Key: key}, options.WithType("JWT"))
	if err == nil {
		signed, err = signer.Sign(payload)
	}
	if err != nil {
		return "", fmt.Errorf("the key in %s does not fit %salgorithm=%s: %w",
			keyFileSetting, assertionPrefix, s.algorithm, err)
	}
	return signed.CompactSerialize()
}

func (s *assertionSigner) readKey() (any, error) {
	text, err := os.ReadFile(s.keyFile)
	if err != nil {
		return nil, err
	}
	return certs.ParsePrivateKey(text, s.passphrase, assertionPrefix+"private.key.passphrase")
}
