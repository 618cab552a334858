package config

// Retention is the topic config that says what ends a record's life: the topic's limits, or its queues.
const Retention = "ottla.retention"

// RetainUntilFinished is the value of Retention that keeps a record until every queue has finished it.
const RetainUntilFinished = "until-finished"

// UntilFinished reports whether a topic with these overrides keeps its records until its queues have
// finished them. No broker default can make it so.
func UntilFinished(overrides map[string]string) bool {
	return trim(overrides[Retention]) == RetainUntilFinished
}
