package batch

import (
	"errors"

	"ottla/internal/base/mem"
)

// MaxDecompressed is how many bytes the records of a batch in a log may decompress to.
const MaxDecompressed = 256 << 20

// Visit calls visit for each record of the batch at the start of b, until it returns false. The record
// is valid during the call only. Records that decompress to more than 1 MiB wait for the same lock as
// in Recompress, so concurrent callers hold one large buffer between them; visit must not block.
//
// Errors: those of Reader.
func Visit(b []byte, maxDecompressed int, visit func(*Record) bool) error {
	err := withReader(b, maxDecompressed, func(r *Reader) error { return r.each(visit) })
	if errors.Is(err, mem.ErrTooLarge) && maxDecompressed > largestWhole() {
		return visitOversized(b, maxDecompressed, visit)
	}
	return err
}

func (r *Reader) each(visit func(*Record) bool) error {
	var rec Record
	for {
		if ok, err := r.Next(&rec); !ok || err != nil || !visit(&rec) {
			return err
		}
	}
}

// withReader calls use once, unless the batch cannot be opened.
func withReader(b []byte, maxDecompressed int, use func(*Reader) error) error {
	var r Reader
	err := r.Reset(b, min(smallWhole, maxDecompressed))
	if err == nil {
		defer r.Close()
		return use(&r)
	}
	if isLarge(err, maxDecompressed) {
		slowly(turns, func() {
			defer r.Close()
			if err = r.Reset(b, maxDecompressed); err == nil {
				err = use(&r)
			}
		})
	}
	return err
}

// Thin appends to dst a copy of the batch at the start of b for sending to a consumer. It holds only the
// records that keep accepts; keep also says whether any later record is wanted. As after compaction, the
// copy has the offset range of the original, and each record keeps its offset and time. Unlike Filter,
// Thin does work in proportion to what it keeps, and compresses again only if the copy would otherwise
// be larger than the original. Nothing is appended if no record is kept.
//
// Errors: those of Reader; dst is then as it was.
func Thin(dst, b []byte, maxDecompressed int, keep func(*Record) (this, later bool)) ([]byte, error) {
	out := dst
	err := withReader(b, maxDecompressed, func(r *Reader) (err error) {
		out, err = r.thin(dst, keep)
		return err
	})
	return out, err
}

func (r *Reader) thin(dst []byte, keep func(*Record) (this, later bool)) ([]byte, error) {
	h, start := r.h, len(dst)
	h.Count = 0
	out := append(dst, make([]byte, HeaderSize)...)
	packed, kept := r.rest[:0], &out
	if r.buf != nil {
		kept = &packed // decompressed records move to the front of their own buffer
	}
	var rec Record
	for later := true; later; {
		before := r.rest
		ok, err := r.Next(&rec)
		if err != nil {
			return dst, err
		}
		if !ok {
			break
		}
		var this bool
		if this, later = keep(&rec); this {
			if h.Count++; h.Count == 1 || rec.Timestamp > h.MaxTimestamp {
				h.MaxTimestamp = rec.Timestamp
			}
			*kept = append(*kept, before[:len(before)-len(r.rest)]...)
		}
	}
	if h.Count == 0 {
		return dst, nil
	}
	if HeaderSize+len(packed) <= r.h.Size() {
		h.Attributes &^= codecBits
	}
	out = deflate(out, packed, h.Attributes.Codec(), DefaultLevel)
	seal(out[start:], &h)
	return out, nil
}
