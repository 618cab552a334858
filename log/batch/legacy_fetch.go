package batch

import (
	"hash/crc32"

	"ottla/protocol"
)

// Downconversion says how ToMessages converts a batch.
type Downconversion struct {
	Magic byte            // 0 or 1
	Codec Codec           // of the wrapper, or None for no wrapper; never Zstd, and LZ4 only in format 1
	From  protocol.Offset // earlier records are left out
	// Admit is asked before each message is made, with its uncompressed size. False ends the conversion. It must
	// not block.
	Admit func(size int) bool
}

// ToMessages appends to dst the records of the batch at the start of b, as messages for a Fetch before version 4.
// Record headers are dropped, and in format 0 timestamps too. next is the offset of the record that was not admitted,
// or else the one after the batch.
//
// Errors: those of Visit; dst is then as it was.
func ToMessages(dst, b []byte, o Downconversion) (out []byte, next protocol.Offset, err error) {
	var h Header
	if err := ParseHeader(b, &h); err != nil {
		return dst, 0, err
	}
	wrapper := message{magic: o.Magic, timestamp: protocol.NoTimestamp}
	size := minMessageSize
	if o.Magic == 1 {
		wrapper.attributes, size = h.Attributes&logAppendTimeBit, size+8
	}
	isRelative := o.Magic == 1 && o.Codec != None
	var base protocol.Offset
	out, next = dst, h.NextOffset()
	err = Visit(b, MaxDecompressed, func(r *Record) bool {
		if r.Offset < o.From {
			return true
		}
		if !o.Admit(size + len(r.Key) + len(r.Value)) {
			next = r.Offset
			return false
		}
		if isRelative && len(out) == len(dst) {
			base = r.Offset
		}
		m := message{r.Offset - base, o.Magic, wrapper.attributes, r.Timestamp, r.Key, r.Value}
		out = m.appendTo(out)
		wrapper.offset, wrapper.timestamp = r.Offset, max(wrapper.timestamp, r.Timestamp)
		return true
	})
	if err != nil {
		return dst, 0, err
	}
	if o.Codec == None || len(out) == len(dst) {
		return out, next, nil
	}
	wrapper.attributes |= Attributes(o.Codec)
	wrapper.value = deflate(nil, out[len(dst):], o.Codec, DefaultLevel)
	return wrapper.appendTo(out[:len(dst)]), next, nil
}

func (m *message) appendTo(dst []byte) []byte {
	start := len(dst)
	dst = be.AppendUint64(dst, uint64(m.offset))
	dst = be.AppendUint64(dst, 0) // the length and the CRC
	dst = append(dst, m.magic, byte(m.attributes))
	if m.magic == 1 {
		dst = be.AppendUint64(dst, uint64(m.timestamp))
	}
	for _, field := range [...][]byte{m.key, m.value} {
		size := int32(len(field))
		if field == nil {
			size = -1
		}
		dst = append(be.AppendUint32(dst, uint32(size)), field...)
	}
	b := dst[start:]
	be.PutUint32(b[lengthAt:], uint32(len(b)-Overhead))
	be.PutUint32(b[messageCRCAt:], crc32.ChecksumIEEE(b[magicAt:]))
	return dst
}
