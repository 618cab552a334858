package peer

import (
	"encoding/binary"

	"ottla/protocol"
)

// Replicate asks the leader of partitions for their records. The body of KeyReplicate:
//
//	 0  session       8  of the follower's connection: what it has asked for before counts on this one alone
//	 8  begins        1  1: this is its first call
//	 9  broker epoch  8  of the follower
//	17  max wait      4  milliseconds
//	21  max bytes     4  of records; one batch comes always
//	25  wants until the end, packed (see packed.go)
//
// Except in a FetchOnly want, the offset is a promise: all records before it are as safe on the follower as the topic
// requires, and fsynced if acks=all waits for that. The leader's high watermark needs nothing else.
//
// A want stays until it was answered with something: records, an error. Each call that comes while one waits has that one answered. So a follower tells what has changed and nothing else.
type Replicate struct {
	Session     uint64
	Begins      bool
	BrokerEpoch protocol.BrokerEpoch
	MaxWaitMs   int32
	MaxBytes    int32
}

// Want is a partition that a follower asks for.
type Want struct {
	protocol.TopicIDPartition
	LeaderEpoch protocol.LeaderEpoch // in which the follower follows
	Offset      protocol.Offset      // the end of its log, or -1 if it follows no longer
	LastEpoch   protocol.LeaderEpoch // of the record before Offset, or -1
	LogStart    protocol.Offset
	Kind        WantKind
}

// WantKind says what the offset of a Want stands for.
type WantKind int64

const (
	FetchAndAcknowledge WantKind = iota // the follower's log ends here, and is as safe as the topic requires
	FetchOnly                           // the log ends here, and nothing is promised
	AcknowledgeOnly                     // the log is safe up to here; an earlier request for records stays as it is
)

const (
	replicateSize = 8 + 1 + 8 + 4 + 4
	// MaxWants limits the work of one call.
	MaxWants = (MaxReplicateFrame - 1024) / 44
)

// Append appends the body of the call without wants.
func (r *Replicate) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, r.Session)
	begins := byte(0)
	if r.Begins {
		begins = 1
	}
	b = append(b, begins)
	b = binary.BigEndian.AppendUint64(b, uint64(r.BrokerEpoch))
	b = binary.BigEndian.AppendUint32(b, uint32(r.MaxWaitMs))
	return binary.BigEndian.AppendUint32(b, uint32(r.MaxBytes))
}

// Portion is what the leader tells of one partition. The reply to a Replicate begins with an error (2, string) and has
// packed portions until its end. A portion without records, error or divergence has only news of the high watermark:
// the want stays.
type Portion struct {
	protocol.TopicIDPartition
	LeaderEpoch   protocol.LeaderEpoch // of the want that it answers
	ErrorCode     int16
	HighWatermark protocol.Offset
	LogStart      protocol.Offset
	// DivergingEpoch is -1 if the follower's log is a prefix of the leader's, as far as the leader knows. Otherwise
	// that epoch ends at DivergingEnd in the leader's log, and the follower truncates there (KIP-595).
	DivergingEpoch protocol.LeaderEpoch
	DivergingEnd   protocol.Offset
	Remaining      int64 // bytes of the leader's log after these records if they are committed, and otherwise 0
	Size           int
	Records        []byte // whole batches, from the one with the wanted offset on; aliases the body
	Tier           Tier
	Restart        *Restart // nil in all but the answer that starts a follower at the tiered end
	Age            protocol.Age
}

// Versions of KeyReplicate.
const (
	MinReplicateVersion = 4 // of release 1.0
	AgeReplicateVersion = 5 // adds Portion.Age
)

// Answers tells whether the want is answered. Else there is news of the high watermark alone.
func (p *Portion) Answers() bool {
	return p.ErrorCode != 0 || p.DivergingEpoch >= 0 || p.Size > 0
}

// AppendReplicated begins the body of the reply.
func AppendReplicated(b []byte, err error) []byte { return appendError(b, err) }

// PortionScanner reads a reply. It allocates nothing but a Restart.
type PortionScanner struct {
	c        cursor
	version  int16
	previous packed
}

// ScanReplicated begins to read the body of a reply. The error is the leader's word about the whole call, or ErrMalformed.
func ScanReplicated(body []byte, version int16) (s PortionScanner, err error) {
	s.c.b, s.version = body, version
	if err = s.c.err(); err == nil && s.c.bad {
		err = s.c.end("replication response")
	}
	return s, err
}

// Err is ErrMalformed if the body could not be read to its end.
func (s *PortionScanner) Err() error { return s.c.end("replication response") }
