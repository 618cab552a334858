package status

// Diskless is a broker's work for diskless topics.
type Diskless struct {
	// Writes is the failure of the uploads of shared objects, and Reads that of the reads from them.
	Writes Failure `json:"writes,omitzero"`
	Reads  Failure `json:"reads,omitzero"`
	// Sweep is set by the one broker that deletes shared objects.
	Sweep *Sweep `json:"sweep,omitempty"`
}

// Sweep describes the shared objects in the store, as of the last time that they were listed.
type Sweep struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// Spared counts those from before a recovery, which stay until the operator gives them up.
	Spared int `json:"spared,omitempty"`
	// Backlog counts those that are due for deletion. BacklogMs is the time since there were none.
	Backlog   int64 `json:"backlog,omitempty"`
	BacklogMs int64 `json:"backlog_ms,omitempty"`
	// Failure says why none can be deleted.
	Failure Failure `json:"failure,omitzero"`
}

// Usage is what an estimate of costs needs from a broker.
type Usage struct {
	LingerMs          int64 `json:"linger_ms"`
	SharedObjectBytes int64 `json:"shared_object_bytes"`
	UploadIntervalMs  int64 `json:"upload_interval_ms"`
	RangeObjectBytes  int64 `json:"range_object_bytes"`
	JournalIntervalMs int64 `json:"journal_interval_ms"`
	Brokers           int   `json:"brokers"`
	Racks             int   `json:"racks"` // no rack counts as one
	// Topics are those of users that have had records appended on this broker.
	Topics []TopicUsage `json:"topics"`
}

// TopicUsage describes a whole topic, and its records on one broker.
type TopicUsage struct {
	Topic      string `json:"topic"`
	Diskless   bool   `json:"diskless"`
	Tiered     bool   `json:"tiered"`
	Partitions int    `json:"partitions"`
	Brokers    int    `json:"brokers"` // that have a replica
	// RemoteFollowers is the number of a partition's replicas outside its first one's rack, and CoveredRacks that
	// of the racks with a replica of it. Both are averages.
	RemoteFollowers float64 `json:"remote_followers"`
	CoveredRacks    float64 `json:"covered_racks"`

	// The rates are averages since the broker's start or the topic's creation.
	BytesPerSecond   float64 `json:"bytes_per_second"`
	RecordsPerSecond float64 `json:"records_per_second"`
}
