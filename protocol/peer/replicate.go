package peer

import (
	"encoding/binary"

	"ottla/protocol"
)

// Replicate asks the leader of partitions for their records. The body of KeyReplicate:
//
//	 0  session       8  identifies the follower's connection
//	 8  begins        1  1: this is the connection's first request
//	 9  broker epoch  8  of the follower
//	17  max wait      4  milliseconds
//	21  max bytes     4  of records; the first batch may be larger
//	25  partition requests until the end, packed (see packed.go)
//
// Except with FetchOnly, the offset acknowledges the records below it: they are as safe on the follower as the topic
// requires. The leader's high watermark needs nothing else.
//
// A partition's request stays with the leader until it is answered with records or an error, so a follower sends only
// what has changed. Each Replicate completes the previous one.
type Replicate struct {
	Session     uint64
	Begins      bool
	BrokerEpoch protocol.BrokerEpoch
	MaxWaitMs   int32
	MaxBytes    int32
}

// PartitionRequest is a partition that a follower asks for.
type PartitionRequest struct {
	protocol.TopicIDPartition
	LeaderEpoch protocol.LeaderEpoch // in which the follower follows
	Offset      protocol.Offset      // the end of its log, or -1 if it follows no longer
	LastEpoch   protocol.LeaderEpoch // of the record before Offset, or -1
	LogStart    protocol.Offset
	Kind        RequestKind
}

// RequestKind says what the offset of a PartitionRequest stands for.
type RequestKind int64

const (
	FetchAndAcknowledge RequestKind = iota // the follower's log ends here, and is as safe as the topic requires
	FetchOnly                              // the log ends here, and nothing is promised
	AcknowledgeOnly                        // the log is safe up to here; an earlier request for records stays as it is
)

const (
	replicateSize = 8 + 1 + 8 + 4 + 4
	// MaxPartitionRequests limits the work of one message.
	MaxPartitionRequests = (MaxReplicateFrame - 1024) / 44
)

// Append appends the body of the call without requests.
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

// PartitionResponse is the leader's answer for one partition. The response to a Replicate begins with an error (2,
// string), and has these, packed, until its end.
type PartitionResponse struct {
	protocol.TopicIDPartition
	LeaderEpoch   protocol.LeaderEpoch // of the request that it answers
	ErrorCode     int16
	HighWatermark protocol.Offset
	LogStart      protocol.Offset
	// DivergingEpoch is -1 if the follower's log is a prefix of the leader's, as far as the leader knows. Otherwise
	// that epoch ends at DivergingEnd in the leader's log, and the follower truncates there (KIP-595).
	DivergingEpoch protocol.LeaderEpoch
	DivergingEnd   protocol.Offset
	Remaining      int64 // bytes of the leader's log after these records if they are committed, and otherwise 0
	Size           int
	Records        []byte // whole batches, from the one with the fetch offset on; aliases the body
	Tier           Tier
	Restart        *Restart // nil in all but the answer that starts a follower at the tiered end
	Age            protocol.Age
}

// Versions of KeyReplicate.
const (
	MinReplicateVersion = 4 // of release 1.0
	AgeReplicateVersion = 5 // adds PartitionResponse.Age
)

// Answers is false if p only brings the high watermark. The partition's request then stays with the leader.
func (p *PartitionResponse) Answers() bool {
	return p.ErrorCode != 0 || p.DivergingEpoch >= 0 || p.Size > 0
}

// AppendReplicated begins the body of the reply.
func AppendReplicated(b []byte, err error) []byte { return appendError(b, err) }

// ResponseScanner reads a reply. It allocates nothing but a Restart.
type ResponseScanner struct {
	c        cursor
	version  int16
	previous packed
}

// ScanReplicated begins to read the body of a reply. The error is the leader's word about the whole call, or ErrMalformed.
func ScanReplicated(body []byte, version int16) (s ResponseScanner, err error) {
	s.c.b, s.version = body, version
	if err = s.c.err(); err == nil && s.c.bad {
		err = s.c.end("replication response")
	}
	return s, err
}

// Err is ErrMalformed if the body could not be read to its end.
func (s *ResponseScanner) Err() error { return s.c.end("replication response") }
