package sasl

import (
	"context"
	"errors"
)

// NewTokenSource returns a function that gets OAUTHBEARER tokens as a Kafka client does, from the
// client's settings and the options of its login module.
func NewTokenSource(settingsByName, module map[string]string) (func(context.Context) (string, error), error) {
	set := &settings{Options: Options{Lookup: func(name string) (string, bool) {
		value, ok := settingsByName[name]
		return value, ok
	}}}
	if set.text(tokenEndpointSetting) == "" && module["unsecuredLoginStringClaim_sub"] == "" {
		return nil, errors.New("OAUTHBEARER needs a token, or " + tokenEndpointSetting)
	}
	source := newTokenSource(set, module)
	return source.token, errors.Join(set.errs...)
}
