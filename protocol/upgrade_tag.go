package protocol

// UpgradeTag is ottla's tagged field in a DescribeQuorum response that holds an Upgrade as JSON. It is
// present only while an upgrade is not finalized. Other clients ignore it.
const UpgradeTag = 10_001

// Upgrade describes an upgrade that is not finalized, as the active controller sees it.
type Upgrade struct {
	Features []PendingFeature `json:"features"` // ottla.metadata first
	// Outdated are the registered nodes whose version does not support the new levels.
	Outdated []int32 `json:"outdated"`
	// Down are the fenced brokers. They delay automatic finalization, but not a manual one.
	Down []int32 `json:"down"`
	// FinalizeAtMs is when the cluster finalizes by itself, in milliseconds since the Unix epoch. It is
	// 0 while nodes are outdated, and if automatic finalization is off.
	FinalizeAtMs int64 `json:"finalize_at_ms"`
}

// PendingFeature is a feature that finalization raises from Level to Target.
type PendingFeature struct {
	Name   string `json:"name"`
	Level  int16  `json:"level"`
	Target int16  `json:"target"`
}
