package catalog

import (
	"encoding/binary"
	"errors"

	"ottla/internal/storage/object"
	"ottla/protocol"
)

// The records and the calls between brokers share these encodings. Integers are big-endian.

var errMalformed = errors.New("malformed catalog data")

const (
	idSize     = 4 + 4 + 8
	rangeSize  = idSize + 6*8 + 2*4 // at least
	damageSize = idSize + 2*8
)

func put32[T ~int32](b []byte, values ...T) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint32(b, uint32(v))
	}
	return b
}

func put64[T ~int64](b []byte, values ...T) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

func putBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

func putPartition(b []byte, p protocol.TopicIDPartition) []byte {
	return put32(append(b, p.ID[:]...), p.Partition)
}

func putID(b []byte, id object.ID) []byte {
	return put64(put32(b, id.Generation, id.Claim), id.Sequence)
}

func putRange(b []byte, r *object.Range) []byte {
	b = put64(putID(b, r.ID), r.Base, r.Next)
	b = put64(b, r.DataSize, r.MaxTimestamp)
	b = put64(put64(b, r.StoredTimes()...), r.TombstonesDueMs)
	return put32(b, r.FooterSize, int32(r.LastEpoch))
}

func putRanges(b []byte, ranges []object.Range) []byte {
	b = put32(b, int32(len(ranges)))
	for i := range ranges {
		b = putRange(b, &ranges[i])
	}
	return b
}

// putDamage ends a record, a call or a page. It appends nothing for an empty list, which leaves the format of level 7.
func putDamage(b []byte, all []Damage) []byte {
	for _, d := range all {
		b = put64(putID(b, d.ID), d.Base, d.Next)
	}
	return b
}

// putHeader appends all fields of an entry but its ranges and its damage.
func putHeader(b []byte, e *Entry) []byte {
	b = put64(b, e.Start, e.End, e.Cleaned, e.InitialEnd, e.Discarded, e.MetadataOffset)
	b = put32(put32(b, e.LastEpoch, e.LeaderEpoch), e.Claim, e.Activation)
	return putBool(put64(b, e.Floor), e.Written)
}

// decoder reads what the put functions append. After the first read that fails, all return zero.
type decoder struct {
	b   []byte
	bad bool
}

var zeros [16]byte

func (d *decoder) fail() { d.b, d.bad = nil, true }

// take returns the next n bytes, at most 16.
func (d *decoder) take(n int) []byte {
	if len(d.b) < n {
		d.fail()
		return zeros[:n]
	}
	p := d.b[:n]
	d.b = d.b[n:]
	return p
}

func (d *decoder) byte() byte                  { return d.take(1)[0] }
func (d *decoder) int32() int32                { return int32(binary.BigEndian.Uint32(d.take(4))) }
func (d *decoder) int64() int64                { return int64(binary.BigEndian.Uint64(d.take(8))) }
func (d *decoder) offset() protocol.Offset     { return protocol.Offset(d.int64()) }
func (d *decoder) epoch() protocol.LeaderEpoch { return protocol.LeaderEpoch(d.int32()) }

func (d *decoder) bool() bool {
	v := d.byte()
	if v > 1 {
		d.fail()
	}
	return v == 1
}

// count reads the length of an array, which must fit the remaining bytes.
func (d *decoder) count(elementSize int) int {
	n := int(d.int32())
	if n < 0 || n > len(d.b)/elementSize {
		d.fail()
		return 0
	}
	return n
}

func (d *decoder) partition() protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: protocol.TopicID(d.take(16)), Partition: d.int32()}
}

func (d *decoder) id() object.ID {
	return object.ID{Generation: d.int32(), Claim: d.int32(), Sequence: d.int64()}
}

func (d *decoder) objectRange() object.Range {
	r := object.Range{ID: d.id(), Base: d.offset(), Next: d.offset(), DataSize: d.int64(), MaxTimestamp: d.int64()}
	r.ReadTimes(d.int64)
	r.TombstonesDueMs, r.FooterSize, r.LastEpoch = d.int64(), d.int32(), d.epoch()
	return r
}

func (d *decoder) ranges() (ranges []object.Range) {
	for range d.count(rangeSize) {
		ranges = append(ranges, d.objectRange())
	}
	return ranges
}

func (d *decoder) damage() (all []Damage) {
	for range min(len(d.b)/damageSize, MaxDamage) {
		all = append(all, Damage{ID: d.id(), Base: d.offset(), Next: d.offset()})
	}
	return all
}

func (d *decoder) header() Entry {
	return Entry{
		Start: d.offset(), End: d.offset(), Cleaned: d.offset(), InitialEnd: d.offset(), Discarded: d.offset(),
		MetadataOffset: d.offset(), LastEpoch: d.epoch(), LeaderEpoch: d.epoch(), Claim: d.int32(),
		Activation: d.int32(), Floor: d.int64(), Written: d.bool(),
	}
}

// end fails unless all reads succeeded and no byte is left.
func (d *decoder) end() error {
	if d.bad || len(d.b) > 0 {
		return errMalformed
	}
	return nil
}

// AppendEntry appends an entry with its ranges, but without its damage.
func AppendEntry(b []byte, e *Entry) []byte { return putRanges(putHeader(b, e), e.Ranges) }

// ParseEntry is the inverse of AppendEntry. It does not check that the ranges fit the entry.
func ParseEntry(b []byte) (Entry, error) {
	d := decoder{b: b}
	e := d.header()
	e.Ranges = d.ranges()
	return e, d.end()
}
