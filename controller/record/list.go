package record

import (
	"errors"
	"fmt"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A list of records, as one raft entry carries it:
//
//	byte     format version (1)
//	uvarint  count
//	count times:
//	  uvarint  size
//	  size     Record, protobuf, exactly one kind
//
// Nothing follows the last record.

const (
	// FormatVersion is the first byte of an encoded list.
	FormatVersion = 1

	// MaxCount is how many records one list may hold.
	MaxCount = 1 << 17
	// MaxSize is how many bytes one encoded list may have.
	MaxSize = 16 << 20
)

var (
	// ErrMalformed says that bytes are not a list of records.
	ErrMalformed = errors.New("malformed metadata records")
	// ErrNewer says that a record is of a kind, or has a field, that this build does not know. It must not be skipped: the state would differ between
	// nodes. The finalized feature level keeps newer nodes from writing one while an older node is in the cluster.
	ErrNewer = errors.New("metadata records were written by a newer version of ottla; upgrade this node")
)

// Encode gives the bytes of a list: the same list, the same bytes. A list over the limits is a bug of the caller (see Split) and panics.
func Encode(rs []*Record) []byte {
	b, ok := TryEncode(rs)
	if !ok {
		panic(fmt.Sprintf("record: a list of %d records is too large", len(rs)))
	}
	return b
}

// TryEncode is Encode for a list that may be over the limits: then it gives false.
func TryEncode(rs []*Record) ([]byte, bool) {
	if len(rs) > MaxCount {
		return nil, false
	}
	o := proto.MarshalOptions{Deterministic: true}
	size := 1 + protowire.SizeVarint(uint64(len(rs)))
	for _, r := range rs {
		size += protowire.SizeBytes(o.Size(r))
	}
	if size > MaxSize {
		return nil, false
	}
	b := append(make([]byte, 0, size), FormatVersion)
	b = protowire.AppendVarint(b, uint64(len(rs)))
	o.UseCachedSize = true
	for _, r := range rs {
		b = protowire.AppendVarint(b, uint64(o.Size(r)))
		var err error
		if b, err = o.MarshalAppend(b, r); err != nil {
			panic(fmt.Sprintf("record: encode %v: %v", r, err)) // only a string that is not UTF-8: refused by decide
		}
	}
	return b, true
}

// Split cuts a list of any length, such as a snapshot, into lists of about size bytes, at most MaxSize/4: Encode takes them. The order is kept. No more than one of them is held at a time.
func Split(rs iter.Seq[*Record], size int) iter.Seq[[]*Record] {
	const count = MaxCount / 4
	size = min(size, MaxSize/4)
	return func(yield func([]*Record) bool) {
		var list []*Record
		bytes := 0
		for r := range rs {
			n := proto.Size(r)
			if len(list) == count || len(list) > 0 && bytes+n > size {
				if !yield(list) {
					return
				}
				list, bytes = nil, 0
			}
			list = append(list, r)
			bytes += n
		}
		if len(list) > 0 {
			yield(list)
		}
	}
}

// Clone returns a deep copy of r.
func Clone(r *Record) *Record { return proto.CloneOf(r) }
