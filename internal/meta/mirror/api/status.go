package api

import (
	"slices"

	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Unknown stands for a lag or an estimate that cannot be told. It must never be shown as 0.
const Unknown = -1

// Mirror is the status of a mirror.
type Mirror struct {
	Name            string         `json:"name"`
	Source          []string       `json:"source"`
	SourceClusterID string         `json:"source_cluster_id"`
	Settings        state.Settings `json:"settings"`
	State           state.Phase    `json:"state"` // see state.Mirror.Phase
	CreatedMs       int64          `json:"created_ms"`
	Lag
	Topics []Topic `json:"topics"`
	Report
}

// Report is what the brokers have found while copying everything but records.
type Report struct {
	Groups        []Group   `json:"groups,omitempty"`
	UsersToCreate []string  `json:"users_to_create,omitempty"`
	Problems      []Finding `json:"problems,omitempty"` // something is not being copied
	Warnings      []Finding `json:"warnings,omitempty"`
}

// Lag is the progress of partitions that are not promoted.
type Lag struct {
	// CaughtUp says that each is being copied, and is at most a few seconds behind. In answer to Request.Fresh,
	// each also has everything that the source had when the request came.
	CaughtUp       bool  `json:"caught_up"`
	LagRecords     int64 `json:"lag_records"`    // or Unknown
	LagMs          int64 `json:"lag_ms"`         // the largest of any partition, or Unknown
	SourceRecords  int64 `json:"source_records"` // offsets between the source's start and end, as far as known
	BytesPerSecond int64 `json:"bytes_per_second"`
	RemainingMs    int64 `json:"remaining_ms"` // estimated time until it has caught up, or Unknown
	// IdleMs is how long none of the partitions that are behind has made progress.
	IdleMs int64 `json:"idle_ms,omitempty"`
}

// Topic is the status of a mirrored or promoted topic.
type Topic struct {
	Name           string      `json:"name"`
	State          state.Phase `json:"state"`
	SinceMs        int64       `json:"since_ms"`
	PartitionCount int         `json:"partition_count"`
	Stopped        int         `json:"stopped_partitions,omitempty"`
	Lag
	// Problems are faults: stopped or failing partitions, and writes to the source after the promotion.
	Problems []string `json:"problems,omitempty"`
	// Blockers are what else keeps the topic from being promoted now: lag, other producers, open transactions.
	Blockers []string `json:"blockers,omitempty"`
	// Forced says that it was promoted without the source, so that it may lack the records after Ends.
	Forced     bool        `json:"forced,omitempty"`
	Ends       []state.End `json:"ends,omitempty"`
	Partitions []Partition `json:"partitions,omitempty"`
	// OffsetsCopiedMs is OldestOffsetsMs at the time of a forced promotion.
	OffsetsCopiedMs int64 `json:"offsets_copied_ms,omitempty"`
}

// Partition is a leader's view of a partition that it copies.
type Partition struct {
	Topic       string               `json:"topic"`
	Partition   int32                `json:"partition"`
	LeaderEpoch protocol.LeaderEpoch `json:"leader_epoch"`

	End              protocol.Offset `json:"end"`       // the log end offset here
	Committed        protocol.Offset `json:"committed"` // the high watermark here
	OpenTransactions int32           `json:"open_transactions,omitempty"`

	// ContactMs is when the source last answered for the partition, with a log that continues this one. Until
	// it has in this leadership, ContactMs is 0, and SourceStart and SourceEnd are -1.
	ContactMs   int64           `json:"contact_ms"`
	SourceStart protocol.Offset `json:"source_start"`
	SourceEnd   protocol.Offset `json:"source_end"`
	// LagMs is how long ago the source had nothing that is not committed here, or Unknown. It is 0 while the
	// partition is level with a source that answers, and grows while the source does not.
	LagMs int64 `json:"lag_ms"`
	// IdleMs is how long nothing has been copied, if the source has more. Waiting for the throttle does not count.
	IdleMs int64 `json:"idle_ms,omitempty"`

	// Recent rates.
	BytesPerSecond         float64 `json:"bytes_per_second,omitempty"`
	RecordsPerSecond       float64 `json:"records_per_second,omitempty"`
	SourceRecordsPerSecond float64 `json:"source_records_per_second,omitempty"`

	// ForeignEnd follows the source's last record that this leader has not forwarded.
	ForeignEnd protocol.Offset `json:"foreign_end"`
	// QuietInMs is how much longer ForeignEnd must stand still before other producers count as gone.
	// ForeignWrites says that this is because it has moved, and not because the leader is new.
	QuietInMs     int64 `json:"quiet_in_ms,omitempty"`
	ForeignWrites bool  `json:"foreign_writes,omitempty"`

	Error   string `json:"error,omitempty"`   // why copying fails at present, without the partition's name
	Warning string `json:"warning,omitempty"` // such as records that the source deleted before they were copied
}

// GroupState says where a group's offsets come from.
type GroupState string

const (
	GroupCopied GroupState = "copied" // it has the source's offsets
	GroupBehind GroupState = "behind" // some of the source's offsets lie beyond what has been copied
	GroupMoved  GroupState = "moved"  // it has members here, or has committed here
)

// Group is a group of the source that has offsets in the mirror's topics.
type Group struct {
	Name           string     `json:"name"`
	State          GroupState `json:"state"`
	ActiveOnSource bool       `json:"active_on_source,omitempty"`
	ReadsCopy      bool       `json:"reads_copy,omitempty"` // it has members here, and a topic that is not promoted
	CopiedMs       int64      `json:"copied_ms,omitempty"`  // when the source had the offsets that are stored here
}

// OldestOffsetsMs returns when the oldest offsets of the groups were read from the source, or 0 if that is unknown.
func OldestOffsetsMs(groups []Group) int64 {
	var times []int64
	for _, g := range groups {
		if g.CopiedMs > 0 || g.State != GroupMoved {
			times = append(times, g.CopiedMs)
		}
	}
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}
