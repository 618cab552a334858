package peer

import (
	"encoding/binary"

	"ottla/protocol"
)

// Tier is what the leader of a tiered partition announces about tiered storage.
type Tier struct {
	Enabled   bool            // the topic is tiered in the leader's metadata; valid with a high watermark
	Announced bool            // false: End and Cleaned are not known
	End       protocol.Offset // the records below it are in tiered storage
	Cleaned   protocol.Offset // tiered storage is compacted up to it
}

// Restart tells a follower to replace its log by an empty one that begins at the tiered end. Its
// response has the error OFFSET_MOVED_TO_TIERED_STORAGE, and the new log's start offset.
type Restart struct {
	Offset    protocol.Offset // the tiered end, or else the leader's log start offset
	Epochs    []EpochStart    // of the records below Offset, in ascending order
	Producers []byte          // a producer snapshot as of Offset; when read, it aliases the body
}

// EpochStart is the offset at which a leader epoch began.
type EpochStart struct {
	Epoch protocol.LeaderEpoch
	Start protocol.Offset
}

const epochStartSize = 4 + 8

// Size returns the number of bytes that r adds to its response; 0 if r is nil.
func (r *Restart) Size() int {
	if r == nil {
		return 0
	}
	return 8 + 4 + len(r.Epochs)*epochStartSize + 4 + len(r.Producers)
}

// The tiering flags of a response. With hasRestart, its fields are followed by
//
//	offset 8, size of the epochs 4, epochs (epoch 4, start 8), size of the snapshot 4, snapshot
const (
	hasTier = 1 << iota
	hasRestart
	isTiered
)

func (p *PartitionResponse) tieringFlags() (flags byte) {
	if p.Tier.Enabled {
		flags |= isTiered
	}
	if p.Tier.Announced {
		flags |= hasTier
	}
	if p.Restart != nil {
		flags |= hasRestart
	}
	return flags
}

// append appends nothing if r is nil.
func (r *Restart) append(b []byte) []byte {
	if r == nil {
		return b
	}
	b = binary.BigEndian.AppendUint64(b, uint64(r.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Epochs)*epochStartSize))
	for _, e := range r.Epochs {
		b = binary.BigEndian.AppendUint32(b, uint32(e.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(e.Start))
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Producers)))
	return append(b, r.Producers...)
}

func (c *cursor) restart() *Restart {
	r := &Restart{Offset: protocol.Offset(c.uint64())}
	epochs := cursor{b: c.bytes()}
	for len(epochs.b) > 0 {
		e := EpochStart{Epoch: protocol.LeaderEpoch(epochs.uint32()), Start: protocol.Offset(epochs.uint64())}
		r.Epochs = append(r.Epochs, e)
	}
	if r.Producers = c.bytes(); epochs.bad {
		c.b, c.bad = nil, true
	}
	return r
}
