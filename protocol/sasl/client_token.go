package sasl

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	tokenEndpointSetting  = oauthPrefix + "token.endpoint.url"
	loginHandlerSetting   = "sasl.login.callback.handler.class"
	unsecuredLoginHandler = oauthPackage + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
)

// tokenSource gets the OAUTHBEARER token with which a node logs in: from a token endpoint by the
// client credentials grant, from a file, or unsigned from the login module's options.
type tokenSource struct {
	endpoint *endpoint // nil: unsigned
	grant    *post

	unsignedClaims   claims
	unsignedLifetime time.Duration

	mu      sync.Mutex
	cached  string
	renewAt time.Time
}

func newTokenSource(set *settings, module map[string]string) *tokenSource {
	if set.text(loginHandlerSetting) == unsecuredLoginHandler || set.text(tokenEndpointSetting) == "" {
		return newUnsignedSource(set, module)
	}
	set.requireClass(oauthPrefix+"jwt.retriever.class", oauthPackage+"DefaultJwtRetriever",
		oauthPackage+"ClientCredentialsJwtRetriever", oauthPackage+"FileJwtRetriever")
	s := &tokenSource{endpoint: newEndpoint(set, tokenEndpointSetting, module)}
	if s.endpoint == nil || s.endpoint.isFile() {
		return s
	}
	s.endpoint.setTimeouts(loginTimeout(set, "sasl.login.connect.timeout.ms"),
		loginTimeout(set, "sasl.login.read.timeout.ms"))
	s.grant = &post{
		form:   url.Values{"grant_type": {"client_credentials"}},
		id:     cmp.Or(set.text(oauthPrefix+"client.credentials.client.id"), module["clientId"]),
		secret: cmp.Or(set.text(oauthPrefix+"client.credentials.client.secret"), module["clientSecret"]),
	}
	if scope := cmp.Or(set.text(oauthPrefix+"scope"), module["scope"]); scope != "" {
		s.grant.form.Set("scope", scope)
	}
	if s.grant.id == "" || s.grant.secret == "" {
		set.fail("%s needs %sclient.credentials.client.id and .secret; signed assertions are not supported",
			tokenEndpointSetting, oauthPrefix)
	}
	return s
}

// loginTimeout reads a timeout for the token endpoint. Zero, which is no limit in Java, is an hour.
func loginTimeout(set *settings, name string) time.Duration {
	if set.text(name) == "" {
		return endpointTimeout
	}
	return min(cmp.Or(set.duration(name, time.Millisecond), time.Hour), time.Hour)
}

func newUnsignedSource(set *settings, module map[string]string) *tokenSource {
	s := &tokenSource{unsignedClaims: claims{}}
	for option, value := range module {
		if name, ok := strings.CutPrefix(option, "unsecuredLoginStringClaim_"); ok {
			s.unsignedClaims[name] = value
		}
		if name, ok := strings.CutPrefix(option, "unsecuredLoginNumberClaim_"); ok {
			number, err := strconv.ParseFloat(value, 64)
			if err != nil {
				set.fail("%s must be a number", option)
			}
			s.unsignedClaims[name] = number
		}
		if name, ok := strings.CutPrefix(option, "unsecuredLoginListClaim_"); ok && value != "" {
			s.unsignedClaims[name] = strings.Split(value[1:], value[:1]) // the first character separates
		}
	}
	if len(s.unsignedClaims) == 0 {
		set.fail("this node has no token to log in to other nodes: set %s", tokenEndpointSetting)
	}
	seconds, err := strconv.ParseUint(cmp.Or(module["unsecuredLoginLifetimeSeconds"], "3600"), 10, 31)
	if err != nil {
		set.fail("unsecuredLoginLifetimeSeconds must be a number of seconds")
	}
	s.unsignedLifetime = time.Duration(seconds) * time.Second
	return s
}

func (s *tokenSource) token(ctx context.Context) (string, error) {
	now := time.Now()
	if s.endpoint == nil {
		return s.unsigned(now)
	}
	s.mu.Lock()
	token, fresh := s.cached, now.Before(s.renewAt)
	s.mu.Unlock()
	if fresh {
		return token, nil
	}
	document, err := s.endpoint.read(ctx, s.grant)
	if err != nil {
		return "", fmt.Errorf("cannot get a token from %s: %w", tokenEndpointSetting, err)
	}
	if s.endpoint.isFile() {
		return strings.TrimSpace(string(document)), nil
	}
	var answer claims
	err = json.Unmarshal(document, &answer)
	accessToken, _ := answer["access_token"].(string)
	idToken, _ := answer["id_token"].(string)
	if token = cmp.Or(accessToken, idToken); err != nil || token == "" {
		return "", errors.New("the answer of " + tokenEndpointSetting + " has no access_token")
	}
	seconds, _ := answer["expires_in"].(float64)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cached, s.renewAt = token, now.Add(time.Duration(min(seconds/2, 3600))*time.Second)
	return token, nil
}

// forget drops a token that was refused.
func (s *tokenSource) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.renewAt = time.Time{}
}

func (s *tokenSource) unsigned(now time.Time) (string, error) {
	c := maps.Clone(s.unsignedClaims)
	c["iat"], c["exp"] = now.Unix(), now.Add(s.unsignedLifetime).Unix()
	payload, err := json.Marshal(c)
	text := base64.RawURLEncoding.EncodeToString
	return text([]byte(`{"alg":"none"}`)) + "." + text(payload) + ".", err
}
