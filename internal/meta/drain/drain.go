// Package drain reads the settings that list the drained and the decommissioned nodes.
package drain

import (
	"strconv"

	"ottla/protocol"
	"ottla/protocol/config"
)

// Drained returns the nodes in ottla.drained. They lead no partition, and get no new replica.
func Drained(v config.Values) []protocol.BrokerID { return parse(v.List("ottla.drained")) }

// Decommissioned returns the nodes in ottla.decommissioned. They count as drained, and their replicas move away.
func Decommissioned(v config.Values) []protocol.BrokerID {
	return parse(v.List("ottla.decommissioned"))
}

// parse skips an entry that cannot be the id of any node.
func parse(list []string) (ids []protocol.BrokerID) {
	for _, entry := range list {
		if id, err := strconv.ParseInt(entry, 10, 32); err == nil {
			ids = append(ids, protocol.BrokerID(id))
		}
	}
	return ids
}
