package safeguard

import (
	"maps"
	"strings"
	"testing"

	"ottla/protocol/config"
	"ottla/protocol/listener"
)

func TestANodeLacksWhatItLeavesUnsetAndAllBrokersHaveStricter(t *testing.T) {
	long, secured := Values{OffsetsRetention: "99999"}, Values{config.AuthorizerClass: config.StandardAuthorizer}
	for name, test := range map[string]struct {
		node    Values
		brokers []Values
		want    string
	}{
		"no journal":      {nil, nil, ""},
		"defaults":        {nil, []Values{nil}, ""},
		"unset":           {nil, []Values{long, long}, "offsets.retention.minutes=99999"},
		"set explicitly":  {Values{OffsetsRetention: "10080"}, []Values{long}, ""},
		"brokers differ":  {nil, []Values{long, nil}, ""},
		"console":         {nil, []Values{{"ottla.console": "off"}}, "ottla.console=off"},
		"same authorizer": {secured, []Values{secured}, ""},
		"no authorizer": {nil, []Values{secured},
			"authorizer.class.name=" + config.StandardAuthorizer + " allow.everyone.if.no.acl.found=false"},
	} {
		var brokers []config.Values
		for _, static := range test.brokers {
			brokers = append(brokers, config.Values{Static: Of(static, nil)})
		}
		got := strings.Join(Lacking(config.Values{Static: test.node}, Of(test.node, nil), brokers), " ")
		if got != test.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestSuperUsersAndListenersAreCompared(t *testing.T) {
	node := func(superUsers string, p listener.Protocol) Values {
		static := Values{config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: superUsers}
		return Of(static, []listener.Listener{{Route: listener.Route{Protocol: p}}})
	}
	login, anonymous := listener.SASLSSL, listener.SSL
	strict, open := node("User:a", login), node("User:a", login)
	open[config.AllowIfNoACL] = "true"
	for name, lax := range map[string]Values{
		config.SuperUsers: node("User:a;User:b", login), anonymousListener: node("User:a", anonymous),
		config.AllowIfNoACL: open,
	} {
		if got := Opened(lax, []config.Values{{Static: strict}}); len(got) != 1 || !strings.HasPrefix(got[0], name) {
			t.Errorf("%s: %q", name, got)
		}
		if got := Opened(lax, []config.Values{{Static: strict}, {Static: lax}}); got != nil {
			t.Errorf("%s, beside a broker that is as lax: %q", name, got)
		}
		if maps.Equal(InForce(lax, config.Values{}), InForce(strict, config.Values{})) {
			t.Errorf("health sees no difference in %s", name)
		}
	}
}

func TestHealthComparesAccessRulesByFingerprintsThatNeedTheSecret(t *testing.T) {
	for _, name := range fingerprinted {
		shown := func(value, secret string) string {
			return InForce(WithFingerprints(Values{name: value}, secret), config.Values{})[name]
		}
		got := shown("User:a", "secret")
		if got != shown("User:a", "secret\n") || strings.Contains(got, "User:a") {
			t.Errorf("%s is shown as %q", name, got)
		}
		if got == shown("User:b", "secret") || got == shown("User:a", "guess") || shown("User:a", "") != "" {
			t.Errorf("%s: %q does not depend on both the value and the secret", name, got)
		}
	}
}

func TestAnotherIssuerOrGroupsClaimIsLaxerAndNoneIsNot(t *testing.T) {
	old := Of(Values{oidcIssuer: "https://a", config.GroupsClaim: "roles"}, nil)
	for want, static := range map[string]Values{
		"":                 {config.GroupsClaim: ""},
		config.GroupsClaim: {oidcIssuer: "https://a"},
		oidcIssuer:         {oidcIssuer: "https://b", config.GroupsClaim: "roles"},
		subjectClaim:       {oidcIssuer: "https://a", config.GroupsClaim: "roles", subjectClaim: "email"},
	} {
		var laxer string
		for _, s := range All {
			if s.Laxer(Of(static, nil)[s.Name], old[s.Name]) {
				laxer += s.Name
			}
		}
		if laxer != want {
			t.Errorf("%v is laxer in %q", static, laxer)
		}
	}
}
