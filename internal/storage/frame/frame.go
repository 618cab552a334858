// Package frame has the checksummed frame and the codec that the objects of the journal and the backup share.
package frame

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"ottla/internal/storage/bucket"
	"ottla/protocol"
)

// Every object is the magic, a uint16 format version, a body, and the CRC-32C of all that.
const (
	magic         = "OTLJ"
	formatVersion = 1
	headerSize    = len(magic) + 2
	checksumSize  = 4
	// MaxBytes bounds what a reader allocates.
	MaxBytes = 1 << 30
)

var (
	// ErrCorrupt says that an object is not what was written.
	ErrCorrupt = errors.New("corrupt")
	// ErrNewer says that an object has a format that this build does not know.
	ErrNewer = errors.New("written by a newer version of ottla; use that version")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Encoder builds an object's body from varints and byte strings.
type Encoder struct{ B []byte }

// New begins an object. The body starts with the key, so an object under another key is corrupt.
func New(key string) *Encoder {
	e := &Encoder{B: binary.BigEndian.AppendUint16([]byte(magic), formatVersion)}
	e.Bytes([]byte(key))
	return e
}

// Ints appends varints.
func (e *Encoder) Ints(values ...int64) {
	for _, v := range values {
		e.B = binary.AppendVarint(e.B, v)
	}
}

// Bytes appends p after its length.
func (e *Encoder) Bytes(p []byte) {
	e.Ints(int64(len(p)))
	e.B = append(e.B, p...)
}

// Flag appends a boolean.
func (e *Encoder) Flag(set bool) {
	if set {
		e.Ints(1)
	} else {
		e.Ints(0)
	}
}

// Finish returns the object with its checksum.
func (e *Encoder) Finish() []byte {
	return binary.BigEndian.AppendUint32(e.B, crc32.Checksum(e.B, castagnoli))
}

// Decoder reads a body. After a failure it returns zero values, and More reports false.
type Decoder struct {
	Key    string
	B      []byte // what is left
	failed bool
}

// Read downloads an object, checks it, and returns a Decoder for what follows its key.
func Read(ctx context.Context, b bucket.Bucket, info bucket.Info) (*Decoder, error) {
	if info.Size < int64(headerSize+checksumSize) || info.Size > MaxBytes {
		return nil, fmt.Errorf("%s is %w: it has %d bytes", info.Key, ErrCorrupt, info.Size)
	}
	p := make([]byte, info.Size)
	if err := b.Get(ctx, info.Key, 0, p); err != nil {
		return nil, fmt.Errorf("read %s: %w", info.Key, err)
	}
	return Open(info.Key, p)
}

// Open is Read for an object in memory.
func Open(key string, p []byte) (*Decoder, error) {
	end := len(p) - checksumSize
	if end < headerSize || string(p[:len(magic)]) != magic ||
		crc32.Checksum(p[:end], castagnoli) != binary.BigEndian.Uint32(p[end:]) {
		return nil, fmt.Errorf("%s is %w: its checksum does not match", key, ErrCorrupt)
	}
	if version := binary.BigEndian.Uint16(p[len(magic):]); version != formatVersion {
		return nil, fmt.Errorf("%s has format %d: it was %w", key, version, ErrNewer)
	}
	d := &Decoder{Key: key, B: p[headerSize:end]}
	if written := d.Bytes(); string(written) != key {
		return nil, fmt.Errorf("%s is %w: it was written under another key", key, ErrCorrupt)
	}
	return d, nil
}

// Unreadable reports whether err is about the object, and not about the store.
func Unreadable(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort)
}

// Fail marks the body as malformed.
func (d *Decoder) Fail() { d.B, d.failed = nil, true }

// More reports whether bytes are left.
func (d *Decoder) More() bool { return len(d.B) > 0 }

// Int reads a varint.
func (d *Decoder) Int() int64 {
	v, n := binary.Varint(d.B)
	if n <= 0 {
		d.Fail()
		return 0
	}
	d.B = d.B[n:]
	return v
}

// Int32 reads a varint that must fit 32 bits.
func (d *Decoder) Int32() int32 {
	v := d.Int()
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.Fail()
	}
	return int32(v)
}

// Offset reads a varint that must not be negative.
func (d *Decoder) Offset() protocol.Offset {
	v := d.Int()
	if v < 0 {
		d.Fail()
	}
	return protocol.Offset(v)
}

// Flag reads a boolean.
func (d *Decoder) Flag() bool { return d.Int() != 0 }

// Bytes returns a part of the object, not a copy.
func (d *Decoder) Bytes() []byte {
	n := d.Int()
	if n < 0 || n > int64(len(d.B)) {
		d.Fail()
		return nil
	}
	p := d.B[:n:n]
	d.B = d.B[n:]
	return p
}

// ID reads a UUID.
func (d *Decoder) ID() (id protocol.ID) {
	if p := d.Bytes(); copy(id[:], p) != len(id) {
		d.Fail()
	}
	return id
}

// List reads a count, and calls read that often or until the bytes end.
func (d *Decoder) List(read func()) {
	for n := d.Int(); n > 0 && !d.failed; n-- {
		read()
	}
}

// Err wraps ErrCorrupt if a read has failed.
func (d *Decoder) Err() error {
	if d.failed {
		return fmt.Errorf("%s is %w: its contents are malformed", d.Key, ErrCorrupt)
	}
	return nil
}
