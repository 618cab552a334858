package main

import (
	"strings"
	"testing"
)

func TestConfigsOfGroupsAndSubscriptionsCanBeSetAndUnset(t *testing.T) {
	b := startBroker(t)
	for _, c := range []struct{ target, key, value, initial string }{
		{"group/a/b", "streams.num.standby.replicas", "1", "0"},
		{"client-metrics/apps", "match", "client_id=app-.*", ""},
	} {
		b.ottla(t, "", "config", "set", c.target, c.key+"="+c.value)
		if got := b.ottla(t, "", "config", "list", c.target); !strings.Contains(got, c.value) || strings.Count(got, "\n") != 2 {
			t.Errorf("%s after set: %q", c.target, got)
		}
		b.ottla(t, "", "config", "unset", c.target, c.key)
		if got := b.ottla(t, "", "config", "get", c.target, c.key); got != c.initial+"\n" {
			t.Errorf("%s after unset: %q", c.target, got)
		}
	}
}
