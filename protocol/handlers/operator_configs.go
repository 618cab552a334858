package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/config"
)

// operatorConfigs need Alter on the cluster besides AlterConfigs. They do what needs Alter in Kafka:
// move replicas, remove nodes and voters, and finalize features. The lists of a recovery name
// addresses at which the active controller logs in with the node's credentials, and config.PushAllow
// those that brokers post to. Without marker.AppliedFiles a new node would create deleted users again.
var operatorConfigs = []string{
	"ottla.drained", "ottla.decommissioned", "ottla.quorum.voters", "ottla.finalize.after.ms",
	config.LostNodes, config.RunningOldNodes, config.StoppedOldNodes, config.PushAllow, marker.AppliedFiles,
	marker.Dismissed,
}

// checkOperatorConfig refuses a change of one of operatorConfigs by a caller who lacks the permission.
func (r *request) checkOperatorConfig(of configResource, name string) error {
	if of.of != kmsg.ConfigResourceTypeBroker || !slices.Contains(operatorConfigs, name) {
		return nil
	}
	return r.requireAlter(name)
}

func (r *request) requireAlter(name string) error {
	if r.mayCluster(protocol.OpAlter) {
		return nil
	}
	return protocol.Errorf(kerr.ClusterAuthorizationFailed, "Changing %s"+protocol.NeedsClusterAlter, name)
}

// unsetOnlyConfigs are set by the cluster alone. Each has the advice for a client that tries to set it.
var unsetOnlyConfigs = map[string]string{
	config.StorageID:          "To change the store, change ottla.storage.url.",
	config.RecoveryIncomplete: "That dismisses what health reports about a recovery.",
}

// checkUnsetOnly lets a client only unset one of unsetOnlyConfigs. That stops the journal, or dismisses a finding
// about access, and so needs Alter on the cluster. value is nil for a deletion.
func (r *request) checkUnsetOnly(of configResource, name string, value *string) error {
	advice, listed := unsetOnlyConfigs[name]
	if of.of != kmsg.ConfigResourceTypeBroker || !listed {
		return nil
	}
	switch v := nullable.OrEmpty(value); {
	case v != "" && v == r.Controller.Image().Config(config.Broker, of.name)[name]:
		return nil
	case v != "":
		return protocol.Errorf(kerr.InvalidRequest, "%s is set by the cluster, and can only be unset. %s", name, advice)
	}
	return r.requireAlter(name)
}

// checkOperatorReplacement is checkOperatorConfig for AlterConfigs, which deletes what it does not
// name. Repeating a value changes nothing.
func (r *request) checkOperatorReplacement(of configResource, values map[string]*string) error {
	if of.of != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	for name, value := range values { // the controller keeps those of unsetOnlyConfigs that are not named
		if err := r.checkUnsetOnly(of, name, value); err != nil {
			return err
		}
	}
	current := r.Controller.Image().Config(config.Broker, of.name)
	for _, name := range operatorConfigs {
		value, named := values[name]
		keptByController := !named && (name == marker.AppliedFiles || name == marker.Dismissed)
		if keptByController || nullable.OrEmpty(value) == current[name] {
			continue
		}
		if err := r.checkOperatorConfig(of, name); err != nil {
			return err
		}
	}
	return nil
}
