// Package position is the contract between the group coordinator and the mirrors that copy groups. A position is a
// committed offset, or the start offset of a share partition. Group.Takes says when a copy may replace one.
package position

import (
	"context"

	"ottla/protocol"
)

// StoredTag is an empty tagged field of a group in OffsetFetch, which asks for its offsets without a refresh. Mirrors
// send it, because two clusters that mirror each other would otherwise wait for each other.
const StoredTag = 10_000

// ID names a group, and says which kind of positions is meant.
type ID struct {
	Name  string
	Share bool
}

// Position is where a group goes on in a partition.
type Position struct {
	TopicID  protocol.TopicID // in this cluster
	Offset   protocol.Offset  // NoOffset in a share partition that has not been read yet
	Metadata string
}

// Set is positions of one group.
type Set = map[protocol.TopicPartition]Position

// Origin says how a stored position came about.
type Origin int8

const (
	Copied Origin = iota
	// Own is an offset that was committed or reset here, or for which a transaction is open here.
	Own
)

// Stored is a position in this cluster.
type Stored struct {
	Position
	Origin Origin
}

// Group is what this cluster has of a group.
type Group struct {
	Stored     map[protocol.TopicPartition]Stored
	Committed  map[string]bool // the topics with an Own position
	Subscribed map[string]bool // those of the topics with a position that a member reads
	Members    bool
	// Closed says that a share group was created, joined, claimed or reset here.
	Closed bool
}

// Moved reports whether the group consumes a topic here, or has done so.
func (g Group) Moved(topic string) bool { return g.Closed || g.Committed[topic] || g.Subscribed[topic] }

// Takes reports whether a position of the source is to be stored. starting says that a consumer is waiting for it.
// That consumer may be the first of its partition, although others have committed in the same topic.
func (g Group) Takes(tp protocol.TopicPartition, p Position, starting bool) bool {
	old, exists := g.Stored[tp]
	switch {
	case g.Closed, old.Origin == Own, g.Moved(tp.Topic) && !starting:
		return false
	case !exists:
		return true
	case g.Committed[tp.Topic]:
		return p.Offset > old.Offset
	}
	return p != old.Position && p.Offset != protocol.NoOffset
}

// Store is the group coordinator of one broker. Its answers rest on committed records.
type Store interface {
	Group(ctx context.Context, id ID) (Group, error)
	// Copy stores those of the positions that the group takes.
	Copy(ctx context.Context, id ID, positions Set, starting bool) error
	// Rewind returns a share group that is not closed to its copied start offsets, which a filter may have passed.
	Rewind(ctx context.Context, group string) error
	// Claim closes a share group, if it exists.
	Claim(ctx context.Context, group string) error
}

// Asker is the likely sender of a request for positions. The protocol does not tell consumers from tools.
type Asker int8

const (
	// Tool lists all offsets of a group. It is never refused.
	Tool Asker = iota
	// Anyone names partitions. It is refused like a consumer, but without being held first.
	Anyone
	// Consumer requires stable offsets, or names partitions of a group with members, or joins a share group.
	Consumer
)

// Request asks for current positions.
type Request struct {
	ID
	Asker      Asker
	Partitions []protocol.TopicPartition // nil: all
}

// Mirrors is the mirrors of one broker. Its methods do not block.
type Mirrors interface {
	// Follows reports whether a mirror copies the group's positions in a topic, or in any if topic is empty.
	Follows(group, topic string) bool
	// Refresh copies positions now. It calls done once, with false if the client has to ask again.
	Refresh(r Request, done func(usable bool))
}
