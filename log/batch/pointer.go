package batch

import (
	"errors"
	"fmt"

	"ottla/protocol"
)

// The log of a diskless topic holds pointer batches. One has the header of the batch that it stands for, with the
// pointer attribute and its own length and CRC, and in place of the records:
//
//	61  generation    4   of the object store
//	65  epoch         4   the storage epoch
//	69  serial        8
//	77  object size   4
//	81  position      4   of the whole original batch in the object
//	85  size          4   of the original batch
//	89  CRC-32C       4   from the header of the original batch
const (
	pointerBit Attributes = 0x4000 // far from the bits that Kafka will assign next

	// PointerSize is the size in bytes of every pointer batch.
	PointerSize = HeaderSize + 32
)

// Pointer tells whether the batch holds a Pointer in place of its records.
func (a Attributes) Pointer() bool { return a&pointerBit != 0 }

// StorageEpoch dates shared objects. It is part of the cluster's metadata, and begins at 1.
type StorageEpoch int32

// SharedObject identifies an object that holds batches of any partitions.
type SharedObject struct {
	Generation int32
	Epoch      StorageEpoch
	Serial     uint64 // each process counts from a random number
}

// Pointer locates a batch in a shared object. Sizes and the position are in bytes.
type Pointer struct {
	Object                     SharedObject
	ObjectSize, Position, Size int32
	CRC                        uint32
}

// AppendPointer appends the pointer batch for the batch with header h, which lies at a position of an object.
func AppendPointer(dst []byte, h Header, object SharedObject, objectSize, position int32) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = be.AppendUint32(dst, uint32(object.Generation))
	dst = be.AppendUint32(dst, uint32(object.Epoch))
	dst = be.AppendUint64(dst, object.Serial)
	for _, field := range [...]uint32{uint32(objectSize), uint32(position), uint32(h.Size()), h.CRC} {
		dst = be.AppendUint32(dst, field)
	}
	b := dst[start:]
	h.Length, h.Attributes = PointerSize-Overhead, h.Attributes|pointerBit
	h.encode(b)
	be.PutUint32(b[crcAt:], checksum(b))
	return dst
}

var errCorruptPointer = errors.New("the pointer to a shared object is corrupt")

// ParsePointer decodes the pointer batch at the start of b. It checks the CRC, because a corrupt pointer could
// lead to another topic's records.
func ParsePointer(b []byte) (Pointer, error) {
	if !CheckCRC(b) || be.Uint32(b[lengthAt:]) != PointerSize-Overhead ||
		!Attributes(be.Uint16(b[attributesAt:])).Pointer() {
		return Pointer{}, errCorruptPointer
	}
	field := func(at int) int32 { return int32(be.Uint32(b[at:])) }
	p := Pointer{
		Object:     SharedObject{Generation: field(61), Epoch: StorageEpoch(field(65)), Serial: be.Uint64(b[69:])},
		ObjectSize: field(77), Position: field(81), Size: field(85), CRC: uint32(field(89)),
	}
	if p.Position < 0 || p.Size < HeaderSize || int64(p.Position)+int64(p.Size) > int64(p.ObjectSize) {
		return Pointer{}, errCorruptPointer
	}
	return p, nil
}

// OriginalHeader gives h, the header of the batch at the start of b, the length, attributes and CRC of the batch in
// the shared object. It leaves the header of an ordinary batch as it is.
func OriginalHeader(b []byte, h *Header) error {
	if !h.Attributes.Pointer() {
		return nil
	}
	p, err := ParsePointer(b)
	if err == nil {
		h.Length, h.Attributes, h.CRC = p.Size-Overhead, h.Attributes&^pointerBit, p.CRC
	}
	return err
}

// parseResolved is ParseHeader for a caller that goes on to the records.
func parseResolved(b []byte, h *Header) error {
	err := ParseHeader(b, h)
	if err == nil && h.Attributes.Pointer() {
		return protocol.InvalidRecordf("the batch at offset %d is a pointer to a shared object", h.BaseOffset)
	}
	return err
}

// Resolve turns b, a copy of the bytes that a pointer batch refers to, into the batch that the pointer stands for.
// It checks them, and gives them the pointer's offset, leader epoch and append time.
func Resolve(b, pointer []byte) error {
	p, err := ParsePointer(pointer)
	if err != nil {
		return err
	}
	var h Header
	h.decode(pointer)
	if len(b) != int(p.Size) || be.Uint32(b[lengthAt:]) != uint32(len(b)-Overhead) || b[magicAt] != magicV2 ||
		be.Uint32(b[crcAt:]) != p.CRC || checksum(b) != p.CRC || Attributes(be.Uint16(b[attributesAt:])).Pointer() {
		return fmt.Errorf("the batch of offset %d at position %d is corrupt", h.BaseOffset, p.Position)
	}
	Place(b, h.BaseOffset, h.LeaderEpoch)
	if h.Attributes.LogAppendTime() {
		StampLogAppendTime(b, h.MaxTimestamp)
	}
	return nil
}
