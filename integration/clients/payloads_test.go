//go:build clients

package clients

// The payloads are assembled by hand, so that they do not change with a library's version. Each
// holds one record, or would if it were well formed.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
)

var (
	le   = binary.LittleEndian
	join = slices.Concat[[]byte]
)

// zeroRecord is a record of exactly size bytes. All but its head are zero.
func zeroRecord(size int) (head []byte, zeros int) {
	for value := size - 6; ; value-- {
		if r := (record{nilKey: true, value: make([]byte, value)}).append(nil, 0); len(r) <= size {
			if len(r) < size {
				panic(fmt.Sprintf("no record has %d bytes", size))
			}
			return r[:size-value-1], value + 1
		}
	}
}

// smallRecord has 40 bytes: 6 of head and 34 zeros.
func smallRecord() []byte {
	head, zeros := zeroRecord(40)
	return append(slices.Clone(head), make([]byte, zeros)...)
}

func flipped(b []byte, at int) []byte {
	b = slices.Clone(b)
	b[(at+len(b))%len(b)] ^= 1
	return b
}

func gzipHeader(flags byte, optional ...byte) []byte {
	return append([]byte{0x1f, 0x8b, 8, flags, 0, 0, 0, 0, 0, 0xff}, optional...)
}

// gzipBody is one stored deflate block and the trailer.
func gzipBody(plain []byte) []byte {
	b := le.AppendUint16(le.AppendUint16([]byte{1}, uint16(len(plain))), ^uint16(len(plain)))
	return le.AppendUint32(le.AppendUint32(append(b, plain...), crc32.ChecksumIEEE(plain)), uint32(len(plain)))
}

func gzipPayloads() map[string][]byte {
	r := smallRecord()
	member := func(plain []byte) []byte { return join(gzipHeader(0), gzipBody(plain)) }
	whole, body := member(r), gzipBody(r)
	summed := le.AppendUint16(gzipHeader(2), uint16(crc32.ChecksumIEEE(gzipHeader(2))))
	long := append(bytes.Repeat([]byte{'n'}, 600), 0)
	return map[string][]byte{
		"gzip plain":                     whole,
		"gzip two members":               join(member(r[:9]), member(r[9:])),
		"gzip empty member first":        join(member(nil), whole),
		"gzip empty member last":         join(whole, member(nil)),
		"gzip second record in a member": join(whole, whole),
		"gzip one trailing byte":         join(whole, []byte{7}),
		"gzip trailing zeros":            join(whole, make([]byte, 64)),
		"gzip trailing magic":            join(whole, gzipHeader(0)[:5]),
		"gzip trailing header":           join(whole, gzipHeader(0)),
		"gzip trailing bad header":       join(whole, flipped(summed, -1), body),
		"gzip trailing bad member":       join(whole, gzipHeader(0), bytes.Repeat([]byte{0xff}, 40)),
		"gzip zeros between members":     join(member(r[:9]), make([]byte, 4), member(r[9:])),
		"gzip text flag":                 join(gzipHeader(1), body),
		"gzip reserved flags":            join(gzipHeader(0xe0), body),
		"gzip extra field":               join(gzipHeader(4, 3, 0, 1, 2, 3), body),
		"gzip extra field too long":      join(gzipHeader(4, 0xff, 0xff), body),
		"gzip name and comment":          join(gzipHeader(8|16, 0xe4, 0, 'c', 0), body),
		"gzip long name":                 join(gzipHeader(8, long...), body),
		"gzip long comment":              join(gzipHeader(16, long...), body),
		"gzip header checksum":           join(summed, body),
		"gzip wrong header checksum":     join(flipped(summed, -1), body),
		"gzip wrong method":              flipped(whole, 2),
		"gzip wrong checksum":            flipped(whole, -8),
		"gzip wrong length":              flipped(whole, -4),
		"gzip no trailer":                whole[:len(whole)-8],
		"gzip short trailer":             whole[:len(whole)-1],
		"gzip without header":            body,
	}
}

func snappyLiteral(b []byte) []byte { return join([]byte{byte(len(b)-1) << 2}, b) }

func snappyBlock(size int, elements ...[]byte) []byte {
	return join(binary.AppendUvarint(nil, uint64(size)), join(elements...))
}

func xerialHeader(version, compatible int32) []byte {
	b := binary.BigEndian.AppendUint32([]byte("\x82SNAPPY\x00"), uint32(version))
	return binary.BigEndian.AppendUint32(b, uint32(compatible))
}

func xerialChunk(block []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(block))), block...)
}

func snappyPayloads() map[string][]byte {
	r := smallRecord()
	plain := func(b []byte) []byte { return snappyBlock(len(b), snappyLiteral(b)) }
	head, header, chunk := snappyLiteral(r[:8]), xerialHeader(1, 1), xerialChunk(plain(r))
	first, second := xerialChunk(plain(r[:9])), xerialChunk(plain(r[9:]))
	blocks := map[string][]byte{
		"literal":                 plain(r),
		"copies of every kind":    snappyBlock(40, head, []byte{4<<2 | 1, 1, 11<<2 | 2, 2, 0, 11<<2 | 3, 3, 0, 0, 0}),
		"long literal length":     snappyBlock(40, []byte{63 << 2, 39, 0, 0, 0}, r),
		"padded length":           join([]byte{0x80 | 40, 0x80, 0x80, 0x80, 0}, snappyLiteral(r)),
		"overlong length":         join([]byte{0x80 | 40, 0x80, 0x80, 0x80, 0x80, 0}, snappyLiteral(r)),
		"S2 repeat":               snappyBlock(40, head, []byte{23<<2 | 2, 1, 0, 4<<2 | 1, 0}),
		"S2 long repeat":          snappyBlock(40, head, []byte{0<<2 | 1, 1, 5<<2 | 1, 0, 20}),
		"offset 0":                snappyBlock(40, head, []byte{31<<2 | 2, 0, 0}),
		"offset before the start": snappyBlock(40, head, []byte{31<<2 | 2, 9, 0}),
		"length too high":         snappyBlock(41, snappyLiteral(r)),
		"length too low":          snappyBlock(39, snappyLiteral(r)),
		"byte after the block":    append(plain(r), 0),
	}
	all := map[string][]byte{
		"xerial two chunks":                 join(header, first, second),
		"xerial version 0":                  join(xerialHeader(0, 0), chunk),
		"xerial version 2":                  join(xerialHeader(2, 2), chunk),
		"xerial little-endian versions":     join(xerialHeader(1<<24, 1<<24), chunk),
		"xerial negative versions":          join(xerialHeader(-1, -1), chunk),
		"xerial two streams":                join(header, first, header, second),
		"xerial two headers":                join(header, header, chunk),
		"xerial second stream of version 0": join(header, first, xerialHeader(0, 1), second),
		"xerial second stream of version 9": join(header, first, xerialHeader(9, 9), second),
		"xerial trailing header":            join(header, chunk, header),
		"xerial trailing short header":      join(header, chunk, header[:12]),
		"xerial trailing bad header":        join(header, chunk, flipped(header, 5)),
		"xerial three trailing bytes":       join(header, chunk, []byte{1, 2, 3}),
		"xerial four trailing zeros":        join(header, chunk, make([]byte, 4)),
		"xerial empty block":                join(header, first, xerialChunk([]byte{0}), second),
		"xerial truncated chunk":            join(header, chunk[:len(chunk)-1]),
		"xerial negative chunk size":        join(header, chunk, []byte{0xff, 0xff, 0xff, 0xff}),
		"xerial header alone":               header,
		"snappy framing format":             join([]byte("\xff\x06\x00\x00sNaPpY\x01\x2c\x00\x00\x00\x00\x00\x00"), r),
	}
	for name, block := range blocks {
		all["snappy "+name], all["xerial "+name] = block, join(header, xerialChunk(block))
	}
	return all
}

// shortXXHash is xxHash-32 of fewer than 16 bytes.
func shortXXHash(b []byte) uint32 {
	const p1, p2, p3, p4, p5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := p5 + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+le.Uint32(b)*p3, 17) * p4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*p5, 11) * p1
	}
	h = (h ^ h>>15) * p2
	h = (h ^ h>>13) * p3
	return h ^ h>>16
}

func lz4Header(descriptor ...byte) []byte {
	return join([]byte{0x04, 0x22, 0x4d, 0x18}, descriptor, []byte{byte(shortXXHash(descriptor) >> 8)})
}

func lz4Stored(b []byte) []byte { return append(le.AppendUint32(nil, 1<<31|uint32(len(b))), b...) }

func lz4Block(sequences ...[]byte) []byte {
	b := join(sequences...)
	return append(le.AppendUint32(nil, uint32(len(b))), b...)
}

// lz4Sequence is literals and, unless match is 0, that many repetitions of the last byte.
func lz4Sequence(literals []byte, match int) []byte {
	more := func(n int) []byte {
		if n < 15 {
			return nil
		}
		return append(bytes.Repeat([]byte{0xff}, (n-15)/255), byte((n-15)%255))
	}
	b := join([]byte{byte(min(len(literals), 15) << 4)}, more(len(literals)), literals)
	if match == 0 {
		return b
	}
	b[0] |= byte(min(match-4, 15))
	return join(b, []byte{1, 0}, more(match-4))
}

func lz4Payloads() map[string][]byte {
	r, end, header := smallRecord(), make([]byte, 4), lz4Header(0x60, 0x40)
	frame := func(blocks ...[]byte) []byte { return join(header, join(blocks...), end) }
	zeros := func(n int) []byte { return lz4Sequence(make([]byte, n), 0) }
	whole, body := frame(lz4Stored(r)), join(lz4Stored(r), end)
	short := lz4Sequence(r[:7], 28)
	summed := func(b []byte) []byte { return le.AppendUint32(lz4Block(b), shortXXHash(b)) }
	twoSummed := join(summed(lz4Sequence(r[:6], 0)), summed(join(lz4Sequence([]byte{0}, 28), zeros(5))))
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9}
	full := func(size, lastMatch, lastLiterals int) []byte {
		head, n := zeroRecord(size)
		return lz4Block(lz4Sequence(append(slices.Clone(head), 0), n-1-lastMatch-lastLiterals),
			lz4Sequence(nil, lastMatch), zeros(lastLiterals))
	}
	all := map[string][]byte{
		"lz4 stored":                      whole,
		"lz4 compressed":                  frame(lz4Block(short, zeros(5))),
		"lz4 dependent blocks":            join(lz4Header(0x40, 0x40), body),
		"lz4 version 0":                   join(lz4Header(0x20, 0x40), body),
		"lz4 reserved flag":               join(lz4Header(0x62, 0x40), body),
		"lz4 dictionary":                  join(lz4Header(0x61, 0x40, 1, 0, 0, 0), body),
		"lz4 block size 3":                join(lz4Header(0x60, 0x30), body),
		"lz4 block size 7":                join(lz4Header(0x60, 0x70), body),
		"lz4 reserved size bits":          join(lz4Header(0x60, 0x41), body),
		"lz4 wrong header checksum":       flipped(whole, 6),
		"lz4 content size":                join(lz4Header(0x68, 0x40, 40, 0, 0, 0, 0, 0, 0, 0), body),
		"lz4 wrong content size":          join(lz4Header(0x68, 0x40, 41, 0, 0, 0, 0, 0, 0, 9), body),
		"lz4 wrong content checksum":      join(lz4Header(0x64, 0x40), body, []byte{1, 2, 3, 4}),
		"lz4 short content checksum":      join(lz4Header(0x64, 0x40), body, []byte{1, 2, 3}),
		"lz4 block checksum":              join(lz4Header(0x70, 0x40), twoSummed, end),
		"lz4 wrong block checksum":        join(lz4Header(0x70, 0x40), lz4Stored(r), []byte{1, 2, 3, 4}, end),
		"lz4 no end mark":                 join(header, lz4Stored(r)),
		"lz4 stored bit in the end mark":  join(header, lz4Stored(r), lz4Stored(nil)),
		"lz4 empty stored block last":     frame(lz4Stored(r), lz4Stored(nil)),
		"lz4 empty stored block between":  frame(lz4Stored(r[:9]), lz4Stored(nil), lz4Stored(r[9:])),
		"lz4 empty block first":           frame(lz4Block(zeros(0)), lz4Stored(r)),
		"lz4 empty block last":            frame(lz4Stored(r), lz4Block(zeros(0))),
		"lz4 trailing bytes":              join(whole, []byte("junk")),
		"lz4 record in two frames":        join(frame(lz4Stored(r[:9])), frame(lz4Stored(r[9:]))),
		"lz4 second frame":                join(whole, whole),
		"lz4 skippable frame first":       join(skippable, whole),
		"lz4 skippable frame last":        join(whole, skippable),
		"lz4 legacy frame":                join([]byte{0x02, 0x21, 0x4c, 0x18}, lz4Block(lz4Sequence(r, 0))),
		"lz4 block without a frame":       lz4Sequence(r, 0),
		"lz4 match into the block before": frame(lz4Stored(r[:8]), lz4Block(lz4Sequence(nil, 27), zeros(5))),
		"lz4 ends in a long match":        frame(lz4Block(lz4Sequence(r[:7], 33))),
		"lz4 ends in a short match":       frame(lz4Block(lz4Sequence(r[:30], 10))),
		"lz4 match length in last token":  frame(lz4Block(short, flipped(zeros(5), 0))),
		"lz4 offset 0":                    frame(lz4Block(flipped(short, 8), zeros(5))),
		"lz4 full block":                  frame(full(64<<10, 7, 5)),
		"lz4 full block with late match":  frame(full(64<<10, 6, 5)),
		"lz4 late match in a larger size": join(lz4Header(0x60, 0x50), full(64<<10, 6, 5), end),
		"lz4 block beyond its size":       frame(full(64<<10+1, 20, 5)),
	}
	for last := range 5 {
		all[fmt.Sprintf("lz4 %d last literals", last)] = frame(lz4Block(lz4Sequence(r[:7], 33-last), zeros(last)))
		all[fmt.Sprintf("lz4 %d last literals after 12", last)] = frame(lz4Stored(r[:14]),
			lz4Block(lz4Sequence(r[14:26], 14-last), zeros(last)))
	}
	return all
}

const zstdLargestBlock = 128 << 10

func zstdBlockHeader(kind, size int, last bool) []byte {
	h := uint32(size<<3 | kind<<1)
	if last {
		h |= 1
	}
	return le.AppendUint32(nil, h)[:3]
}

// zstdFrame has the given header after the magic, a raw block, and runs of zeros.
func zstdFrame(header, raw []byte, zeros int) []byte {
	f := join([]byte{0x28, 0xb5, 0x2f, 0xfd}, header, zstdBlockHeader(0, len(raw), zeros == 0), raw)
	for ; zeros > 0; zeros -= zstdLargestBlock {
		f = append(append(f, zstdBlockHeader(1, min(zeros, zstdLargestBlock), zeros <= zstdLargestBlock)...), 0)
	}
	return f
}

func zstdPayloads() map[string][]byte {
	r := smallRecord()
	window := func(log int) []byte { return []byte{0, byte(log-10) << 3} }
	single := func(size int) []byte { return le.AppendUint32([]byte{0xa0}, uint32(size)) }
	sized := func(log, size int) []byte { return le.AppendUint32([]byte{0x80, window(log)[1]}, uint32(size)) }
	large := func(header []byte, size int) []byte {
		head, zeros := zeroRecord(size)
		return zstdFrame(header, head, zeros)
	}
	whole, skippable := zstdFrame(window(20), r, 0), []byte{0x5e, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 9, 9}
	const nine = 9 << 20
	head, zeros := zeroRecord(nine)
	literals := join(zstdBlockHeader(2, 43, true), []byte{40<<4&0xff | 4, 40 >> 4}, r, []byte{0}) // and no sequences
	return map[string][]byte{
		"zstd plain":                           whole,
		"zstd single segment":                  zstdFrame(single(40), r, 0),
		"zstd single segment of 9 MiB":         large(single(nine), nine),
		"zstd single segment over 128 MiB":     large(single(129<<20), 129<<20),
		"zstd single segment after a frame":    join(zstdFrame(window(10), head, 0), zstdFrame(single(zeros), nil, zeros)),
		"zstd wide window after a frame":       join(zstdFrame(window(10), head, 0), zstdFrame(window(27), nil, zeros)),
		"zstd wide window after a skippable":   join(skippable, large(window(24), nine)),
		"zstd window of 8 MiB":                 large(window(23), nine),
		"zstd window of 128 MiB":               large(window(27), nine),
		"zstd window of 144 MiB":               zstdFrame([]byte{0, 17<<3 | 1}, r, 0),
		"zstd window of 2 GiB":                 zstdFrame(window(31), r, 0),
		"zstd window of 2 GiB for 16 KiB":      large(sized(31, 16<<10), 16<<10),
		"zstd window of 2 GiB for 17 KiB":      large(sized(31, 17<<10), 17<<10),
		"zstd window of 4 GiB for 40 bytes":    zstdFrame(sized(32, 40), r, 0),
		"zstd block beyond the window":         large(window(10), 2000),
		"zstd literals block":                  join(whole[:6], literals),
		"zstd block beyond the single segment": join(whole[:4], single(40), literals),
		"zstd content size too high":           zstdFrame(sized(20, 41), r, 0),
		"zstd content size too low":            zstdFrame(sized(20, 39), r, 0),
		"zstd dictionary 0":                    zstdFrame([]byte{1, 0, 0}, r, 0),
		"zstd dictionary 7":                    zstdFrame([]byte{1, 0, 7}, r, 0),
		"zstd unused bit":                      zstdFrame([]byte{0x10, 0}, r, 0),
		"zstd reserved bit":                    zstdFrame([]byte{0x08, 0}, r, 0),
		"zstd wrong checksum":                  append(zstdFrame([]byte{4, 0}, r, 0), 1, 2, 3, 4),
		"zstd missing checksum":                zstdFrame([]byte{4, 0}, r, 0),
		"zstd no last block":                   flipped(whole, 6),
		"zstd two frames":                      join(zstdFrame(window(10), r[:9], 0), zstdFrame(single(31), r[9:], 0)),
		"zstd empty frame first":               join(zstdFrame(single(0), nil, 0), whole),
		"zstd empty frame last":                join(whole, zstdFrame(single(0), nil, 0)),
		"zstd skippable frame first":           join(skippable, whole),
		"zstd skippable frame last":            join(whole, skippable),
		"zstd skippable frame alone":           skippable,
		"zstd one trailing byte":               join(whole, []byte{7}),
		"zstd trailing zeros":                  join(whole, make([]byte, 16)),
		"zstd trailing magic":                  join(whole, whole[:4]),
		"zstd trailing frame header":           join(whole, whole[:6]),
		"zstd truncated skippable frame last":  join(whole, skippable[:9]),
		"zstd no last block after a skippable": join(skippable, flipped(whole, 6)),
		"zstd format 0.7":                      join([]byte{0x27, 0xb5, 0x2f, 0xfd, 0, 0, 0x40, 0, 40}, r, []byte{0xc0, 0, 0}),
	}
}
