package object

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// The footer follows the batches. All numbers are big-endian.
//
//	head       topic id 16, partition 4, generation 4, claim 4, sequence 8, base 8, next 8, upload time 8
//	           (24 with the arrival, in version 2: see Range.StoredTimes), tombstones due 8,
//	           last epoch 4, and the lengths of the four lists below, 4 each
//	blocks     size 4, CRC-32C 4, next offset 8, max timestamp 8
//	epochs     epoch 4, start offset 8
//	aborted    producer id 8, first offset 8, offset of the marker 8
//	producers  the bytes of a producer snapshot
//	tail       size of the footer 4, version 2, magic 4, CRC-32C of the footer up to here 4
//
// The tail is the same in every version, so an object can be read from its end without the catalog.
const (
	headSize         = 88
	afterTimesSize   = 28 // the rest of the head
	blockEntrySize   = 24
	epochEntrySize   = 12
	abortedEntrySize = 24
	tailSize         = 14

	footerVersion = 2 // of an object with an arrival; others have 1
	footerMagic   = "OTLR"

	// maxFooterSize bounds what a reader allocates on the word of a Range.
	maxFooterSize = 1 << 30
)

var (
	// ErrCorrupt says that an object's bytes are not those that the catalog describes.
	ErrCorrupt = errors.New("the object is corrupt")
	// ErrVersion says that an object is intact, but was written by a newer release.
	ErrVersion = errors.New("the object has a newer format; upgrade this node")

	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// corrupt formats its arguments without wrapping them: a batch's errors carry codes for producers.
func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

func footerSize(blocks, epochs, aborted, producerBytes int64) int64 {
	lists := blocks*blockEntrySize + epochs*epochEntrySize + aborted*abortedEntrySize + producerBytes
	return headSize + lists + tailSize
}

// encode omits what follows from the blocks: their positions, DataSize and MaxTimestamp.
func (f *Footer) encode() []byte {
	size := footerSize(int64(len(f.Blocks)), int64(len(f.Epochs)), int64(len(f.Aborted)), int64(len(f.Producers)))
	times := f.StoredTimes()
	version := uint16(min(len(times), footerVersion))
	size += 8 * int64(len(times)-1)
	b := append(make([]byte, 0, size), f.Partition.ID[:]...)
	b = append32(b, f.Partition.Partition, f.ID.Generation, f.ID.Claim)
	b = append64(b, f.ID.Sequence, int64(f.Base), int64(f.Next))
	b = append64(append64(b, times...), f.TombstonesDueMs)
	b = append32(b, int32(f.LastEpoch))
	b = append32(b, int32(len(f.Blocks)), int32(len(f.Epochs)), int32(len(f.Aborted)), int32(len(f.Producers)))
	for _, k := range f.Blocks {
		b = append64(append32(b, k.Size, int32(k.CRC)), int64(k.Next), k.MaxTimestamp)
	}
	for _, e := range f.Epochs {
		b = append64(append32(b, int32(e.Epoch)), int64(e.Start))
	}
	for _, a := range f.Aborted {
		b = append64(b, int64(a.ProducerID), int64(a.First), int64(a.Last))
	}
	b = append(b, f.Producers...)
	b = append(be.AppendUint16(append32(b, int32(size)), version), footerMagic...)
	return be.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func append32(b []byte, values ...int32) []byte {
	for _, v := range values {
		b = be.AppendUint32(b, uint32(v))
	}
	return b
}

func append64(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = be.AppendUint64(b, uint64(v))
	}
	return b
}

// decoder reads numbers from bytes whose length has been checked.
type decoder []byte

func (d *decoder) take(n int) []byte {
	b := (*d)[:n]
	*d = (*d)[n:]
	return b
}

func (d *decoder) int32() int32            { return int32(be.Uint32(d.take(4))) }
func (d *decoder) count() int64            { return int64(be.Uint32(d.take(4))) }
func (d *decoder) int64() int64            { return int64(be.Uint64(d.take(8))) }
func (d *decoder) offset() protocol.Offset { return protocol.Offset(d.int64()) }

// ParseFooter decodes b, the footer of the object r of partition p. It fails with ErrCorrupt also if b
// is the intact footer of another object. The result does not refer to b.
func ParseFooter(b []byte, p protocol.TopicIDPartition, r Range) (*Footer, error) {
	f, err := decodeFooter(b)
	switch {
	case err != nil:
		return nil, err
	case f.Partition != p || f.ID != r.ID || f.Base != r.Base:
		return nil, corrupt("it has the content of %s", Key(f.Partition, f.ID, f.Base))
	case f.Next != r.Next || f.DataSize != r.DataSize:
		return nil, corrupt("it has %d bytes up to offset %d, but the catalog lists %d bytes up to offset %d",
			f.DataSize, f.Next, r.DataSize, r.Next)
	}
	return f, nil
}

// decodeFooter allocates in proportion to len(b), whatever b says.
func decodeFooter(b []byte) (*Footer, error) {
	if err := checkTail(b); err != nil {
		return nil, err
	}
	d, f := decoder(b), new(Footer)
	f.Partition = protocol.TopicIDPartition{ID: protocol.TopicID(d.take(16)), Partition: d.int32()}
	f.ID = ID{Generation: d.int32(), Claim: d.int32(), Sequence: d.int64()}
	f.Base, f.Next = d.offset(), d.offset()
	f.ReadTimes(d.int64)
	if len(d) < afterTimesSize {
		return nil, corrupt("the footer has %d bytes, too few for an arrival", len(b))
	}
	f.TombstonesDueMs = d.int64()
	f.LastEpoch, f.FooterSize, f.MaxTimestamp = protocol.LeaderEpoch(d.int32()), int32(len(b)), protocol.NoTimestamp
	blocks, epochs, aborted, producerBytes := d.count(), d.count(), d.count(), d.count()
	size := footerSize(blocks, epochs, aborted, producerBytes) + int64(len(b)-len(d)-headSize)
	if size != int64(len(b)) {
		return nil, corrupt("the footer has %d bytes, but its lists need %d", len(b), size)
	}
	f.Blocks = make([]Block, blocks)
	for i := range f.Blocks {
		k := Block{Position: f.DataSize, Size: d.int32(), CRC: uint32(d.int32())}
		k.Next, k.MaxTimestamp = d.offset(), d.int64()
		f.Blocks[i], f.DataSize, f.MaxTimestamp = k, f.DataSize+int64(k.Size), max(f.MaxTimestamp, k.MaxTimestamp)
	}
	f.Epochs = make([]checkpoint.Epoch, epochs)
	for i := range f.Epochs {
		f.Epochs[i] = checkpoint.Epoch{Epoch: protocol.LeaderEpoch(d.int32()), Start: d.offset()}
	}
	f.Aborted = make([]segment.Aborted, aborted)
	for i := range f.Aborted {
		f.Aborted[i] = segment.Aborted{ProducerID: protocol.ProducerID(d.int64()), First: d.offset(), Last: d.offset()}
	}
	if producerBytes > 0 {
		f.Producers = bytes.Clone(d.take(int(producerBytes)))
	}
	if err := f.check(); err != nil {
		return nil, corrupt("%v", err)
	}
	return f, nil
}

func checkTail(b []byte) error {
	if len(b) < tailSize || len(b) > maxFooterSize {
		return corrupt("a footer cannot have %d bytes", len(b))
	}
	tail := decoder(b[len(b)-tailSize:])
	size, version, magic, crc := tail.count(), be.Uint16(tail.take(2)), tail.take(4), uint32(tail.int32())
	switch {
	case string(magic) != footerMagic || size != int64(len(b)):
		return corrupt("it has no footer where the catalog expects one")
	case crc != crc32.Checksum(b[:len(b)-4], castagnoli):
		return corrupt("the footer's CRC is wrong")
	case version > footerVersion:
		return fmt.Errorf("%w (version %d)", ErrVersion, version)
	case version == 0 || len(b) < headSize+tailSize:
		return corrupt("the footer has version %d and %d bytes", version, len(b))
	}
	return nil
}

// check tests the order of the lists, on which readers rely.
func (f *Footer) check() error {
	if f.Base < 0 || f.Next <= f.Base {
		return fmt.Errorf("the offsets from %d up to %d are no range", f.Base, f.Next)
	}
	for i, k := range f.Blocks {
		if k.Size < batch.HeaderSize || k.Next <= f.BlockBase(i) || k.Next > f.Next {
			return fmt.Errorf("block %d has %d bytes and ends at offset %d", i, k.Size, k.Next)
		}
	}
	for i, e := range f.Epochs {
		if e.Start >= f.Next || i > 0 && (e.Epoch <= f.Epochs[i-1].Epoch || e.Start < f.Epochs[i-1].Start) {
			return fmt.Errorf("leader epoch %d from offset %d is out of order", e.Epoch, e.Start)
		}
	}
	for i, a := range f.Aborted {
		if a.First >= a.Last || a.First >= f.Next || a.Last < f.Base || i > 0 && a.First < f.Aborted[i-1].First {
			return fmt.Errorf("the aborted transaction from offset %d to %d is out of order", a.First, a.Last)
		}
	}
	return nil
}

// BlockBase returns the offset from which block i stands for the partition. Its first batch need not
// begin there.
func (f *Footer) BlockBase(i int) protocol.Offset {
	if i == 0 {
		return f.Base
	}
	return f.Blocks[i-1].Next
}
