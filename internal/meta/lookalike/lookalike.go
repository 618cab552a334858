// Package lookalike tells a producer's retry from a new batch, across the deletion of a topic.
//
// Sequences alone do not say which it is. Older librdkafka counts from 0 again in a partition that had vanished, so a
// new batch can have a stored one's sequences. KafkaJS and sarama give each retry new timestamps. And a producer that
// has raised its epoch sends its unanswered records again from sequence 0.
package lookalike

import (
	"encoding/binary"
	"hash/crc32"

	"ottla/log/batch"
	"ottla/protocol"
)

// RestoredProducerBit is set in the producer ids of batches that come from the backup. No cluster hands out such an
// id. The original producers may still be running: with their own ids in the copy, the leader would refuse their next
// batch as out of order, or drop it as a duplicate.
const RestoredProducerBit protocol.ProducerID = 1 << 62

// unknown is the checksum of records that are not at hand.
const unknown = -1

// Likeness is how a batch relates to one that its producer has written earlier. A higher value is closer.
type Likeness int8

const (
	// Unrelated batches have other sequences or other records.
	Unrelated Likeness = iota
	// Resent begins with the same record and timestamp, in a later epoch. It may have further records.
	Resent
	// Restamped has the same sequences, and no record is known to differ. It is a retry, unless the producer has begun
	// its sequence again.
	Restamped
	// Identical has the same sequences, records and timestamp.
	Identical
)

// Print is what is compared of a batch.
type Print struct {
	batch.Identity
	CRC       uint32 // of the batch, also if only a pointer to it is at hand
	CreatedMs int64  // the base timestamp, which LogAppendTime leaves alone
	// Records and First are checksums of the keys, values and headers of all records and of the first, or unknown.
	Records, First int64
}

// Of returns the Print of a whole batch, a stub or a pointer.
func Of(h *batch.Header, whole []byte) (Print, error) {
	p := Print{Identity: h.Identity(), CRC: h.CRC, CreatedMs: h.BaseTimestamp, Records: unknown, First: unknown}
	switch {
	case h.Attributes.Pointer():
		pointer, err := batch.ParsePointer(whole)
		p.CRC = pointer.CRC
		return p, err
	case h.Count == 0:
		p.CreatedMs = h.MaxTimestamp
		if h.BaseTimestamp >= 0 { // see Mark
			p.Records, p.CRC = h.BaseTimestamp>>32, uint32(h.BaseTimestamp)
		}
		return p, nil
	case h.Count <= h.LastOffsetDelta: // compaction has removed some
		return p, nil
	}
	var sum checksum
	err := batch.Visit(whole, batch.MaxDecompressed, func(r *batch.Record) bool {
		sum.addRecord(r)
		if p.First == unknown {
			p.First = int64(sum)
		}
		return true
	})
	p.Records = int64(sum >> 1) // 31 bits, for Mark
	return p, err
}

// Mark stores a Print in the two timestamps of a stub, the empty batch that stands for the original in another log.
func (p *Print) Mark(stub *batch.Header) {
	stub.MaxTimestamp = p.CreatedMs
	if p.Records != unknown {
		stub.BaseTimestamp = p.Records<<32 | int64(p.CRC)
	}
}

// MayBeOriginal reports whether a batch can be like a stored one, by their sequences. A new epoch aborts a
// transaction, so a transactional producer doubles nothing by it.
func MayBeOriginal(stored, h *batch.Header) bool {
	if stored.ProducerEpoch == h.ProducerEpoch {
		return stored.BaseSequence == h.BaseSequence && stored.LastOffsetDelta == h.LastOffsetDelta
	}
	return stored.ProducerEpoch < h.ProducerEpoch && h.BaseSequence == 0 && !h.Attributes.Transactional()
}

// Closest returns the highest Likeness of a batch to any of the stored ones that have passed MayBeOriginal.
func Closest(originals []Print, h *batch.Header, whole []byte) (closest Likeness, _ error) {
	if len(originals) == 0 {
		return Unrelated, nil
	}
	p, err := Of(h, whole)
	if err != nil {
		return Unrelated, err
	}
	for i := range originals {
		closest = max(closest, p.likeness(&originals[i]))
	}
	return closest, nil
}

func (p *Print) likeness(stored *Print) Likeness {
	sameTime := p.CreatedMs == stored.CreatedMs
	switch {
	case p.ProducerEpoch != stored.ProducerEpoch:
		if sameTime && !differ(p.First, stored.First) {
			return Resent
		}
		return Unrelated
	case differ(p.Records, stored.Records):
		return Unrelated
	case sameTime && (p.CRC == stored.CRC || (p.Records != unknown && stored.Records != unknown)):
		return Identical
	}
	return Restamped
}

func differ(a, b int64) bool { return a != b && a != unknown && b != unknown }

type checksum uint32

func (c *checksum) addRecord(r *batch.Record) {
	c.add(r.Key)
	c.add(r.Value)
	for key, value := range r.Headers.All() {
		c.add(key)
		c.add(value)
	}
}

func (c *checksum) add(field []byte) {
	length := int32(len(field))
	if field == nil {
		length = -1
	}
	sum := crc32.Update(uint32(*c), crc32.IEEETable, binary.BigEndian.AppendUint32(nil, uint32(length)))
	*c = checksum(crc32.Update(sum, crc32.IEEETable, field))
}
