package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/group"
	"ottla/group/txn"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
)

// memoryLimit is a setting that bounds the state of a coordinator, and how much of it is used.
type memoryLimit struct {
	setting               string
	usedBytes, limitBytes int64
	refusals              int64 // requests, since the node's start
}

// memoryLimitsOf returns a function that reads the memory limits of the coordinators from their metrics.
func memoryLimitsOf(groups *group.Coordinator, transactions *txn.Coordinator) func() ([]memoryLimit, error) {
	own := prometheus.NewRegistry() // gathering the node's registry would measure the lag of all groups
	groups.RegisterMemoryMetrics(own)
	transactions.RegisterMemoryMetrics(own)
	return func() (limits []memoryLimit, _ error) {
		families, err := own.Gather()
		for _, family := range families {
			for i, m := range family.GetMetric() { // each family has every setting, in the same order
				if i == len(limits) {
					limits = append(limits, memoryLimit{setting: m.GetLabel()[0].GetValue()})
				}
				switch family.GetName() {
				case "ottla_coordinator_memory_bytes":
					limits[i].usedBytes = int64(m.GetGauge().GetValue())
				case "ottla_coordinator_memory_limit_bytes":
					limits[i].limitBytes = int64(min(m.GetGauge().GetValue(), 1<<62))
				case "ottla_coordinator_memory_refusals_total":
					limits[i].refusals = int64(m.GetCounter().GetValue())
				}
			}
		}
		return limits, err
	}
}

func fullCoordinators(id int32, limits []memoryLimit) (found []finding.Raised) {
	for _, m := range limits {
		// Refusals begin near three quarters. Below half, memory has been freed or the limit raised since.
		if m.refusals > 0 && m.usedBytes >= m.limitBytes/2 {
			found = append(found, finding.CoordinatorFull.At(id, "node %d uses %s of the %s that %s allows, and has "+
				"refused %s for it since its start. Its log names refused ids",
				id, phrase.RoundedSize(m.usedBytes), phrase.RoundedSize(m.limitBytes), m.setting,
				phrase.Quantity(int(m.refusals), "request")).Past(id, m.setting, m.refusals))
		}
	}
	return found
}
