package journal

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"strings"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// Every object is the magic, a uint16 format version, a body, and the CRC-32C of all that.
const (
	magic          = "OTLJ"
	formatVersion  = 1
	headerSize     = len(magic) + 2
	checksumSize   = 4
	maxObjectBytes = 1 << 30
)

var (
	// ErrCorrupt says that an object of the journal is not what was written.
	ErrCorrupt = errors.New("corrupt")
	// ErrNewer says that the journal has a format that this build does not know.
	ErrNewer = errors.New("written by a newer version of ottla; use that version")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// encoder builds an object's body from varints and byte strings.
type encoder struct{ b []byte }

// newObject begins an object. The body starts with the key, so an object under another key is corrupt.
func newObject(key string) *encoder {
	e := &encoder{b: binary.BigEndian.AppendUint16([]byte(magic), formatVersion)}
	e.bytes([]byte(key))
	return e
}

func (e *encoder) ints(values ...int64) {
	for _, v := range values {
		e.b = binary.AppendVarint(e.b, v)
	}
}

func (e *encoder) bytes(p []byte) {
	e.ints(int64(len(p)))
	e.b = append(e.b, p...)
}

func (e *encoder) flag(set bool) {
	if set {
		e.ints(1)
	} else {
		e.ints(0)
	}
}

func (e *encoder) finish() []byte {
	return binary.BigEndian.AppendUint32(e.b, crc32.Checksum(e.b, castagnoli))
}

// decoder reads a body. After a failure it returns zero values, and more reports false.
type decoder struct {
	key    string
	b      []byte
	failed bool
}

// readObject downloads an object, checks it, and returns a decoder for what follows its key.
func readObject(ctx context.Context, b bucket.Bucket, info bucket.Info) (*decoder, error) {
	if info.Size < int64(headerSize+checksumSize) || info.Size > maxObjectBytes {
		return nil, fmt.Errorf("%s is %w: it has %d bytes", info.Key, ErrCorrupt, info.Size)
	}
	p := make([]byte, info.Size)
	if err := b.Get(ctx, info.Key, 0, p); err != nil {
		return nil, fmt.Errorf("read %s: %w", info.Key, err)
	}
	return openObject(info.Key, p)
}

func openObject(key string, p []byte) (*decoder, error) {
	end := len(p) - checksumSize
	if end < headerSize || string(p[:len(magic)]) != magic ||
		crc32.Checksum(p[:end], castagnoli) != binary.BigEndian.Uint32(p[end:]) {
		return nil, fmt.Errorf("%s is %w: its checksum does not match", key, ErrCorrupt)
	}
	if version := binary.BigEndian.Uint16(p[len(magic):]); version != formatVersion {
		return nil, fmt.Errorf("%s has format %d: it was %w", key, version, ErrNewer)
	}
	d := &decoder{key: key, b: p[headerSize:end]}
	if written := d.bytes(); string(written) != key {
		return nil, fmt.Errorf("%s is %w: it was written under another key", key, ErrCorrupt)
	}
	return d, nil
}

// unreadable reports whether err is about the object, and not about the store.
func unreadable(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort)
}

func (d *decoder) fail() { d.b, d.failed = nil, true }

func (d *decoder) more() bool { return len(d.b) > 0 }

func (d *decoder) int() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) int32() int32 {
	v := d.int()
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.fail()
	}
	return int32(v)
}

func (d *decoder) offset() protocol.Offset {
	v := d.int()
	if v < 0 {
		d.fail()
	}
	return protocol.Offset(v)
}

func (d *decoder) flag() bool { return d.int() != 0 }

// bytes returns a part of the object, not a copy.
func (d *decoder) bytes() []byte {
	n := d.int()
	if n < 0 || n > int64(len(d.b)) {
		d.fail()
		return nil
	}
	p := d.b[:n:n]
	d.b = d.b[n:]
	return p
}

func (d *decoder) id() (id protocol.ID) {
	if p := d.bytes(); copy(id[:], p) != len(id) {
		d.fail()
	}
	return id
}

// list reads a count, and calls read that often or until the bytes end.
func (d *decoder) list(read func()) {
	for n := d.int(); n > 0 && !d.failed; n-- {
		read()
	}
}

func (d *decoder) err() error {
	if d.failed {
		return fmt.Errorf("%s is %w: its contents are malformed", d.key, ErrCorrupt)
	}
	return nil
}

// The keys; see DESIGN.md.
const (
	sessionsPrefix = "journal/brokers/"
	imagesPrefix   = "journal/images/"
	heartbeatName  = "heartbeat"
)

// sessionID names one run of one broker.
type sessionID struct {
	generation  prefix.Generation
	broker      protocol.BrokerID
	incarnation protocol.ID
}

func (s sessionID) directory() string {
	return fmt.Sprintf("%s%d-%d-%x/", sessionsPrefix, s.generation, s.broker, s.incarnation[:])
}

func (s sessionID) key(sequence int64) string {
	return fmt.Sprintf("%s%012d.journal", s.directory(), sequence)
}

func (s sessionID) heartbeatKey() string { return s.directory() + heartbeatName }

// parseSessionKey returns sequence 0 for a heartbeat.
func parseSessionKey(key string) (s sessionID, sequence int64, ok bool) {
	directory, name, _ := strings.Cut(strings.TrimPrefix(key, sessionsPrefix), "/")
	var incarnation string
	if _, err := fmt.Sscanf(directory, "%d-%d-%s", &s.generation, &s.broker, &incarnation); err != nil {
		return s, 0, false
	}
	raw, err := hex.DecodeString(incarnation)
	if copy(s.incarnation[:], raw); err != nil {
		return s, 0, false
	}
	if key == s.heartbeatKey() {
		return s, 0, true
	}
	_, err = fmt.Sscanf(name, "%d.journal", &sequence)
	return s, sequence, err == nil && sequence > 0 && key == s.key(sequence)
}

// imageID names an upload of the metadata. The broker keeps two uploads of one offset apart.
type imageID struct {
	generation prefix.Generation
	offset     protocol.Offset
	broker     protocol.BrokerID
}

func (i imageID) key() string {
	return fmt.Sprintf("%s%d-%d-%d.image", imagesPrefix, i.generation, i.offset, i.broker)
}

func parseImageKey(key string) (i imageID, ok bool) {
	_, err := fmt.Sscanf(key, imagesPrefix+"%d-%d-%d.image", &i.generation, &i.offset, &i.broker)
	return i, err == nil && key == i.key()
}
