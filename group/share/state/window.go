package state

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/protocol"
)

// A window is a part of a progress that fits one record or one response: some pages of finished
// offsets, and some pending ranges. DESIGN.md gives its encoding.
type window struct {
	pages   []*page
	pending []Range
}

// The limits of a window, which keep it below 280 KiB.
const (
	windowPageBytes = 64 << 10
	windowRanges    = 4096
)

var errMalformed = errors.New("malformed share state")

// encodeWindow encodes what p has from an offset on, as far as one window goes. The next window
// starts at next, which is endOfOffsets after the last one.
func (p *progress) encodeWindow(b []byte, from protocol.Offset) (encoded []byte, next protocol.Offset) {
	next = endOfOffsets
	pages, size := p.finished.pages[p.finished.find(pageOf(from)):], 0
	for i, page := range pages {
		if size >= windowPageBytes {
			pages, next = pages[:i], page.base()
			break
		}
		size += page.encodedSize()
	}
	var pending []Range
	for r := range p.pending.from(from) {
		if r.First >= next {
			break
		}
		if len(pending) == windowRanges {
			next = r.First
			break
		}
		pending = append(pending, r)
	}
	for len(pages) > 0 && pages[len(pages)-1].base() >= next {
		pages = pages[:len(pages)-1]
	}
	b = kbin.AppendCompactArrayLen(b, len(pages))
	for _, page := range pages {
		b = page.encode(b)
	}
	return appendRanges(b, pending), next
}

func decodeWindow(b []byte) (w window, err error) {
	r := kbin.Reader{Src: b}
	for n := r.CompactArrayLen(); n > 0; n-- {
		p, ok := decodePage(&r)
		if !ok {
			return window{}, errMalformed
		}
		w.pages = append(w.pages, p)
	}
	if w.pending, err = readRanges(&r); err != nil {
		return window{}, err
	}
	return w, nil
}

// encodedSize is an upper bound.
func (p *page) encodedSize() int {
	const header = binary.MaxVarintLen64 + 2
	if p.bits != nil {
		return header + pageSize/8
	}
	return header + 4*len(p.runs)
}

func (p *page) encode(b []byte) []byte {
	b = kbin.AppendUvarint(kbin.AppendVarlong(b, p.number), uint32(len(p.runs)))
	for _, r := range p.runs {
		b = kbin.AppendUint16(kbin.AppendUint16(b, r.first), r.last)
	}
	if p.bits != nil {
		for _, word := range p.bits {
			b = binary.LittleEndian.AppendUint64(b, word)
		}
	}
	return b
}

func decodePage(r *kbin.Reader) (p *page, ok bool) {
	p = &page{number: r.Varlong()}
	runs := r.Uvarint()
	if p.number < 0 || p.number >= pageOf(endOfOffsets) || runs > maxRuns {
		return nil, false
	}
	for range runs {
		first, last := int(r.Uint16()), int(r.Uint16())
		if first > last || !r.Ok() {
			return nil, false
		}
		p.add(first, last)
	}
	if runs == 0 {
		words := r.Span(pageSize / 8)
		if !r.Ok() {
			return nil, false
		}
		p.bits = new(bitmap)
		for i := range p.bits {
			p.bits[i] = binary.LittleEndian.Uint64(words[8*i:])
			p.count += bits.OnesCount64(p.bits[i])
		}
	}
	return p, p.count > 0
}

// availableWithLease stands for Available in the compact encoding of a range that has a revision.
const availableWithLease DeliveryState = 64

func appendLease(b []byte, r, before Range) []byte {
	b = kbin.AppendVarlong(append(b, byte(r.Lease)), r.Revision-before.Revision)
	return kbin.AppendVarlong(b, r.FirstLeasedMs-before.FirstLeasedMs)
}

func readLease(r *kbin.Reader, into *Range, before Range) {
	into.Lease = LeaseState(r.Int8())
	into.Revision, into.FirstLeasedMs = before.Revision+r.Varlong(), before.FirstLeasedMs+r.Varlong()
}

// appendRanges is the compact encoding of ranges, for windows and for calls between brokers.
func appendRanges(b []byte, ranges []Range) []byte {
	b = kbin.AppendCompactArrayLen(b, len(ranges))
	var before Range
	for _, r := range ranges {
		b = kbin.AppendVarlong(b, int64(r.First-before.Last))
		b = kbin.AppendVarlong(b, int64(r.Last-r.First))
		if r.Revision == 0 {
			b = append(b, byte(r.State), byte(r.Cause))
		} else {
			b = appendLease(append(b, byte(availableWithLease), byte(r.Cause)), r, before)
		}
		b = kbin.AppendVarint(b, int32(r.DeliveryCount))
		b = kbin.AppendVarlong(b, r.RetryAtMs-before.RetryAtMs)
		before = r
	}
	return b
}

func readRanges(r *kbin.Reader) (ranges []Range, err error) {
	var before Range
	for n := r.CompactArrayLen(); n > 0; n-- {
		next := Range{First: before.Last + protocol.Offset(r.Varlong())}
		next.Last = next.First + protocol.Offset(r.Varlong())
		next.State, next.Cause = DeliveryState(r.Int8()), Cause(r.Int8())
		if next.State == availableWithLease {
			next.State = Available
			readLease(r, &next, before)
		}
		next.DeliveryCount = int16(r.Varint())
		next.RetryAtMs = before.RetryAtMs + r.Varlong()
		if !r.Ok() || !next.valid() {
			return nil, errMalformed
		}
		ranges, before = append(ranges, next), next
	}
	if !r.Ok() {
		return nil, errMalformed
	}
	return ranges, nil
}
