package storageadmin

import (
	"fmt"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// asideCopy is a directory of segments that a broker has set aside.
type asideCopy struct {
	node int32
	status.Kept
}

func (a asideCopy) String() string {
	return fmt.Sprintf("%s on node %d: %s", admin.PartitionName(a.Topic, a.Partition), a.node, health.DescribeAside(a.Kept))
}

// asideCopies returns those of a topic, or of all if topic is empty.
func asideCopies(answers []storageAnswer, topic string) (all []asideCopy) {
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for _, k := range a.Broker.Custody.Kept {
			if k.Directory != "" && (topic == "" || k.Topic == topic) {
				all = append(all, asideCopy{a.node, k})
			}
		}
	}
	return all
}
