package object

import "hash/crc32"

// objectCRC returns the CRC32C of a whole object without reading its blocks again. Their CRCs were taken
// when the batches had just been checked, so a store that verifies it also finds corruption of the buffer.
func objectCRC(blocks []Block, footer []byte) (crc uint32) {
	for _, k := range blocks {
		crc = ConcatCRC(crc, k.CRC, int64(k.Size))
	}
	return crc32.Update(crc, castagnoli, footer)
}

// ConcatCRC returns the CRC32C of two runs of bytes, one after the other, from the CRC of each. That is
// first * x^(8*secondSize) + second, in polynomials over GF(2).
func ConcatCRC(first, second uint32, secondSize int64) uint32 {
	const x8 = 1 << (31 - 8)
	for power := uint32(x8); secondSize > 0; power, secondSize = multiplyCRC(power, power), secondSize>>1 {
		if secondSize&1 != 0 {
			first = multiplyCRC(first, power)
		}
	}
	return first ^ second
}

// multiplyCRC multiplies two polynomials modulo Castagnoli's. The highest bit stands for x^0.
func multiplyCRC(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		if a>>31 != 0 {
			product ^= b
		}
		b = b>>1 ^ (b&1)*crc32.Castagnoli // times x
	}
	return product
}
