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
	// Failure says why none can be deleted.
	Failure Failure `json:"failure,omitzero"`
}
