package batch

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// The layout of a message of format 0 or 1, which Kafka wrote before 0.11. Numbers are big-endian.
//
//	 0  offset       8
//	 8  length       4   bytes after this field
//	12  CRC-32       4   of everything from the magic to the end
//	16  magic        1   0 or 1
//	17  attributes   1   bits 0-2 codec; in format 1, bit 3 timestamp type
//	18  timestamp    8   only in format 1
//	    key          …   length 4 (-1: null), then the bytes
//	    value        …   likewise
//
// A message with a codec is a wrapper. Its value is a compressed sequence of messages, and its offset is that of the
// last of them. Their own offsets are absolute in format 0, and relative in format 1 (KIP-31).
const (
	messageCRCAt   = 12
	minMessageSize = 26
)

// message is a decoded message. Its slices alias the input.
type message struct {
	offset     protocol.Offset
	magic      byte
	attributes Attributes
	timestamp  int64
	key, value []byte
}

// Upconvert returns data with each message of format 0 or 1 replaced by one batch that has the same records at the
// same offsets. The result for a message does not depend on its neighbours. It keeps the codec and the timestamp
// type, and has no producer and no leader epoch. Records of format 0 get protocol.NoTimestamp.
//
// data is a sequence of messages and batches, as in a fetch response. Batches pass unchecked. If there is no message,
// data itself is returned. Otherwise an incomplete last entry is left out.
//
// With an error, the result has what precedes the faulty message. Errors: CORRUPT_MESSAGE, INVALID_RECORD,
// UNSUPPORTED_COMPRESSION_TYPE, and MESSAGE_TOO_LARGE for a wrapper of more than maxDecompressed bytes.
func Upconvert(data []byte, maxDecompressed int) ([]byte, error) {
	var out []byte
	passed, at := 0, 0 // data[passed:at] is batches that out lacks
	for len(data)-at > magicAt {
		size := entrySize(data[at:])
		legacy := data[at+magicAt] < magicV2
		if size > int64(len(data)-at) {
			if legacy {
				data = data[:at] // it would look like a corrupt batch
			}
			break
		}
		if !legacy {
			if size < HeaderSize {
				at = len(data) // the caller's ParseHeader reports it
				break
			}
			at += int(size)
			continue
		}
		if out == nil {
			out = make([]byte, 0, len(data))
		}
		out = append(out, data[passed:at]...)
		converted, err := appendConverted(out, data[at:], maxDecompressed)
		if err != nil {
			return out, fmt.Errorf("message of format %d at offset %d: %w",
				data[at+magicAt], int64(be.Uint64(data[at:])), err)
		}
		at += int(size)
		out, passed = converted, at
	}
	if out == nil {
		return data, nil
	}
	return append(out, data[passed:at]...), nil
}

// entrySize is the size that the message or batch at the start of b claims.
func entrySize(b []byte) int64 { return Overhead + int64(int32(be.Uint32(b[lengthAt:]))) }

// parseMessage decodes the message at the start of b, checks its CRC, and returns what follows it.
func parseMessage(b []byte) (m message, rest []byte, err error) {
	if len(b) < minMessageSize || entrySize(b) < minMessageSize || entrySize(b) > int64(len(b)) {
		return m, nil, protocol.Errorf(kerr.CorruptMessage, "the length of a message is out of range")
	}
	b, rest = b[:entrySize(b)], b[entrySize(b):]
	if be.Uint32(b[messageCRCAt:]) != crc32.ChecksumIEEE(b[magicAt:]) {
		return m, nil, protocol.Errorf(kerr.CorruptMessage, "the CRC of a message is wrong")
	}
	m.offset, m.magic, m.timestamp = protocol.Offset(be.Uint64(b)), b[magicAt], protocol.NoTimestamp
	m.attributes = Attributes(b[magicAt+1]) & (codecBits | logAppendTimeBit)
	b = b[magicAt+2:]
	if m.magic == 0 {
		m.attributes &= codecBits
	} else {
		m.timestamp, b = int64(be.Uint64(b)), b[8:]
	}
	var keyFits, valueFits bool
	m.key, b, keyFits = cutSized(b)
	m.value, b, valueFits = cutSized(b)
	if !keyFits || !valueFits || len(b) > 0 {
		return m, nil, protocol.Errorf(kerr.CorruptMessage, "key and value do not match the length of a message")
	}
	return m, rest, nil
}

// cutSized reads a length of 4 bytes and that many bytes. A negative length is null.
func cutSized(b []byte) (v, rest []byte, fits bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	size, b := int(int32(be.Uint32(b))), b[4:]
	switch {
	case size < 0:
		return nil, b, true
	case size > len(b):
		return nil, nil, false
	}
	return b[:size], b[size:], true
}

// appendConverted appends the batch for the message at the start of b.
func appendConverted(dst, b []byte, maxDecompressed int) ([]byte, error) {
	m, _, err := parseMessage(b)
	if err != nil {
		return nil, err
	}
	if m.attributes.Codec() == None {
		var records sparseBuilder
		if err := records.add(m.offset, m.timestamp, m.key, m.value); err != nil {
			return nil, err
		}
		return records.build(dst, m.attributes)
	}
	out, err := appendUnwrapped(dst, &m, min(smallWhole, maxDecompressed))
	if isLarge(err, maxDecompressed) {
		slowly(turns, func() { out, err = appendUnwrapped(dst, &m, maxDecompressed) })
	}
	return out, err
}

func appendUnwrapped(dst []byte, wrapper *message, limit int) ([]byte, error) {
	buf := buffers.Get().(*[]byte)
	defer putBuffer(buf)
	inner, err := wrapper.inflate((*buf)[:0], limit)
	if err != nil {
		return nil, err
	}
	*buf = inner
	records := sparseBuilder{records: make([]byte, 0, len(inner))}
	for len(inner) > 0 {
		var m message
		if m, inner, err = parseMessage(inner); err != nil {
			return nil, err
		}
		if m.magic != wrapper.magic || m.attributes.Codec() != None {
			return nil, protocol.Errorf(kerr.InvalidRecord, "a message in the wrapper is compressed, or of another format")
		}
		if wrapper.attributes.LogAppendTime() {
			m.timestamp = wrapper.timestamp
		}
		if err := records.add(m.offset, m.timestamp, m.key, m.value); err != nil {
			return nil, err
		}
	}
	last := records.h.LastOffset()
	if records.h.Count == 0 || last > wrapper.offset || wrapper.magic == 0 && last != wrapper.offset {
		return nil, protocol.Errorf(kerr.InvalidRecord, "the messages in the wrapper do not end at its offset")
	}
	records.h.BaseOffset += wrapper.offset - last
	return records.build(dst, wrapper.attributes)
}

// inflate appends the messages of a wrapper to dst.
func (m *message) inflate(dst []byte, limit int) ([]byte, error) {
	codec, src := m.attributes.Codec(), m.value
	if codec > LZ4 {
		return nil, protocol.Errorf(kerr.UnsupportedCompressionType, "the format has no compression type id %d", codec)
	}
	if codec == LZ4 && m.magic == 0 {
		src = withLZ4HeaderChecksum(src)
	}
	return inflate(dst, src, codec, limit)
}

// withLZ4HeaderChecksum returns a copy of a frame with the right header checksum. In format 0, Kafka computed that
// over the wrong bytes, and ignores it (KIP-57).
func withLZ4HeaderChecksum(frame []byte) []byte {
	end := 6
	if len(frame) > end && frame[4]&lz4ContentSize != 0 {
		end += 8
	}
	if len(frame) <= end {
		return frame // openLZ4 refuses it
	}
	frame = bytes.Clone(frame)
	frame[end] = byte(xxHash32(frame[4:end]) >> 8)
	return frame
}

// TrimBelow appends to dst the batch at the start of b without its records below offset. It is for batches that
// Upconvert has made, so it keeps neither a producer nor record headers. The batch must have a record from offset on.
//
// Errors: those of Reader; INVALID_RECORD for a batch of another kind.
func TrimBelow(dst, b []byte, offset protocol.Offset, maxDecompressed int) ([]byte, error) {
	err := withReader(b, maxDecompressed, func(r *Reader) (err error) {
		dst, err = r.trimBelow(dst, offset)
		return err
	})
	if err != nil {
		return nil, err
	}
	return dst, nil
}

func (r *Reader) trimBelow(dst []byte, offset protocol.Offset) ([]byte, error) {
	var records sparseBuilder
	var rec Record
	for {
		more, err := r.Next(&rec)
		switch {
		case err != nil:
			return nil, err
		case r.h.HasProducer() || rec.Headers.Len() > 0 || !more && records.h.Count == 0:
			return nil, protocol.Errorf(kerr.InvalidRecord, "the batch cannot be split at offset %d", offset)
		case !more:
			return records.build(dst, r.h.Attributes&(codecBits|logAppendTimeBit))
		case rec.Offset < offset:
			continue
		}
		if err := records.add(rec.Offset, rec.Timestamp, rec.Key, rec.Value); err != nil {
			return nil, err
		}
	}
}

// sparseBuilder makes a batch of records whose offsets may have gaps.
type sparseBuilder struct {
	h       Header
	records []byte
}

func (b *sparseBuilder) add(offset protocol.Offset, timestamp int64, key, value []byte) error {
	h := &b.h
	if h.Count == 0 {
		h.BaseOffset, h.BaseTimestamp, h.MaxTimestamp = offset, timestamp, timestamp
	}
	if offset < 0 || h.Count > 0 && offset <= h.LastOffset() || offset-h.BaseOffset >= math.MaxInt32 {
		return protocol.Errorf(kerr.InvalidRecord, "offset %d is out of order or out of range", offset)
	}
	h.LastOffsetDelta, h.MaxTimestamp = int32(offset-h.BaseOffset), max(h.MaxTimestamp, timestamp)
	h.Count++
	b.records = appendRecord(b.records, timestamp-h.BaseTimestamp, h.LastOffsetDelta, key, value, nil)
	return nil
}

func (b *sparseBuilder) build(dst []byte, attributes Attributes) ([]byte, error) {
	h, start := &b.h, len(dst)
	h.Magic, h.Attributes, h.LeaderEpoch = magicV2, attributes, protocol.NoLeaderEpoch
	h.ProducerID, h.ProducerEpoch, h.BaseSequence = protocol.NoProducerID, protocol.NoProducerEpoch, protocol.NoSequence
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = deflate(dst, b.records, attributes.Codec(), DefaultLevel)
	seal(dst[start:], h)
	return dst, h.check()
}
