package decide

import (
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Groups and client metrics subscriptions are resources that a client creates by setting a config.
// These are the limits on how many may have configs.
var maxNamedResources = map[config.Scope]int{config.Group: 100_000, config.ClientMetrics: 1_000}

// maxResourceName is the longest group id that Kafka's records can hold, in bytes.
const maxResourceName = 32767

func isNamedScope(scope config.Scope) bool { return maxNamedResources[scope] > 0 }

// checkNamedResource checks the name of a group or a subscription.
func checkNamedResource(scope config.Scope, name string) error {
	switch {
	case name == "" && scope == config.Group:
		return protocol.Errorf(kerr.InvalidRequest, "Default group resources are not allowed.")
	case name == "":
		return protocol.Errorf(kerr.InvalidRequest, "Subscription name can't be empty")
	case len(name) > maxResourceName || !utf8.ValidString(name):
		return protocol.Errorf(kerr.InvalidRequest, "The resource name must be UTF-8 of at most %d bytes.", maxResourceName)
	}
	return nil
}

// checkNamedConfigs checks the configs that a group or a subscription would have.
func (d *decision) checkNamedConfigs(scope config.Scope, after map[string]string) error {
	if scope == config.ClientMetrics {
		_, err := config.ParseSubscription(after)
		return err
	}
	v := d.broker()
	v.Override = after
	if err := config.ValidateGroup(v); err != nil {
		return kind(kerr.InvalidConfig, err)
	}
	return nil
}

// resourceCounts holds, during one request, how many resources of a scope have configs.
type resourceCounts map[config.Scope]int

// admitNamed refuses the changes of one group or subscription if some node cannot read them, or if
// they create one resource too many. Refusing here leaves the request's other resources unaffected.
func (d *decision) admitNamed(scope config.Scope, changes []*record.Record, created bool, counts resourceCounts) error {
	if err := (&decision{view: d.view, records: changes}).checkLevel(); err != nil || !created {
		return err
	}
	if _, counted := counts[scope]; !counted {
		counts[scope] = len(d.view.ConfigResources(scope))
	}
	if limit := maxNamedResources[scope]; counts[scope] >= limit {
		return protocol.Errorf(kerr.PolicyViolation,
			"At most %d resources of this type can have configs. Delete the configs of one that is not in use.", limit)
	}
	counts[scope]++
	return nil
}
