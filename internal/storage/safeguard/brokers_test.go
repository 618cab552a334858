package safeguard

import (
	"strings"
	"testing"

	"ottla/protocol/config"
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
