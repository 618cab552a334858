package peer

import (
	"encoding/binary"

	"ottla/protocol"
)

// Replicate asks the leader of partitions for their records. The body of KeyReplicate, versions 0 to 2:
//
//	 0  session       8  of the follower's connection: what it has asked for before counts on this one alone
//	 8  begins        1  1: this is its first call
//	 9  broker epoch  8  of the follower
//	17  max wait      4  milliseconds
//	21  max bytes     4  of records; one batch comes always
//	25  wants until the end, 44 bytes each:
//
//	     0  topic id      16
//	    16  partition      4
//	    20  leader epoch   4  in which the follower follows
//	    24  offset         8  the end of its log; -1: it follows no longer
//	    32  last epoch     4  of the record before; -1: there is none
//	    36  log start      8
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
	LeaderEpoch protocol.LeaderEpoch
	Offset      protocol.Offset
	LastEpoch   protocol.LeaderEpoch
	LogStart    protocol.Offset
	Kind        WantKind // always FetchAndAcknowledge before FetchAheadReplicateVersion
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
	wantSize      = 16 + 4 + 4 + 8 + 4 + 8
	// MaxWants is how many fit into a call.
	MaxWants = (MaxReplicateFrame - 1024) / wantSize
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

// Append appends a want to the body of a call.
func (w *Want) Append(b []byte) []byte {
	b = append(b, w.ID[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(w.Partition))
	b = binary.BigEndian.AppendUint32(b, uint32(w.LeaderEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(w.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(w.LastEpoch))
	return binary.BigEndian.AppendUint64(b, uint64(w.LogStart))
}

// WantScanner reads the wants of a call. It allocates nothing.
type WantScanner struct {
	c        cursor
	packed   bool
	previous packed
}

// ScanReplicate reads the front of a body of versions 0 to 2, and checks all of it. ErrMalformed.
func ScanReplicate(body []byte) (r Replicate, s WantScanner, err error) {
	c := cursor{b: body}
	r = Replicate{Session: c.uint64(), Begins: c.uint8() == 1, BrokerEpoch: protocol.BrokerEpoch(c.uint64()), MaxWaitMs: int32(c.uint32()), MaxBytes: int32(c.uint32())}
	s.c = c
	if c.bad || len(c.b)%wantSize != 0 {
		c.bad = true
		return r, WantScanner{}, c.end("replication request")
	}
	return r, s, nil
}

// Next reads the next want into w; false at the end.
func (s *WantScanner) Next(w *Want) bool {
	if len(s.c.b) == 0 {
		return false
	}
	if s.packed {
		return s.nextPacked(w)
	}
	copy(w.ID[:], s.c.take(int64(len(w.ID))))
	w.Partition, w.LeaderEpoch = int32(s.c.uint32()), protocol.LeaderEpoch(s.c.uint32())
	w.Offset, w.LastEpoch, w.LogStart = protocol.Offset(s.c.uint64()), protocol.LeaderEpoch(s.c.uint32()), protocol.Offset(s.c.uint64())
	return !s.c.bad
}

// Portion is what the leader tells of one partition. The reply to a Replicate begins with an error (2, string) and has portions until its end:
//
//	 0  topic id        16
//	16  partition        4
//	20  leader epoch     4  of the want that it answers
//	24  error            2
//	26  high watermark   8
//	34  log start        8
//	42  diverging epoch  4  -1: the follower's log is a prefix of the leader's, as far as that knows
//	46  diverging end    8  where that epoch ends in the leader's log: the follower has nothing of worth beyond (KIP-595)
//	54  remaining        8  from version 1 on: bytes of the leader's log behind these records, if they are committed ones; else 0
//	62  tiering         1+  from version 2 on: Tier and Restart; one byte if there is neither
//	63  size             4
//	67  records             whole batches from the one that holds the wanted offset on
//
// A portion without records, error or divergence has only news of the high watermark: the want stays.
type Portion struct {
	protocol.TopicIDPartition
	LeaderEpoch    protocol.LeaderEpoch
	ErrorCode      int16
	HighWatermark  protocol.Offset
	LogStart       protocol.Offset
	DivergingEpoch protocol.LeaderEpoch
	DivergingEnd   protocol.Offset
	Remaining      int64 // -1: the leader speaks version 0
	Size           int
	Records        []byte // of a portion that was read; aliases the body
	Tier           Tier
	Restart        *Restart // nil in all but the answer that starts a follower at the tiered end
	Age            protocol.Age
}

// Versions of KeyReplicate. Versions says which one is the newest.
const (
	ReplicateVersion           = 1 // adds Portion.Remaining
	TieredReplicateVersion     = 2 // adds Portion.Tier and Portion.Restart
	PackedReplicateVersion     = 3 // has the same fields in fewer bytes; see ReplicateWriter
	FetchAheadReplicateVersion = 4 // adds Want.Kind
	AgeReplicateVersion        = 5 // adds Portion.Age
)

// Answers tells whether the want is answered. Else there is news of the high watermark alone.
func (p *Portion) Answers() bool {
	return p.ErrorCode != 0 || p.DivergingEpoch >= 0 || p.Size > 0
}

// AppendReplicated begins the body of the reply.
func AppendReplicated(b []byte, err error) []byte { return appendError(b, err) }

// Append appends a portion of versions 0 to 2 without its records, of which Size bytes have to follow.
func (p *Portion) Append(b []byte, version int16) []byte {
	b = append(b, p.ID[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(p.Partition))
	b = binary.BigEndian.AppendUint32(b, uint32(p.LeaderEpoch))
	b = binary.BigEndian.AppendUint16(b, uint16(p.ErrorCode))
	b = binary.BigEndian.AppendUint64(b, uint64(p.HighWatermark))
	b = binary.BigEndian.AppendUint64(b, uint64(p.LogStart))
	b = binary.BigEndian.AppendUint32(b, uint32(p.DivergingEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(p.DivergingEnd))
	if version >= 1 {
		b = binary.BigEndian.AppendUint64(b, uint64(p.Remaining))
	}
	if version >= 2 {
		b = p.appendTiering(b)
	}
	return binary.BigEndian.AppendUint32(b, uint32(p.Size))
}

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

// Next reads the next portion into p; false at the end and where the body is malformed, which Err tells.
func (s *PortionScanner) Next(p *Portion) bool {
	if s.c.bad || len(s.c.b) == 0 {
		return false
	}
	if s.version >= PackedReplicateVersion {
		return s.nextPacked(p)
	}
	copy(p.ID[:], s.c.take(int64(len(p.ID))))
	p.Partition, p.LeaderEpoch, p.ErrorCode = int32(s.c.uint32()), protocol.LeaderEpoch(s.c.uint32()), int16(s.c.uint16())
	p.HighWatermark, p.LogStart = protocol.Offset(s.c.uint64()), protocol.Offset(s.c.uint64())
	p.DivergingEpoch, p.DivergingEnd = protocol.LeaderEpoch(s.c.uint32()), protocol.Offset(s.c.uint64())
	if p.Remaining = -1; s.version >= 1 {
		p.Remaining = int64(s.c.uint64())
	}
	if p.Tier, p.Restart = (Tier{}), nil; s.version >= 2 {
		p.Tier, p.Restart = s.c.tiering()
	}
	p.Records = s.c.bytes()
	p.Size = len(p.Records)
	return !s.c.bad
}

// Err is ErrMalformed if the body could not be read to its end.
func (s *PortionScanner) Err() error { return s.c.end("replication response") }
