package sasl

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strings"
)

// NewTokenSource returns a function that gets OAUTHBEARER tokens as a Kafka client does, from the
// client's settings and the options of its login module. The JVM options give the allowed URLs, the
// proxy and the trust store.
func NewTokenSource(
	javaOptions string, settingsByName, module map[string]string,
) (func(context.Context) (string, error), error) {
	lookup := func(name string) (string, bool) {
		value, ok := settingsByName[name]
		return value, ok
	}
	set := &settings{Options: Options{Logger: slog.New(slog.DiscardHandler), Lookup: lookup, JavaOptions: javaOptions}}
	if set.text(tokenEndpointSetting) == "" && module["unsecuredLoginStringClaim_sub"] == "" {
		return nil, errors.New("OAUTHBEARER needs a token, or " + tokenEndpointSetting)
	}
	source := newTokenSource(set, module)
	if source.cache != nil {
		source.cache.onDemand = true
		if _, retries := settingsByName["sasl.login.retry.backoff.max.ms"]; !retries {
			source.cache.maxBackoff = 0 // a command reports a failure at once
		}
	}
	if source.grant != nil && strings.EqualFold(strings.TrimSpace(settingsByName[oauthPrefix+"header.urlencode"]), "true") {
		source.grant.id, source.grant.secret = url.QueryEscape(source.grant.id), url.QueryEscape(source.grant.secret)
	}
	return source.token, errors.Join(set.errs...)
}
