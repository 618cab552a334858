package topicrestore

import (
	"slices"

	"ottla/internal/meta/partitioner"
	"ottla/protocol"
)

// AutoCreatedTag is the empty tagged field of a CreateTopics request with which a broker creates topics on first use.
const AutoCreatedTag = 10_092

// IfNameTaken follows advice to restore a topic.
const IfNameTaken = "(if the name is taken by then, add --merge, --replace or --as)"

// Displacement says what a restore does with a live topic that has the wanted name. With neither field set, it merges
// a topic that was created automatically, and refuses any other.
type Displacement struct {
	// Merge appends the records of all topics that have had the name since to the restored topic.
	Merge bool `json:"merge,omitempty"`
	// Replace moves the live topic to the trash.
	Replace bool `json:"replace,omitempty"`
}

// Phase is how far a Swap is. It only rises.
type Phase int

const (
	// Preparing waits until the restored topic is whole and has no open transaction.
	Preparing Phase = iota
	// Copying appends the records of the sources, while the live one goes on serving its clients.
	Copying
	// Swapped has given the name to the restored topic, which serves no client until it has the last records.
	Swapped
	// Finished is no state of a Swap. A Step to it ends the swap.
	Finished
)

// Swap is the state of a restore in which a topic from the trash takes the place of a live one.
type Swap struct {
	Name  string          `json:"name"`
	Since protocol.Offset `json:"since"` // of the metadata; tells two swaps of one topic apart
	Phase Phase           `json:"phase"`
	// Merge says that the sources' records are appended, and the sources purged. Otherwise they stay in the trash.
	Merge      bool     `json:"merge,omitempty"`
	Sources    []Source `json:"sources,omitempty"` // oldest first
	Partitions int      `json:"partitions"`        // of the restored topic, when the swap began
	// DrainUntilMs is until when no transaction may begin to write to the name. It lapses unless it is renewed.
	DrainUntilMs int64 `json:"drain_until_ms,omitempty"`
	// HoldUntilMs is until when the sources take no records.
	HoldUntilMs int64  `json:"hold_until_ms,omitempty"`
	Problem     string `json:"problem,omitempty"` // why the swap does not advance

	Repartition *Repartition `json:"repartition,omitempty"`
}

// Source is a topic that has had the name after the restored one.
type Source struct {
	ID protocol.TopicID `json:"id"`
}

// HasSource reports whether a topic is among the sources.
func (s *Swap) HasSource(id protocol.TopicID) bool {
	return slices.ContainsFunc(s.Sources, func(source Source) bool { return source.ID == id })
}

// Return is what the metadata keeps about a topic that has left the trash, or was about to.
type Return struct {
	Ms int64 `json:"ms,omitempty"` // when it last got a name back
	// Epochs has each partition's first leader epoch in which it served clients again.
	Epochs []protocol.LeaderEpoch `json:"epochs,omitempty"`
	// Starts are the log end offsets before an unfinished swap first appended to the topic.
	Starts []protocol.Offset `json:"starts,omitempty"`
	// Unmerged are the sources of a cancelled merge. They count as later topics, also if they were deleted earlier.
	Unmerged []protocol.TopicID `json:"unmerged,omitempty"`
	Outcome  *Outcome           `json:"outcome,omitempty"` // of the last swap
	// Repartitioned says that the topic has gone to the trash because a copy with other partitions took its name.
	Repartitioned bool `json:"repartitioned,omitempty"`
	// FormerPartitions is set in that copy: how many partitions the replaced topic had.
	FormerPartitions int `json:"former_partitions,omitempty"`
	// Keys is set once a repartition, or its undo, has given the topic a name that had another number of partitions.
	Keys *KeyCheck `json:"keys,omitempty"`
}

// KeyCheck says which keys a topic refuses, because their producer still knows the name's former number of partitions.
type KeyCheck struct {
	Partitioner partitioner.Kind `json:"partitioner"`
	Former      []int            `json:"former"` // several after one repartition soon after another
	Partitions  int              `json:"partitions"`
	UntilMs     int64            `json:"until_ms"`
}

// Outcome is how a Swap has ended.
type Outcome struct {
	Cancelled string `json:"cancelled,omitempty"` // the reason; the other fields are then unset
	Merged    bool   `json:"merged,omitempty"`
	Records   int64  `json:"records,omitempty"` // that were appended
	// Keyless counts the appended records that compaction will drop. If there are any, the sources stay in the trash.
	Keyless int64 `json:"keyless,omitempty"`
	// Unchecked says that the topic validates schemas, which the appended records have bypassed.
	Unchecked bool `json:"unchecked,omitempty"`
	// Incomplete says that a source was purged before the end of the merge.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Step is the request with which the broker that drives a Swap advances it, or only updates it if To is its phase.
type Step struct {
	ID    protocol.TopicID `json:"id"`
	Since protocol.Offset  `json:"since"`
	To    Phase            `json:"to"`

	Problem      string `json:"problem,omitempty"`
	DrainUntilMs int64  `json:"drain_until_ms,omitempty"`
	HoldUntilMs  int64  `json:"hold_until_ms,omitempty"`

	Starts []protocol.Offset `json:"starts,omitempty"` // to Copying

	// To Finished: the leader epochs in which all appends were seen committed, and the rest of the Outcome.
	Epochs  []protocol.LeaderEpoch `json:"epochs,omitempty"`
	Records int64                  `json:"records,omitempty"`
	Keyless int64                  `json:"keyless,omitempty"`

	Repartition *RepartitionStep `json:"repartition,omitempty"`
}
