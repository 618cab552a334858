package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// SubscriptionOverride is the source of a value that is set for one client metrics subscription.
const SubscriptionOverride Source = 7

// The properties of a client that a subscription can match.
const (
	MatchInstanceID      = "client_instance_id"
	MatchClientID        = "client_id"
	MatchSoftwareName    = "client_software_name"
	MatchSoftwareVersion = "client_software_version"
	MatchSourceAddress   = "client_source_address"
	MatchSourcePort      = "client_source_port"
)

var matchProperties = []string{
	MatchInstanceID, MatchClientID, MatchSoftwareName, MatchSoftwareVersion, MatchSourceAddress, MatchSourcePort,
}

// maxMatchBytes bounds one regular expression of a subscription.
const maxMatchBytes = 1024

func clientMetricsTable() []*Definition {
	var out []*Definition
	for _, r := range []row{
		{"metrics", List, "", ClusterWide, applied, noEmptyElement,
			"Prefixes of the names of the metrics that clients push. '*' is all metrics, and empty is none."},
		{"interval.ms", Int, "300000", ClusterWide, applied, nil,
			"Time between a client's pushes, from 100 to 3600000. Milliseconds."},
		{"match", List, "", ClusterWide, applied, noEmptyElement,
			"PROPERTY=REGEX pairs that a client must all match. Empty matches every client."},
	} {
		out = append(out, r.definition(ClientMetrics, nil))
	}
	return out
}

// Subscription is a parsed client metrics subscription. It is not modified after parsing.
type Subscription struct {
	// Metrics holds prefixes of metric names. The element "*" stands for all metrics.
	Metrics  []string
	Interval time.Duration
	// Match holds, for some of the Match properties, a pattern that the whole value must match.
	Match map[string]*regexp.Regexp
}

// Matches reports whether the subscription applies to a client with the given Match properties. A
// property that the map lacks matches no pattern.
func (s Subscription) Matches(client map[string]string) bool {
	for property, pattern := range s.Match {
		if value, known := client[property]; !known || !pattern.MatchString(value) {
			return false
		}
	}
	return true
}

// ParseSubscription checks and parses the configs of one subscription. An error carries Kafka's code
// and message. It compiles regular expressions, so callers should keep the result.
func ParseSubscription(configs map[string]string) (Subscription, error) {
	names := sortedKeys(configs)
	for _, name := range names {
		if Lookup(ClientMetrics, name) == nil {
			return Subscription{}, protocol.Errorf(kerr.InvalidRequest, "Unknown client metrics configuration: %s", name)
		}
	}
	for _, name := range names {
		if err := Lookup(ClientMetrics, name).Validate(configs[name]); err != nil {
			return Subscription{}, protocol.Errorf(kerr.InvalidConfig, "%s", err)
		}
	}
	read := func(name string) string {
		value, _ := Values{Override: configs}.Value(Lookup(ClientMetrics, name))
		return value
	}
	ms := parseInt("interval.ms", read("interval.ms"))
	if ms < 100 || ms > hoursMs {
		return Subscription{}, protocol.Errorf(kerr.InvalidRequest,
			"Invalid value %d for interval.ms, interval must be between 100 and 3600000 (1 hour)", ms)
	}
	s := Subscription{
		Metrics: splitList(read("metrics")), Interval: time.Duration(ms) * time.Millisecond,
		Match: map[string]*regexp.Regexp{},
	}
	for _, pair := range splitList(read("match")) {
		property, pattern, err := parseMatch(pair)
		if err != nil {
			return Subscription{}, protocol.Errorf(kerr.InvalidConfig, "%s", err)
		}
		s.Match[property] = pattern
	}
	return s, nil
}

func parseMatch(pair string) (string, *regexp.Regexp, error) {
	illegal := wholeError("Illegal client matching pattern: " + pair)
	parts := strings.Split(strings.TrimRight(pair, "="), "=")
	if len(parts) != 2 || !slices.Contains(matchProperties, trim(parts[0])) {
		return "", nil, illegal
	}
	property, expression := trim(parts[0]), trim(parts[1])
	if len(expression) > maxMatchBytes {
		return "", nil, wholeError(fmt.Sprintf("The pattern for %s is longer than %d bytes.", property, maxMatchBytes))
	}
	// Compiled alone first, because "a)(b" would be valid between the anchors' parentheses.
	if _, err := regexp.Compile(expression); err != nil {
		return "", nil, illegal
	}
	pattern, err := regexp.Compile(`^(?:` + expression + `)$`)
	if err != nil {
		return "", nil, illegal
	}
	return property, pattern, nil
}

// subscriptionValue is Value for a config of a subscription.
func (v Values) subscriptionValue(d *Definition) (string, Source) {
	if value, ok := v.override(d); ok {
		return d.normalize(value), SubscriptionOverride
	}
	return d.Default, Default
}
