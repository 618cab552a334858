package status

// PreviewLoss, an operation of protocol.StorageCommandTag, reads what the store has of the partitions of
// Request.Topic that have no leader. It changes nothing.
const PreviewLoss Op = "preview-loss"

// Outlook is what a partition keeps if an empty replica becomes its leader.
type Outlook struct {
	Partition int32 `json:"partition"`
	// The store has the offsets from Start up to End.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Unreadable counts the records among those whose objects are missing.
	Unreadable int64 `json:"unreadable,omitempty"`
	// Committed was the high watermark at JournaledMs, in Unix time. That is 0 if the journal knows none.
	Committed   int64 `json:"committed"`
	JournaledMs int64 `json:"journaled_ms,omitempty"`
}

// Offsets are those from From up to Next.
type Offsets struct {
	From int64 `json:"from"`
	Next int64 `json:"next"`
}
