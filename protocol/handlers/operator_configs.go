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
// addresses at which the active controller logs in with the node's credentials, and config.PushAllow
// those that brokers post to.
var operatorConfigs = []string{
	"ottla.drained", "ottla.decommissioned", "ottla.quorum.voters", "ottla.finalize.after.ms",
	config.LostNodes, config.RunningOldNodes, config.StoppedOldNodes, config.PushAllow,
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
	return protocol.Errorf(kerr.ClusterAuthorizationFailed, "Changing %s needs the permission Alter on the cluster.", name)
}

// checkStorageID lets a client only unset ottla.storage.id, which stops the journal, and so needs Alter on
// the cluster. The brokers alone set it, once they have compared their stores. value is nil for a deletion.
func (r *request) checkStorageID(of configResource, name string, value *string) error {
	if of.of != kmsg.ConfigResourceTypeBroker || name != config.StorageID {
		return nil
	}
	switch id := orEmpty(value); {
	case id != "" && id == r.Controller.Image().Config(config.Broker, of.name)[name]:
		return nil
	case id != "":
		return protocol.Errorf(kerr.InvalidRequest,
			"%s is set by the cluster, and can only be unset. To change the store, change ottla.storage.url.", name)
	}
	return r.requireAlter(name)
}

// checkOperatorReplacement is checkOperatorConfig for AlterConfigs, which deletes what it does not
// name. Repeating a value changes nothing.
func (r *request) checkOperatorReplacement(of configResource, values map[string]*string) error {
	if of.of != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	if id, named := values[config.StorageID]; named { // the controller keeps one that is not named
		if err := r.checkStorageID(of, config.StorageID, id); err != nil {
			return err
		}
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
