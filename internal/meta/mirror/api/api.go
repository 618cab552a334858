// Package api defines what the tools ask a broker about mirrors, and what it answers. Both travel as JSON in a
// tagged field of DescribeCluster; see protocol.MirrorStatusTag. Any broker answers for the whole cluster. No
// response has a secret.
package api

import (
	"fmt"
	"strings"

	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Op is the kind of a Request.
type Op string

// Describe is the only operation that protocol.MirrorStatusTag takes. Without a name it describes all mirrors.
const Describe Op = "describe"

// The operations of protocol.MirrorCommandTag. Each may take up to a minute, and may be repeated.
const (
	Create    Op = "create"
	Alter     Op = "alter"
	Forward   Op = "forward"
	Unforward Op = "unforward" // from forwarding back to mirroring
	Promote   Op = "promote"
	Delete    Op = "delete"
)

// Request is a question or a command.
type Request struct {
	Op     Op       `json:"op"`
	Mirror string   `json:"mirror,omitempty"`
	Topics []string `json:"topics,omitempty"` // empty: all

	ID       protocol.ID     `json:"id,omitzero"`        // Create: random, and the same in a retry
	Source   *state.Source   `json:"source,omitempty"`   // Create, Alter; nil keeps it
	Settings *state.Settings `json:"settings,omitempty"` // Create, Alter; nil keeps them

	DryRun       bool `json:"dry_run,omitempty"`       // Create, Alter
	Force        bool `json:"force,omitempty"`         // Promote, Delete
	DeleteTopics bool `json:"delete_topics,omitempty"` // Delete
	// IgnoreSlowProducers has Promote watch the source for a few seconds only, whatever it has seen before.
	IgnoreSlowProducers bool `json:"ignore_slow_producers,omitempty"`

	// Partitions has Describe list every partition.
	Partitions bool `json:"partitions,omitempty"`
	// Fresh has Describe first copy topics, ACLs and group offsets, and ask the source for its end offsets.
	// Otherwise it answers from the brokers' memory.
	Fresh bool `json:"fresh,omitempty"`
}

// String describes a command for the audit log, without secrets.
func (r Request) String() string {
	text := fmt.Sprintf("%s mirror %s", r.Op, r.Mirror)
	if r.Source != nil {
		text += fmt.Sprint(" from ", r.Source)
	}
	if r.DeleteTopics {
		text += " with its topics"
	}
	if r.Force {
		text += " by force"
	}
	if r.IgnoreSlowProducers {
		text += " despite slow producers"
	}
	if len(r.Topics) > 0 {
		text += ": " + strings.Join(r.Topics, ", ")
	}
	return text
}

// Response answers a Request.
type Response struct {
	// Refused lists what is in the way of a command, which has then changed nothing.
	Refused []Finding `json:"refused,omitempty"`
	Plan    *Plan     `json:"plan,omitempty"` // Create, Alter
	// Mirrors answers Describe. After Forward, Unforward and Promote it has the mirror with the topics concerned.
	Mirrors []Mirror `json:"mirrors,omitempty"`
}

// Finding is something that an operator should know. Text names its subject, the cause and the remedy.
// Topic and Group are set if Text names one, so that it is shown only to users who may describe that.
type Finding struct {
	Topic string `json:"topic,omitempty"`
	Group string `json:"group,omitempty"`
	Text  string `json:"text"`
	// Missed marks a warning that the copy may lack records.
	Missed bool `json:"missed,omitempty"`
}

// Plan is what a mirror would copy.
type Plan struct {
	SourceClusterID string         `json:"source_cluster_id"`
	SourceBrokers   int            `json:"source_brokers"`
	Topics          []PlannedTopic `json:"topics"`
	Groups          int            `json:"groups"`
	ACLs            int            `json:"acls"`
	UsersToCreate   []string       `json:"users_to_create,omitempty"`
	// Warnings do not prevent the mirror: settings that ottla lacks, permissions that only forwarding needs.
	Warnings []Finding `json:"warnings,omitempty"`
}

// PlannedTopic is a topic of the source.
type PlannedTopic struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Records    int64  `json:"records"` // offsets, including those that compaction has removed
	Bytes      int64  `json:"bytes"`   // of one replica; -1 if the source does not tell
}
