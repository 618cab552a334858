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
	s, d := 0, 0
	for {
		if s, d = decodeCommonSnappy(dst, src, s, d); s >= len(src) {
			return s == len(src) && d == len(dst)
		}
		var word uint64 // the element's first bytes
		if s+8 <= len(src) {
			word = le.Uint64(src[s:])
		} else {
			var tail [8]byte
			copy(tail[:], src[s:])
			word = le.Uint64(tail[:])
		}
		length, offset := int(word&0xff>>2)+1, 0
		switch word & 3 {
		case snappyLiteral:
			if size := length - 60; size > 0 {
				length, s = int(word>>8&(1<<(8*size)-1))+1, s+size
			}
			if s++; length <= 0 || length > len(src)-s || length > len(dst)-d {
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
		if offset <= 0 || offset > d || length > len(dst)-d {
			return false
		}
		for from, end := d-offset, d+length; d < end; { // a copy may overlap its own output
			d += copy(dst[d:end], dst[from:d])
		}
	}
}

// decodeCommonSnappy decodes from src[s:] to dst[d:] for as long as the elements are short literals
// or usual copies, and returns the new positions. It moves 8 or 16 bytes at a time; later
// elements overwrite the excess. The loop makes no calls, so that its state stays in registers.
func decodeCommonSnappy(dst, src []byte, s, d int) (int, int) {
	const reach = snappyLongestCopy + 8
	for s < len(src)-17 && d < len(dst)-reach {
		in, to := (*[17]byte)(src[s:s+17]), (*[reach]byte)(dst[d:d+reach])
		tag := int(in[0])
		length, offset, size := tag>>2+1, int(le.Uint16(in[1:])), 3
		switch {
		case tag&3 == snappyCopy2:
		case tag&3 == snappyCopy1:
			length, offset, size = tag>>2&7+4, tag&0xe0<<3|offset&0xff, 2
		case tag&3 == snappyLiteral && length <= 16:
			*(*[16]byte)(to[:]) = *(*[16]byte)(in[1:])
			s, d = s+1+length, d+length
			continue
		default:
			return s, d
		}
		if offset > d {
			return s, d
		}
		from := (*[snappyLongestCopy]byte)(dst[d-offset : d-offset+snappyLongestCopy])
		switch {
		case offset >= 16:
			*(*[16]byte)(to[:]) = *(*[16]byte)(from[:])
			if length > 16 {
				*(*[16]byte)(to[16:]) = *(*[16]byte)(from[16:])
				*(*[16]byte)(to[32:]) = *(*[16]byte)(from[32:])
				*(*[16]byte)(to[48:]) = *(*[16]byte)(from[48:])
			}
		case offset > 0 && offset <= 8:
			pattern := le.Uint64(from[:]) & (1<<(8*offset) - 1)
			for n := offset; n < 8; n *= 2 {
				pattern |= pattern << (8 * n)
			}
			for at := 0; at < length; at += int(wholePeriods[offset]) {
				le.PutUint64(to[at:at+8], pattern)
			}
		default:
			return s, d
		}
		s, d = s+size, d+length
	}
	return s, d
}

// wholePeriods[p] is the largest multiple of p that fits into 8 bytes.
var wholePeriods = [...]uint8{1: 8, 8, 6, 8, 5, 6, 7, 8}
