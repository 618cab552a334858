package peer

// Each request or response has only what differs from the one before it in the body.
// A batch of a diskless topic is a pointer of about 100 bytes, which fields of fixed size would triple.
//
//	mask    uvarint  bit 0: the topic id differs; bit n+1: field n differs
//	topic   16       if it differs
//	fields  varint   the difference of each that differs
//
// The first is compared with zeros. A response goes on with its restart, if it has one, and its records.

import (
	"encoding/binary"

	"ottla/protocol"
)

// packed is a request or a response as numbers. Those that change most often come first, to keep the mask short.
type packed struct {
	topic  protocol.TopicID
	fields packedFields
}

type packedFields [15]int64

// appendNext appends next, and makes it the previous one.
func (previous *packed) appendNext(b []byte, next packed) []byte {
	var mask uint64
	if next.topic != previous.topic {
		mask = 1
	}
	for n, v := range next.fields {
		if v != previous.fields[n] {
			mask |= 2 << n
		}
	}
	if b = binary.AppendUvarint(b, mask); mask&1 != 0 {
		b = append(b, next.topic[:]...)
	}
	for n, v := range next.fields {
		if v != previous.fields[n] {
			b = binary.AppendVarint(b, v-previous.fields[n])
		}
	}
	*previous = next
	return b
}

// readNext is the inverse of appendNext.
func (previous *packed) readNext(c *cursor) {
	mask := varint(c, binary.Uvarint)
	if mask >= 2<<len(previous.fields) {
		c.b, c.bad = nil, true
	}
	if mask&1 != 0 {
		copy(previous.topic[:], c.take(int64(len(previous.topic))))
	}
	for n := range previous.fields {
		if mask&(2<<n) != 0 {
			previous.fields[n] += varint(c, binary.Varint)
		}
	}
}

func varint[T any](c *cursor, read func([]byte) (T, int)) T {
	v, size := read(c.b)
	if size == 0 {
		size = -1 // the body has ended
	}
	c.take(int64(size))
	return v
}

// ReplicateWriter appends the requests of one message or the responses of one message, in any version of KeyReplicate.
type ReplicateWriter struct {
	Version  int16
	previous packed
}

// Request appends a request.
func (w *ReplicateWriter) Request(b []byte, r *PartitionRequest) []byte {
	return w.previous.appendNext(b, packed{r.ID, packedFields{
		int64(r.Partition), int64(r.Offset), int64(r.LogStart), int64(r.LeaderEpoch), int64(r.LastEpoch),
		int64(r.Kind),
	}})
}

// RequestScanner reads the requests of a Replicate. It allocates nothing.
type RequestScanner struct {
	c        cursor
	previous packed
}

// Next reads the next request into w. It returns false at the end.
func (s *RequestScanner) Next(w *PartitionRequest) bool {
	if len(s.c.b) == 0 {
		return false
	}
	s.previous.readNext(&s.c)
	f := &s.previous.fields
	w.ID, w.Partition, w.Offset, w.LogStart = s.previous.topic, int32(f[0]), protocol.Offset(f[1]), protocol.Offset(f[2])
	w.LeaderEpoch, w.LastEpoch, w.Kind = protocol.LeaderEpoch(f[3]), protocol.LeaderEpoch(f[4]), RequestKind(f[5])
	return !s.c.bad
}

// ScanReplicate reads the front of a Replicate's body, and checks all of it. Its error wraps ErrMalformed.
func ScanReplicate(body []byte) (Replicate, RequestScanner, error) {
	c := cursor{b: body}
	r := Replicate{
		Session: c.uint64(), Begins: c.uint8() == 1, BrokerEpoch: protocol.BrokerEpoch(c.uint64()),
		MaxWaitMs: int32(c.uint32()), MaxBytes: int32(c.uint32()),
	}
	s := RequestScanner{c: c}
	check := s
	for len(check.c.b) > 0 {
		check.previous.readNext(&check.c)
	}
	return r, s, check.c.end("replication request")
}

// Response appends a response without its records, of which Size bytes have to follow.
func (w *ReplicateWriter) Response(b []byte, p *PartitionResponse) []byte {
	var ageMs, widthMs, lateMs int64 // the width is one more than the difference of the ages, and 0 without them
	if p.Age.Known && w.Version >= AgeReplicateVersion {
		ageMs, widthMs, lateMs = p.Age.NewestMs, p.Age.OldestMs-p.Age.NewestMs+1, p.Age.LateMs
	}
	b = w.previous.appendNext(b, packed{p.ID, packedFields{
		int64(p.Partition), int64(p.HighWatermark), int64(p.LogStart), int64(p.LeaderEpoch), int64(p.Size),
		int64(p.Tier.End), int64(p.Tier.Cleaned), int64(p.tieringFlags()), p.Remaining, int64(p.ErrorCode),
		int64(p.DivergingEpoch), int64(p.DivergingEnd), widthMs, ageMs, lateMs,
	}})
	return p.Restart.append(b)
}

// Next reads the next response into p. It returns false at the end, and where the body is malformed, which Err tells.
func (s *ResponseScanner) Next(p *PartitionResponse) bool {
	if s.c.bad || len(s.c.b) == 0 {
		return false
	}
	s.previous.readNext(&s.c)
	f := &s.previous.fields
	flags := f[7]
	*p = PartitionResponse{
		TopicIDPartition: protocol.TopicIDPartition{ID: s.previous.topic, Partition: int32(f[0])},
		HighWatermark:    protocol.Offset(f[1]), LogStart: protocol.Offset(f[2]),
		LeaderEpoch: protocol.LeaderEpoch(f[3]), Size: int(f[4]),
		Tier: Tier{
			End: protocol.Offset(f[5]), Cleaned: protocol.Offset(f[6]),
			Enabled: flags&isTiered != 0, Announced: flags&hasTier != 0,
		},
		Remaining: f[8], ErrorCode: int16(f[9]),
		DivergingEpoch: protocol.LeaderEpoch(f[10]), DivergingEnd: protocol.Offset(f[11]),
	}
	if widthMs, ageMs := f[12], f[13]; widthMs > 0 && s.version >= AgeReplicateVersion {
		p.Age = protocol.Age{Known: true, OldestMs: ageMs + widthMs - 1, NewestMs: ageMs, LateMs: f[14]}
	}
	if flags&hasRestart != 0 {
		p.Restart = s.c.restart()
	}
	p.Records = s.c.take(f[4])
	return !s.c.bad
}
