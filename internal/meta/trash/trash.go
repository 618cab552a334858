// Package trash has the requests with which tools list, restore and purge deleted topics, and the hidden names that
// those topics have meanwhile.
package trash

import (
	"encoding/hex"
	"strings"

	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

const (
	// Tag is the tagged field of DescribeCluster that carries a Request and its Answer, as JSON. Any broker takes it.
	// A refusal is the response's error code and message. A broker that has no trash answers without the tag.
	Tag = 10_060
	// PurgeTag is the empty tagged field of a DeleteTopics request that bypasses the trash.
	PurgeTag = 10_061
	// KeptTag is the empty tagged field of each topic in a DeleteTopics response that went to the trash. Only a
	// request with the same tag gets it.
	KeptTag = 10_062
)

// Action is what a Request does.
type Action string

// The actions. If the ACLs of a topic's old name have changed since its deletion, or it had none, the name may have
// another owner. Each action then also needs Alter on the cluster.
const (
	List    Action = "list"    // shows the topics whose old name the caller may describe
	Restore Action = "restore" // needs Read on the old name, and the right to create the new one
	Purge   Action = "purge"   // needs the right to delete the old name
	Status  Action = "status"  // tells how far a Restore is that Swaps; needs Describe on the new name
	Foresee Action = "foresee" // tells the Risks that one broker sees; needs Describe on the names
	// Repartition replaces the live topic As with a copy, which is filled in the trash. It needs Read, Create
	// and Delete.
	Repartition Action = "repartition"
)

// MaxPurges bounds the topics that one decision purges.
const MaxPurges = 1000

// Request is one action. An ID that is not in the trash is UNKNOWN_TOPIC_ID.
type Request struct {
	Action Action           `json:"action"`
	ID     protocol.TopicID `json:"id,omitzero"`  // of the topic to restore or purge
	As     string           `json:"as,omitempty"` // the name of the restored topic; empty for its old name
	// Further are purged after ID, up to the first that cannot be. Release 1.0 ignores them.
	Further []protocol.TopicID `json:"further,omitempty"`
	// Deleting are the live topics to Foresee. With Replace, ID takes their place, or else a copy from the backup.
	Deleting []string `json:"deleting,omitempty"`
	// RetentionMs sets the restored topic's retention.ms. Without it, a topic that has spent more than half of its
	// retention in the trash is refused with POLICY_VIOLATION, because its records would expire on arrival.
	RetentionMs *int64 `json:"retention_ms,omitempty"`
	// LiftRetention sets retention.ms to -1 in place of that refusal. If a rule forbids -1, it adds the time in the
	// trash to retention.ms.
	LiftRetention bool `json:"lift_retention,omitempty"`
	// AllowWiderAccess accepts a name under which users can read records who could not read them before.
	AllowWiderAccess bool `json:"allow_wider_access,omitempty"`

	// Displacing a live topic needs Read and Delete on it.
	topicrestore.Displacement
	Repartition topicrestore.RepartitionRequest `json:"repartition,omitzero"`
}

// Answer is the outcome of a Request.
type Answer struct {
	KeepMs   int64    `json:"keep_ms"`            // List: ottla.trash.ms as it is in force; 0 if the trash is off
	Topics   []Entry  `json:"topics,omitempty"`   // List: oldest first
	Stale    bool     `json:"stale,omitempty"`    // List: the quorum has not answered, so Topics may be outdated
	Warnings []string `json:"warnings,omitempty"` // Restore: sentences that the user must see
	Further  int      `json:"further,omitempty"`  // Purge: how many of the request's Further were purged
	// Live is the topic that has the name As, or zero (List), or had it when its copy began (Repartition).
	Live protocol.TopicID `json:"live"`
	// Risks says for each name why its topic would not stay in the trash (Foresee).
	Risks map[string]string `json:"risks,omitempty"`
	// Expiry answers a Foresee that has an ID and RetentionMs. Release 1.0 leaves it out.
	Expiry Expiry `json:"expiry,omitzero"`
	// Swaps says that the topic is still on its way to a live one's place (Restore, Status).
	Swaps   bool                  `json:"swaps,omitempty"`
	Problem string                `json:"problem,omitempty"` // Status: why that does not advance
	Outcome *topicrestore.Outcome `json:"outcome,omitempty"` // Status: set once it has ended
	// Repartition is the state of a swap that is one (Status).
	Repartition *topicrestore.Repartition `json:"repartition,omitempty"`
}

// Expiry counts offsets in the partitions of a deleted topic that one broker leads.
type Expiry struct {
	Partitions int   `json:"partitions"`
	Records    int64 `json:"records"`
	Expired    int64 `json:"expired"` // those that the retention would not keep
}

// Entry is a topic in the trash. Several may have the same name.
type Entry struct {
	ID         protocol.TopicID `json:"id"`
	Name       string           `json:"name"`
	Partitions int              `json:"partitions"`
	DeletedMs  int64            `json:"deleted_ms"`
	ExpiresMs  int64            `json:"expires_ms"`
	// Held says that the topic does not expire before the notice of a quorum recovery is dismissed.
	Held bool `json:"held,omitempty"`
	// Restoring says that the topic is on its way to a live one's place, or is being merged into one that is.
	Restoring bool `json:"restoring,omitempty"`
	// Repartitioned says that the topic is the copy of a repartition, or the topic that one has replaced.
	Repartitioned bool `json:"repartitioned,omitempty"`
}

// The prefix has no '.' or '_', so a hidden name collides with no other name.
const namePrefix = "ottla-trash-"

// HiddenName returns the name that a topic and its directories have in the trash.
func HiddenName(id protocol.TopicID) string { return namePrefix + hex.EncodeToString(id[:]) }

// ParseHiddenName is the inverse of HiddenName. It ignores case, as some file systems do.
func ParseHiddenName(name string) (id protocol.TopicID, ok bool) {
	if len(name) != len(namePrefix)+2*len(id) || !strings.EqualFold(name[:len(namePrefix)], namePrefix) {
		return id, false
	}
	_, err := hex.Decode(id[:], []byte(name[len(namePrefix):]))
	return id, err == nil
}

// IsHiddenName reports whether a name is reserved for the trash.
func IsHiddenName(name string) bool {
	_, ok := ParseHiddenName(name)
	return ok
}
