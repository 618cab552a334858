package parquet

import (
	"encoding/binary"
	"math"
	"slices"

	"ottla/internal/registry/typed"
)

// cursor reads a column one page at a time. Its kind is the wanted one, and its physical type the stored one.
type cursor struct {
	format
	index int    // among the file's columns
	pages []byte // the unread ones of the row group
	codec codec

	entries                  int // that are left in the page
	repetitions, definitions levelCursor
	values                   []byte
}

func (c *cursor) begin(pages []byte) { c.pages, c.entries = pages, 0 }

// beginRow moves to the next page if need be. No row spans two.
func (c *cursor) beginRow() error {
	if c.entries > 0 {
		return nil
	}
	p, err := c.codec.decodePage(c.format, c.pages)
	if err != nil {
		return err
	}
	c.pages, c.entries, c.values = c.pages[p.compressed:], p.entries+1, p.values
	c.repetitions, c.definitions = levelCursor{runs: p.repetitions}, levelCursor{runs: p.definitions}
	c.advance()
	return nil
}

func (c *cursor) advance() {
	c.entries--
	c.repetitions.advance(c.maxRepetition)
	c.definitions.advance(c.maxDefinition)
}

// take reads the current entry, which is not null.
func (c *cursor) take(v *typed.Value) {
	c.advance()
	if c.physical == physicalBytes {
		v.Bytes, c.values, _ = cutSized(c.values) // decodePage has checked the lengths
		return
	}
	b := c.values[:c.width]
	c.values = c.values[c.width:]
	switch {
	case c.kind == typed.Decimal:
		if c.physical != physicalFixed {
			slices.Reverse(b)
		}
		v.Bytes = typed.TrimSign(b)
	case c.physical == physicalBoolean:
		v.Int = int64(b[0])
	case c.physical == physicalInt32:
		v.Int = int64(int32(binary.LittleEndian.Uint32(b)))
	case c.physical == physicalFloat:
		v.SetFloat(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
	default:
		v.Int = int64(binary.LittleEndian.Uint64(b))
	}
}

// levelCursor reads valid runs. Without any, all levels are 0.
type levelCursor struct {
	runs    []byte
	current level
	left    int // in the current run
}

func (l *levelCursor) advance(highest level) {
	l.left--
	if l.left <= 0 && len(l.runs) > 0 {
		l.nextRun(highest)
	}
}

func (l *levelCursor) nextRun(highest level) {
	header, n := binary.Uvarint(l.runs)
	l.left, l.current = int(header>>1), level(l.runs[n])
	if highest.width() == 2 {
		l.current |= level(l.runs[n+1]) << 8
	}
	l.runs = l.runs[n+highest.width():]
}
