package status

// The operations of protocol.StorageCommandTag on the journal.
const (
	// VerifyJournal reads the broker's part of the journal, and writes again what is missing or corrupt.
	VerifyJournal Op = "verify-journal"
	// Inspect reads the whole journal as a restore would. With Request.Deep it also lists the range objects.
	Inspect Op = "inspect"
)

// JournalChecks says what a broker has found when it compared the store with its journal.
type JournalChecks struct {
	CheckedMs *int64 `json:"checked_ms,omitempty"` // since the last comparison; nil before the first
	// Damage names a missing or corrupt object that a restore needs, and that is not written again yet.
	Damage string `json:"damage,omitempty"`
	// Repaired is the last damage that the broker has repaired, RepairedMs ago.
	Repaired   string `json:"repaired,omitempty"`
	RepairedMs int64  `json:"repaired_ms,omitempty"`
}
