package status

// Custody describes a broker's care for the last copy of records.
type Custody struct {
	Kept []Kept `json:"kept,omitempty"`
	// Retired counts the replicas that were moved away, and whose copy in the store is not confirmed yet.
	Retired int `json:"retired,omitempty"`
	// CheckError says why the latest background check of the objects has failed.
	CheckError string `json:"check_error,omitempty"`
}

// Kept is a replica, or a former one, that keeps tiered records because their copy in the store is in doubt.
type Kept struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`         // of the first such record
	Lost      bool   `json:"lost,omitempty"` // their object is missing or corrupt
	Error     string `json:"error"`
	FailingMs int64  `json:"failing_ms"`
	// Directory has the records if their segments were set aside, and is empty if a log has them.
	Directory string `json:"directory,omitempty"`
}

// Errors reach the tools as text, so a tool tells these cases by a phrase. Brokers of the previous release
// send the same phrases, which therefore must not change.
const (
	// SharedMayRemain is in a Finding's error about a lost object of a topic that is or was diskless.
	SharedMayRemain = "the store's shared/ objects may still have its diskless records, so copy those before a trim"
	// UndecidedTransaction is in the Partition.Error of the only hold that a trim ends.
	UndecidedTransaction = "only it tells how a transaction ended"
	// NeedsAcceptLoss is in the refusal of a reclaim that would give up objects.
	NeedsAcceptLoss = "`ottla storage reclaim --accept-loss`"
)
