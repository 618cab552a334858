package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

// operatorConfigs need Alter on the cluster besides AlterConfigs. They do what needs Alter in Kafka:
// move replicas, remove nodes and voters, and finalize features. The lists of a recovery name
// addresses at which the active controller logs in with the node's credentials.
var operatorConfigs = []string{
	"ottla.drained", "ottla.decommissioned", "ottla.quorum.voters", "ottla.finalize.after.ms",
	config.LostNodes, config.RunningOldNodes, config.StoppedOldNodes,
}

// checkOperatorConfig refuses a change of one of operatorConfigs by a caller who lacks the permission.
func (r *request) checkOperatorConfig(of configResource, name string) error {
	if of.of != kmsg.ConfigResourceTypeBroker || !slices.Contains(operatorConfigs, name) || r.mayCluster(protocol.OpAlter) {
		return nil
	}
	return protocol.Errorf(kerr.ClusterAuthorizationFailed, "Changing %s needs the permission Alter on the cluster.", name)
}

// checkOperatorReplacement is checkOperatorConfig for AlterConfigs, which deletes what it does not
// name. Repeating a value changes nothing.
func (r *request) checkOperatorReplacement(of configResource, values map[string]*string) error {
	if of.of != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	current := r.Controller.Image().Config(config.Broker, of.name)
	for _, name := range operatorConfigs {
		if orEmpty(values[name]) == current[name] {
			continue
		}
		if err := r.checkOperatorConfig(of, name); err != nil {
			return err
		}
	}
	return nil
}
