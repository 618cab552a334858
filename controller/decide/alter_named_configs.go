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
	if err := d.checkCallersMirror(); err != nil {
		return err
	}
	if err := d.checkSQSConfigs(after); err != nil {
		return err
	}
	if after[config.QueueDeleted]+after[config.QueuePredecessor] != "" {
		if err := RequireLevel(d.view, record.LevelOfSafeDefaults, "Remembering a deleted queue"); err != nil {
			return err
		}
	}
	v := d.broker()
	v.Override = after
	if err := config.ValidateGroup(v); err != nil {
		return kind(kerr.InvalidConfig, err)
	}
	return nil
}

// A resource counts against maxNamedResources once for each namedResourceBytes of its name and configs,
// or part of that, because a name and each value may have 32 KiB.
const namedResourceBytes = 2 << 10

func namedResourceWeight(name string, configs map[string]string) int {
	if len(configs) == 0 {
		return 0
	}
	size := len(name)
	for key, value := range configs {
		size += len(key) + len(value)
	}
	return (size + namedResourceBytes - 1) / namedResourceBytes
}

// resourceCounts holds, during one request, the weight of the resources of a scope that have configs.
type resourceCounts map[config.Scope]int

// admitNamed refuses the changes of one group or subscription if some node cannot read them, or if
// their growth in weight exceeds the limit. Refusing here leaves the request's other resources unaffected.
func (d *decision) admitNamed(scope config.Scope, changes []*record.Record, growth int, counts resourceCounts) error {
	if err := (&decision{view: d.view, records: changes}).checkLevel(); err != nil || growth <= 0 {
		return err
	}
	if _, counted := counts[scope]; !counted {
		for _, name := range d.view.ConfigResources(scope) {
			counts[scope] += namedResourceWeight(name, d.view.Config(scope, name))
		}
	}
	if limit := maxNamedResources[scope]; counts[scope]+growth > limit {
		return protocol.Errorf(kerr.PolicyViolation, "At most %d resources of this type can have configs, where one "+
			"counts once for each %d bytes. Delete the configs of one that is not in use.", limit, namedResourceBytes)
	}
	counts[scope] += growth
	return nil
}
