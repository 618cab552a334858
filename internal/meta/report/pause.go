package report

// Causes of a Pause. Each is the setting that holds the work back.
const (
	CleanerDisabled  = "log.cleaner.enable"
	NoCleanerThreads = "log.cleaner.threads"
	CopyDisabled     = "remote.log.copy.disable"
	BelowMinISR      = "min.insync.replicas" // uncommitted records wait for more replicas
)

// MaxPausedTopics bounds the Pauses of one cause in a report. Those of the longest wait are kept.
const MaxPausedTopics = 100

// Pause is the work on one topic that a broker does not do, for one cause.
type Pause struct {
	Cause     string `json:"cause"`
	Topic     string `json:"topic"`
	Compacted bool   `json:"compacted,omitempty"`
	// ForMs is how long the work has waited; 0 if that is unknown.
	ForMs int64 `json:"for_ms,omitempty"`
	// InSync is the size of the smallest ISR, for BelowMinISR.
	InSync int `json:"in_sync,omitempty"`
}
