package survey

import (
	"fmt"
	"maps"
	"slices"

	"ottla/protocol/config"
)

const minISRConfig = "min.insync.replicas"

// chooseInitial leaves in c.initial the configs that a topic lacks here, and can take. It remarks on the others.
func (v *view) chooseInitial(topic string, c *topicConfigs) {
	var ours map[string]string
	replicas := v.replicationFactor()
	if t := v.img.Topic(topic); t != nil && v.own[topic] != nil {
		ours, replicas = v.img.Config(config.Topic, topic), len(t.Partitions[0].Replicas)
	}
	for _, name := range slices.Sorted(maps.Keys(c.initial)) {
		theirs := c.initial[name]
		switch value, set := ours[name]; {
		case set && value == theirs:
		case set:
			c.remarks = append(c.remarks,
				fmt.Sprintf("%s is %s at the source, but %s here; unset it here to copy it", name, theirs, value))
		case name == minISRConfig && number(theirs) > int64(replicas):
			c.remarks = append(c.remarks,
				fmt.Sprintf("%s=%s is not copied, because the replication factor here is %d", name, theirs, replicas))
		default:
			continue
		}
		delete(c.initial, name)
	}
}
