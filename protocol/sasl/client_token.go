package sasl

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"
)

const (
	tokenEndpointSetting  = oauthPrefix + "token.endpoint.url"
	loginHandlerSetting   = "sasl.login.callback.handler.class"
	unsecuredLoginHandler = oauthPackage + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
)

// tokenSource gets the OAUTHBEARER token with which a node logs in: from a token endpoint, from a
// file, or unsigned from the login module's options.
type tokenSource struct {
	endpoint *endpoint   // nil: unsigned
	grant    *grant      // nil unless the endpoint is HTTP
	cache    *tokenCache // likewise

	unsignedClaims   claims
	unsignedLifetime time.Duration
}

func newTokenSource(set *settings, module map[string]string) *tokenSource {
	if set.text(loginHandlerSetting) == unsecuredLoginHandler || set.text(tokenEndpointSetting) == "" {
		return newUnsignedSource(set, module)
	}
	retriever := set.requireClass(oauthPrefix+"jwt.retriever.class", oauthPackage+"DefaultJwtRetriever",
		oauthPackage+"ClientCredentialsJwtRetriever", oauthPackage+"FileJwtRetriever", bearerRetriever)
	s := &tokenSource{endpoint: newEndpoint(set, tokenEndpointSetting, module)}
	if s.endpoint == nil || s.endpoint.isFile() {
		return s
	}
	s.endpoint.setTimeouts(loginTimeout(set, "sasl.login.connect.timeout.ms"),
		loginTimeout(set, "sasl.login.read.timeout.ms"))
	s.grant = newGrant(set, retriever, module)
	s.cache = newTokenCache(set, func(ctx context.Context) ([]byte, error) {
		request, err := s.grant.request()
		if err != nil {
			return nil, err
		}
		return s.endpoint.read(ctx, request)
	})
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

func (s *tokenSource) token(ctx context.Context) (token string, err error) {
	switch {
	case s.endpoint == nil:
		return s.unsigned(time.Now())
	case s.cache != nil:
		token, err = s.cache.get(ctx)
	default:
		var text []byte
		text, err = s.endpoint.read(ctx, nil)
		token = strings.TrimSpace(string(text))
	}
	if err != nil {
		return "", fmt.Errorf("cannot get a token from %s: %w", tokenEndpointSetting, err)
	}
	return token, nil
}

func (s *tokenSource) unsigned(now time.Time) (string, error) {
	c := maps.Clone(s.unsignedClaims)
	c["iat"], c["exp"] = now.Unix(), now.Add(s.unsignedLifetime).Unix()
	payload, err := json.Marshal(c)
	text := base64.RawURLEncoding.EncodeToString
	return text([]byte(`{"alg":"none"}`)) + "." + text(payload) + ".", err
}
