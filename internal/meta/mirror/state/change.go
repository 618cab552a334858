package state

import (
	"cmp"

	"ottla/protocol"
	"ottla/protocol/acl"
)

// Change is a broker's request to the controller about one mirror. Exactly one of the fields after ID is set.
// A change is applied whole or not at all, and applying it twice is harmless.
type Change struct {
	Mirror string      `json:"mirror"`
	ID     protocol.ID `json:"id"`

	Create *Mirror     `json:"create,omitempty"`
	Alter  *Alteration `json:"alter,omitempty"`
	Delete *Deletion   `json:"delete,omitempty"`
	// Phase sets Mirror.Phase. Promoted is refused while a topic is not.
	Phase Phase `json:"phase,omitempty"`

	Topics      []SourceTopic `json:"topics,omitempty"`
	ACLs        *ACLChange    `json:"acls,omitempty"`
	Queue       *Queue        `json:"queue,omitempty"`
	Omissions   []Omission    `json:"omissions,omitempty"`
	Transitions []Transition  `json:"transitions,omitempty"`
	Stops       []Stop        `json:"stops,omitempty"`
	Warnings    []Warning     `json:"warnings,omitempty"`
	Compactions []Compaction  `json:"compactions,omitempty"`
	LeftBehind  []SourceEnd   `json:"left_behind,omitempty"`
}

// Alteration replaces the parts of a mirror that are not nil, so that a change of the settings cannot bring back a
// password that was replaced meanwhile. It is refused during a promotion that is not forced, because new copiers
// would not be frozen.
type Alteration struct {
	Source          *Source   `json:"source,omitempty"`
	Settings        *Settings `json:"settings,omitempty"`
	SourceClusterID string    `json:"source_cluster_id,omitempty"` // as found by the sender
}

// Apply returns m after the alteration.
func (a *Alteration) Apply(m Mirror) *Mirror {
	m.Source, m.Settings = *cmp.Or(a.Source, &m.Source), *cmp.Or(a.Settings, &m.Settings)
	return &m
}

// Deletion removes a mirror. Promoted topics stay. It is refused while a topic is promoting.
type Deletion struct {
	// Topics deletes the topics that are not promoted, with the queues and ACLs that were copied for them. Without
	// it, such a topic refuses the deletion.
	Topics bool `json:"topics,omitempty"`
}

// SourceTopic creates a mirrored topic, or brings its partition count and configs up to date. It leaves a topic
// alone that is promoting or promoted, or has another source id.
type SourceTopic struct {
	Name       string           `json:"name"`
	SourceID   protocol.TopicID `json:"source_id"`
	Partitions int32            `json:"partitions"`
	// Configs has the followed configs that the topic is to set. Its other followed configs are removed.
	Configs map[string]string `json:"configs,omitempty"`
	// Initial has the configs that the topic is to set unless it has a value; see InitialConfig.
	Initial map[string]string `json:"initial,omitempty"`
}

// Queue says that the mirror copies the configs of a share group, which consumes the topics.
type Queue struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics"`
}

// Omission says which configs of a topic or group are not copied. It is stored, because after a failover the source
// cannot be asked again.
type Omission struct {
	Group bool   `json:"group,omitempty"`
	Name  string `json:"name"`
	// Lines has the remarks on a topic, or the names of a group's configs. Without any, the omission is removed.
	Lines []string `json:"lines,omitempty"`
}

// ACLChange follows the source's ACLs. The mirror owns those that it has added, and removes no others.
type ACLChange struct {
	Add    []acl.ACL `json:"add,omitempty"`
	Remove []acl.ACL `json:"remove,omitempty"`
}

// Transition moves a topic to another phase.
type Transition struct {
	Topic   protocol.TopicID `json:"topic"`
	Version protocol.Offset  `json:"version"` // the Topic.Version on which it was decided
	To      Phase            `json:"to"`
	Force   bool             `json:"force,omitempty"` // with Promoting
	Ends    []End            `json:"ends,omitempty"`  // with Promoted

	OffsetsCopiedMs int64 `json:"offsets_copied_ms,omitempty"` // with Force
}

// Stop adds to Topic.Stopped, unless the topic is promoted.
type Stop struct {
	Partition protocol.TopicIDPartition `json:"partition"`
	Reason    string                    `json:"reason"`
}

// Warning sets an entry of Topic.Warnings, unless the topic is promoted.
type Warning struct {
	Partition protocol.TopicIDPartition `json:"partition"`
	Text      string                    `json:"text"`
}

// Compaction raises an entry of Topic.Compacted.
type Compaction struct {
	Partition protocol.TopicIDPartition `json:"partition"`
	Below     protocol.Offset           `json:"below"`
}

// SourceEnd raises an entry of Topic.LeftBehind.
type SourceEnd struct {
	Partition protocol.TopicIDPartition `json:"partition"`
	End       protocol.Offset           `json:"end"`
}
