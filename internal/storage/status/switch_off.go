package status

// LocalStarts asks a broker where its replicas of Request.Topic start on its disks, before tiering is switched off.
// It is an operation of protocol.StorageCommandTag.
const LocalStarts Op = "local-starts"

// SwitchOff is the question of LocalStarts.
type SwitchOff struct {
	// Starts has the offset at which each partition would start.
	Starts map[int32]int64 `json:"starts,omitempty"`
	// The local retention that is set together with the switch. It counts if it is lower than the topic's.
	// A negative value is no limit.
	RetentionMs    int64 `json:"retention_ms"`
	RetentionBytes int64 `json:"retention_bytes"`
	// Pin has each replica without Retained records move its local start offset to Starts, and keep it there.
	Pin bool `json:"pin,omitempty"`
}

// ReplicaStart is the answer of one replica to LocalStarts.
type ReplicaStart struct {
	Partition  int32 `json:"partition"`
	LogStart   int64 `json:"log_start"`
	LocalStart int64 `json:"local_start"`
	// Retained counts the replica's records below SwitchOff.Starts that local retention keeps.
	Retained int64 `json:"retained,omitempty"`
}
