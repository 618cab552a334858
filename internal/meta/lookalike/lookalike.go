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

const (
	// unknown is a checksum that is not at hand. It is also the base timestamp of an ordinary empty batch.
	unknown = protocol.NoTimestamp
	// restampMs is how much later a Restamped batch can be. librdkafka takes as long to forget a partition.
	restampMs = 30_000
)

// Likeness is how a batch relates to one that its producer has written earlier. A higher value is closer.
type Likeness int8

const (
	// Unrelated batches have other sequences or other records.
	Unrelated Likeness = iota
	// Possible is a batch that may be a retry or new. It begins a later epoch with a stored batch's first record and
	// timestamp, or has a stored batch's sequences, another timestamp, and no record that is known to differ.
	Possible
	// Restamped has the same sequences and records, and a slightly later timestamp. It is a retry, unless the producer
	// has begun its sequence again.
	Restamped
	// Identical has the same sequences and timestamp, and no record that is known to differ.
	Identical
)

// Print is what is compared of a batch.
type Print struct {
	batch.Identity
	// CreatedMs is the base timestamp, which LogAppendTime leaves alone. An empty batch has only MaxTimestamp.
	CreatedMs, MaxTimestamp int64
	// Records and First are checksums of the keys, values and headers of all records and of the first.
	Records, First int64
	// CRC is that of the batch, if the broker has changed nothing below it. It is all that a pointer has.
	CRC int64
}

// Of returns the Print of a whole batch, a stub or a pointer.
func Of(h *batch.Header, whole []byte) (Print, error) {
	p := Print{
		Identity: h.Identity(), CreatedMs: h.BaseTimestamp, MaxTimestamp: h.MaxTimestamp,
		Records: unknown, First: unknown, CRC: unknown,
	}
	if h.Count == 0 {
		p.CreatedMs, p.Records = h.MaxTimestamp, h.BaseTimestamp // see Mark
	}
	if h.Count <= h.LastOffsetDelta { // compaction has removed records, or all
		return p, nil
	}
	crc := h.CRC
	if h.Attributes.Pointer() {
		pointer, err := batch.ParsePointer(whole)
		if err != nil {
			return p, err
		}
		crc = pointer.CRC
	}
	if !h.Attributes.LogAppendTime() && h.ProducerID&RestoredProducerBit == 0 {
		p.CRC = int64(crc)
	}
	if h.Attributes.Pointer() {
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
	p.Records = int64(sum)
	return p, err
}

// Mark stores a Print in the two timestamps of a stub, the empty batch that stands for the original in another log.
func (p *Print) Mark(stub *batch.Header) {
	stub.MaxTimestamp, stub.BaseTimestamp = p.CreatedMs, p.Records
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
	sameTime := p.CreatedMs == stored.CreatedMs || p.MaxTimestamp == stored.MaxTimestamp
	sameRecords := p.Records == stored.Records && p.Records != unknown
	switch {
	case p.ProducerEpoch != stored.ProducerEpoch:
		if p.CreatedMs == stored.CreatedMs && !differ(p.First, stored.First) {
			return Possible
		}
		return Unrelated
	case differ(p.Records, stored.Records):
		return Unrelated
	case sameTime && (sameRecords || !differ(p.CRC, stored.CRC)):
		return Identical
	case sameRecords && p.CreatedMs-stored.CreatedMs < restampMs:
		return Restamped
	}
	return Possible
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
