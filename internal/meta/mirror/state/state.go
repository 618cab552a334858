// Package state defines what the cluster's metadata holds about mirrors, and how it may change. It is pure.
// Values that come from a metadata image are shared, and must not be modified.
package state

import (
	"fmt"
	"log/slog"
	"strings"

	"ottla/protocol"
)

// Phase is the state of a mirrored topic. It decides what becomes of a produce.
type Phase string

const (
	Mirroring  Phase = "mirroring"  // refused
	Forwarding Phase = "forwarding" // sent to the source, and acknowledged once it has come back
	Promoting  Phase = "promoting"  // held
	Promoted   Phase = "promoted"   // appended
)

// Source says how to reach the other cluster. Printing or logging it shows only the addresses.
type Source struct {
	Brokers []string `json:"brokers"`
	// Properties are a Kafka client's security settings. They are secret, and name no file.
	Properties map[string]string `json:"properties,omitempty"`
}

// Format prints the addresses, whatever the verb.
func (s Source) Format(f fmt.State, _ rune) { fmt.Fprint(f, strings.Join(s.Brokers, ",")) }

// LogValue implements slog.LogValuer.
func (s Source) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(s)) }

// Settings say what a mirror copies. Each pattern is a regular expression that must match a whole name.
type Settings struct {
	Topics         string `json:"topics,omitempty"`         // empty: all but internal topics
	ExcludeTopics  string `json:"exclude_topics,omitempty"` // empty: none
	Groups         string `json:"groups,omitempty"`         // empty: all
	SkipACLs       bool   `json:"skip_acls,omitempty"`
	BytesPerSecond int64  `json:"bytes_per_second,omitempty"` // of each broker while it catches up; 0: no fixed limit
}

// Mirror is one source with its settings.
type Mirror struct {
	Name string `json:"name"`
	// ID tells mirrors of the same name apart, and makes a repeated creation harmless.
	ID              protocol.ID `json:"id"`
	Source          Source      `json:"source"`
	SourceClusterID string      `json:"source_cluster_id"`
	Settings        Settings    `json:"settings"`
	// Phase is the phase in which new topics of the source begin. It is never Promoting. A mirror that is
	// Promoted copies no more topics or ACLs.
	Phase     Phase `json:"phase"`
	CreatedMs int64 `json:"created_ms"`
}

// Topic is a topic that a mirror has created. A promoted one stays listed until the mirror is deleted, even if
// the topic is deleted first, so that it is not copied again.
type Topic struct {
	Mirror   string
	Name     string
	ID       protocol.TopicID // in this cluster
	SourceID protocol.TopicID // zero if the source has no topic ids
	Phase    Phase
	// Version is the metadata offset of the change that set Phase. It identifies one attempt to promote.
	Version protocol.Offset
	SinceMs int64 // the controller's time of that change
	// Previous is the phase to which a promotion returns if it fails.
	Previous Phase
	// Forced says that the promotion does not wait for the source. It cannot fail, because it appends
	// transaction markers that the source does not have.
	Forced bool
	// OffsetsCopiedMs is when the oldest group offsets of a forced promotion were read from the source, or 0.
	OffsetsCopiedMs int64

	// Stopped has the reason for each partition that is not copied any more. A stop is final.
	Stopped map[int32]string
	// Warnings says what the copy of each partition has last missed.
	Warnings map[int32]string
	// Compacted has the offset below which the source is known to have compacted each partition.
	Compacted map[int32]protocol.Offset
	// Ends is set once the topic is promoted, with an entry for each partition that it had then.
	Ends []End
	// LeftBehind has the source's highest known end for each partition in which that is beyond CopiedEnd.
	LeftBehind map[int32]protocol.Offset
}

// CopiedEnd returns where the copy of a promoted partition ends. It is 0 if the source got the partition later.
func (t *Topic) CopiedEnd(partition int32) protocol.Offset {
	if int(partition) < len(t.Ends) {
		return t.Ends[partition].Offset
	}
	return 0
}

// RaisesLeftBehind reports whether an end of the source belongs in LeftBehind, and is not there yet.
func (t *Topic) RaisesLeftBehind(partition int32, end protocol.Offset) bool {
	return t.Phase == Promoted && partition >= 0 && end > max(t.CopiedEnd(partition), t.LeftBehind[partition])
}

// Mirrored reports whether the topic's records come from the source. t may be nil.
func (t *Topic) Mirrored() bool { return t != nil && t.Phase != Promoted }

// End is where the copy of a partition ends.
type End struct {
	// Offset follows the last record that was copied.
	Offset      protocol.Offset      `json:"offset"`
	LeaderEpoch protocol.LeaderEpoch `json:"leader_epoch"` // of the leader that reported it
	// SourceEnd is the source's high watermark at ContactMs. They are -1 and 0 if that leader never reached it.
	SourceEnd protocol.Offset `json:"source_end"`
	ContactMs int64           `json:"contact_ms"`
	// Aborted counts the open transactions that a forced promotion has aborted.
	Aborted int32 `json:"aborted,omitempty"`
}
