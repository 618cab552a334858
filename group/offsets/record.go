package offsets

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
)

// The versions that Apache Kafka 4.x writes. A value with a topic id is the flexible one (Kafka 4.1), one with a time of its own to expire is that of 2015: only requests
// of versions 2 to 4 give such a time.
const (
	keyVersion      = 1
	plainVersion    = 3
	topicIDVersion  = 4
	expiringVersion = 1
)

// expireTag is a tagged int64 with Commit.ExpireMs, for a value that needs both that and a topic id.
const expireTag = 10_001

// Commit is what a group committed for a partition.
type Commit struct {
	Offset      protocol.Offset
	LeaderEpoch protocol.LeaderEpoch
	copied      bool // see copiedTag
	needsID     bool // its key does not identify its topic; only for the encoder
	// AtStart marks the offset that the coordinator gives a group in an added or empty partition. If it is 0, it stands
	// for the log start offset until the group commits.
	AtStart  bool
	Metadata string
	// CommitMs is when it was committed; ExpireMs when it expires, protocol.NoTimestamp if the group's rules say. Milliseconds since 1970.
	CommitMs, ExpireMs int64
	// repeatedMs is for how long before CommitMs the group had this offset already. It is not in the record, so after
	// a compaction and a load it can be too small.
	repeatedMs int64
	// TopicID is the topic that was meant; zero if it is not known.
	TopicID protocol.TopicID
	// At is the offset of the record itself. Of two commits the later counts, also where a transaction's commit is applied after a plain one.
	At protocol.Offset
}

// Meant tells whether the commit was for the topic of this id; where either is unknown the name decides.
func (c Commit) Meant(id protocol.TopicID) bool {
	return id.IsZero() || c.TopicID.IsZero() || c.TopicID == id
}

// encoder makes records in one buffer.
type encoder struct {
	group   string
	buf     []byte
	records []runtime.Record
}

func newEncoder(group string, partitions int) *encoder {
	return &encoder{group: group, buf: make([]byte, 0, partitions*(64+len(group)+32)), records: make([]runtime.Record, 0, partitions)}
}

func (e *encoder) commit(tp protocol.TopicPartition, c Commit) {
	v := kmsg.OffsetCommitValue{Version: plainVersion, Offset: int64(c.Offset), LeaderEpoch: int32(c.LeaderEpoch), Metadata: c.Metadata,
		CommitTimestamp: c.CommitMs, ExpireTimestamp: c.ExpireMs, TopicID: c.TopicID}
	switch {
	case c.ExpireMs != protocol.NoTimestamp && c.needsID:
		v.Version = topicIDVersion
		v.UnknownTags.Set(expireTag, binary.BigEndian.AppendUint64(nil, uint64(c.ExpireMs)))
	case c.ExpireMs != protocol.NoTimestamp:
		v.Version = expiringVersion
	case !c.TopicID.IsZero():
		v.Version = topicIDVersion
	}
	if c.copied {
		v.UnknownTags.Set(copiedTag, nil)
	}
	if c.AtStart {
		v.UnknownTags.Set(atStartTag, nil)
	}
	key := e.key(tp)
	start := len(e.buf)
	e.buf = v.AppendTo(e.buf)
	e.records = append(e.records, runtime.Record{Key: key, Value: e.buf[start:len(e.buf):len(e.buf)]})
}

func (e *encoder) tombstone(tp protocol.TopicPartition) {
	e.records = append(e.records, runtime.Record{Key: e.key(tp)})
}

func (e *encoder) key(tp protocol.TopicPartition) []byte {
	k := kmsg.OffsetCommitKey{Version: keyVersion, Group: e.group, Topic: tp.Topic, Partition: tp.Partition}
	start := len(e.buf)
	e.buf = k.AppendTo(e.buf)
	return e.buf[start:len(e.buf):len(e.buf)]
}

// decodeCommit reads a value. Its strings alias b.
func decodeCommit(b []byte) (Commit, error) {
	v := kmsg.OffsetCommitValue{LeaderEpoch: -1, ExpireTimestamp: protocol.NoTimestamp}
	if len(b) < 2 {
		return Commit{}, fmt.Errorf("offset commit value of %d bytes is too short", len(b))
	}
	if version := int16(b[0])<<8 | int16(b[1]); version < 0 || version > topicIDVersion {
		return Commit{}, fmt.Errorf("offset commit value has version %d, but this broker supports versions up to %d",
			version, topicIDVersion)
	}
	if err := v.UnsafeReadFrom(b); err != nil {
		return Commit{}, fmt.Errorf("decode offset commit value: %w", err)
	}
	c := Commit{Offset: protocol.Offset(v.Offset), LeaderEpoch: protocol.NoLeaderEpoch, Metadata: v.Metadata, CommitMs: v.CommitTimestamp,
		ExpireMs: protocol.NoTimestamp, TopicID: v.TopicID}
	c.Metadata = c.Metadata[:min(len(c.Metadata), math.MaxInt16)] // neither a response nor a new record holds more
	if v.Version >= plainVersion {
		c.LeaderEpoch = protocol.LeaderEpoch(v.LeaderEpoch)
	}
	if v.Version == expiringVersion {
		c.ExpireMs = v.ExpireTimestamp
	}
	v.UnknownTags.Each(func(tag uint32, field []byte) {
		switch {
		case tag == copiedTag:
			c.copied = true
		case tag == atStartTag:
			c.AtStart = true
		case tag == expireTag && len(field) == 8:
			c.ExpireMs = int64(binary.BigEndian.Uint64(field))
		}
	})
	return c, nil
}
