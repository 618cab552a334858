package protocol

// PlannedWorkTag is ottla's tagged field in a DescribeQuorum response. Its value is the JSON of a
// []PlannedWork. It is absent if the active controller has nothing left to do.
const PlannedWorkTag = 10_020

// Kinds of PlannedWork. They are part of the wire format, and of the labels of a metric.
const (
	WorkGrowth       = "growth"       // topics gain replicas because brokers have joined
	WorkDecommission = "decommission" // replicas leave a decommissioned broker
	WorkDrain        = "drain"        // leaderships leave a drained broker
	WorkRebuild      = "rebuild"      // replicas leave a broker that has been down for too long
	WorkReassignment = "reassignment" // an administrator's reassignment
	WorkBalance      = "balance"      // replicas or preferred leaders move to even out the load
	WorkLeaders      = "leaders"      // leaderships return to their preferred replicas
	WorkVoters       = "voters"       // the metadata quorum gains voters
)

// PlannedWork is work that the active controller has not begun or not finished, for one reason.
type PlannedWork struct {
	Kind string `json:"kind"`
	// Node is the broker that a decommission, drain or rebuild empties, and otherwise -1.
	Node int32 `json:"node"`
	// Count is the number of partitions concerned. Partitions names them, or only the first of many.
	Count      int      `json:"count,omitempty"`
	Partitions []string `json:"partitions,omitempty"`
	// Waiting is false while the work advances. Reason is a clause for the operator in both cases.
	Waiting bool   `json:"waiting,omitempty"`
	Reason  string `json:"reason"`
	// WaitMs is the time until the wait ends by itself; 0 if that is unknown.
	WaitMs int64 `json:"wait_ms,omitempty"`
}
