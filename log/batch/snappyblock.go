package batch

// A raw snappy block is its decoded length as a varint, then elements. The two low bits of an
// element's first byte give its kind:
//
//	0  literal  6 bits of length-1; 60 to 63 mean that length-1 follows in 1 to 4 bytes
//	1  copy     3 bits of length-4, 11 bits of offset
//	2  copy     6 bits of length-1, 16 bits of offset
//	3  copy     6 bits of length-1, 32 bits of offset
//
// S2 gives offset 0 a meaning (repeat the last offset), which snappy decoders reject. The s2
// package's fast decoder cannot be told to refuse it, and its strict one takes twice as long, so
// produced batches go through the decoder below.
const (
	snappyLiteral = iota
	snappyCopy1
	snappyCopy2

	snappyLongestCopy = 64
)

// decodeSnappy decodes the elements in src and reports whether they are standard snappy and fill
// dst exactly.
func decodeSnappy(dst, src []byte) bool {
	d := 0
	for s := 0; s < len(src); {
		var word uint64 // the element's first bytes
		if s+8 <= len(src) {
			word = le.Uint64(src[s : s+8])
		} else {
			var tail [8]byte
			copy(tail[:], src[s:])
			word = le.Uint64(tail[:])
		}
		length, offset := int(word&0xff>>2)+1, 0
		switch word & 3 {
		case snappyLiteral:
			s++
			if length <= 16 && s+16 <= len(src) && d+16 <= len(dst) {
				*(*[16]byte)(dst[d : d+16]) = *(*[16]byte)(src[s : s+16]) // later elements overwrite the excess
				s, d = s+length, d+length
				continue
			}
			if size := length - 60; size > 0 {
				length, s = int(word>>8&(1<<(8*size)-1))+1, s+size
			}
			if length <= 0 || length > len(src)-s || length > len(dst)-d {
				return false
			}
			copy(dst[d:], src[s:s+length])
			s, d = s+length, d+length
			continue
		case snappyCopy1:
			length, offset, s = int(word>>2&7)+4, int(word&0xe0<<3|word>>8&0xff), s+2
		case snappyCopy2:
			offset, s = int(uint16(word>>8)), s+3
		default:
			offset, s = int(uint32(word>>8)), s+5
		}
		if offset <= 0 || offset > d || s > len(src) {
			return false
		}
		switch {
		case offset >= 16 && d+snappyLongestCopy <= len(dst):
			to, from := dst[d:d+snappyLongestCopy], dst[d-offset:d-offset+snappyLongestCopy]
			*(*[16]byte)(to) = *(*[16]byte)(from)
			if length > 16 {
				*(*[16]byte)(to[16:]) = *(*[16]byte)(from[16:])
				*(*[16]byte)(to[32:]) = *(*[16]byte)(from[32:])
				*(*[16]byte)(to[48:]) = *(*[16]byte)(from[48:])
			}
		case length > len(dst)-d:
			return false
		default:
			repeat(dst[d-offset:], offset, length)
		}
		d += length
	}
	return d == len(dst)
}

// repeat continues the first period bytes of b for length more bytes. It may overwrite bytes of b
// after those.
func repeat(b []byte, period, length int) {
	end := period + length
	if period > 8 || end+8 > len(b) {
		for at := period; at < end; {
			at += copy(b[at:end], b[:at])
		}
		return
	}
	pattern := le.Uint64(b) & (1<<(8*period) - 1)
	for n := period; n < 8; n *= 2 {
		pattern |= pattern << (8 * n)
	}
	step := int(wholePeriods[period])
	for at := period; at < end; at += step {
		le.PutUint64(b[at:at+8], pattern)
	}
}

// wholePeriods[p] is the largest multiple of p that fits into 8 bytes.
var wholePeriods = [...]uint8{1: 8, 8, 6, 8, 5, 6, 7, 8}
