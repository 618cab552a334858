package parquet

import (
	"encoding/binary"
	"math"
)

// level is a repetition level or a definition level.
type level uint16

// width returns the bytes that a level up to l takes in a run.
func (l level) width() int {
	if l > math.MaxUint8 {
		return 2
	}
	return 1
}

// levels encodes levels as RLE runs. While all are equal, it needs no buffer.
type levels struct {
	runs   []byte
	length uint32 // of the last run, which is not yet in runs
	last   level
}

func (l *levels) add(value level, count uint32, highest level, b *buffers) {
	if value != l.last {
		l.endRun(highest, b)
		l.last = value
	}
	l.length += count
}

func (l *levels) endRun(highest level, b *buffers) {
	if l.length == 0 {
		return
	}
	var run [binary.MaxVarintLen32 + 2]byte
	n := binary.PutUvarint(run[:], uint64(l.length)<<1)
	binary.LittleEndian.PutUint16(run[n:], uint16(l.last))
	copy(b.extend(&l.runs, n+highest.width()), run[:])
	l.length = 0
}

// join appends valid runs.
func (l *levels) join(runs []byte, highest level, b *buffers) {
	eachRun(runs, highest, func(value level, length int) { l.add(value, uint32(length), highest, b) })
}

// eachRun visits runs, and reports whether they are valid.
func eachRun(runs []byte, highest level, visit func(value level, length int)) bool {
	for width := highest.width(); len(runs) > 0; {
		header, n := binary.Uvarint(runs)
		if n <= 0 || header&1 != 0 || header > math.MaxUint32 || n+width > len(runs) {
			return false
		}
		value := level(runs[n])
		if width == 2 {
			value |= level(runs[n+1]) << 8
		}
		if value > highest {
			return false
		}
		visit(value, int(header>>1))
		runs = runs[n+width:]
	}
	return true
}

// appendLevels appends a page's section of levels. A column whose highest level is 0 has none.
func appendLevels(body, runs []byte, highest level) []byte {
	if highest == 0 {
		return body
	}
	return append(binary.LittleEndian.AppendUint32(body, uint32(len(runs))), runs...)
}

// cutLevels is the inverse of appendLevels. It also counts the entries whose level is wanted.
func cutLevels(body []byte, entries int, highest, wanted level) (runs, rest []byte, count int, ok bool) {
	if highest == 0 {
		return nil, body, entries, true
	}
	runs, rest, ok = cutSized(body)
	ok = ok && eachRun(runs, highest, func(value level, length int) {
		if entries -= length; value == wanted {
			count += length
		}
	})
	return runs, rest, count, ok && entries == 0
}

// cutSized splits off bytes that follow their 32-bit length.
func cutSized(b []byte) (content, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	end := 4 + int64(binary.LittleEndian.Uint32(b))
	if end > int64(len(b)) {
		return nil, nil, false
	}
	return b[4:end], b[end:], true
}
