package batch

import (
	"encoding/binary"
	"math"

	"ottla/protocol"
)

// Verdict is what compaction does with a record.
type Verdict int8

const (
	Drop Verdict = iota
	Keep
	Bury // keep it for now: a tombstone that may go when the batch's delete horizon is over
)

// FilterOptions says how a batch is filtered.
type FilterOptions struct {
	// Horizon becomes the delete horizon of a batch that keeps a Bury record and has none yet (KIP-534), in milliseconds.
	Horizon int64
	// KeepEmpty leaves the header of a batch of which no record stays: it holds an offset or a producer's last sequence.
	KeepEmpty       bool
	MaxDecompressed int
}

// Filtered counts what Filter did.
type Filtered struct {
	Kept, Dropped int32
	Changed       bool // the bytes are not those of the original
}

// Filter appends to dst the batch at the start of b without the records that judge drops, as Kafka's MemoryRecords.filterTo does. Base offset, last offset, leader epoch, producer
// fields and codec stay; every record keeps its offset and its time; count, max timestamp and CRC are new. A batch that loses nothing is appended byte for byte. Nothing is appended
// for a batch that keeps no record, unless KeepEmpty. The CRC of b is not checked.
// Large batches take turns as in Visit, so judge must not block.
//
// Errors: those of Reader; dst is then as it was.
func Filter(dst, b []byte, o FilterOptions, judge func(*Record) Verdict) ([]byte, Filtered, error) {
	var did Filtered
	err := withReader(b, o.MaxDecompressed, func(r *Reader) (err error) {
		dst, did, err = r.filter(dst, b, o, judge)
		return err
	})
	return dst, did, err
}

func (r *Reader) filter(dst, b []byte, o FilterOptions, judge func(*Record) Verdict) ([]byte, Filtered, error) {
	f := filter{r: r}
	if err := f.judge(judge); err != nil {
		return dst, Filtered{}, err
	}
	h := f.r.h
	out := Filtered{Kept: f.kept, Dropped: h.Count - f.kept}
	buries := f.buries && !h.Attributes.DeleteHorizon()
	switch {
	case f.kept == 0 && !o.KeepEmpty:
		out.Changed = true
		return dst, out, nil
	case f.kept == 0 && h.Count > 0:
		out.Changed = true
		return AppendEmpty(dst, &h), out, nil
	case out.Dropped == 0 && !buries:
		return append(dst, b[:h.Size()]...), out, nil
	}
	out.Changed = true
	base := h.BaseTimestamp
	if buries {
		h.Attributes |= deleteHorizonBit
		h.BaseTimestamp = o.Horizon
	}
	if !h.Attributes.LogAppendTime() {
		h.MaxTimestamp = f.newest
	}
	h.Count = f.kept
	plain := f.records(base - h.BaseTimestamp)
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = deflate(dst, plain, h.Attributes.Codec(), DefaultLevel)
	seal(dst[start:], &h)
	return dst, out, nil
}

// AppendEmpty appends a batch of which no record is left, but offsets and producer. It keeps no codec and no times but the largest, as Kafka leaves it.
func AppendEmpty(dst []byte, of *Header) []byte {
	h := *of
	h.Attributes &^= codecBits | deleteHorizonBit
	h.BaseTimestamp, h.Count = protocol.NoTimestamp, 0
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	seal(dst[start:], &h)
	return dst
}

// AppendSkip appends a batch that takes a consumer from offset from to the end of the batch last, and gives it no
// record. Several clients cannot get past an empty batch. So this one has a null record just before from, which every
// client drops, as it does whenever it fetches from the middle of a batch.
func AppendSkip(dst []byte, from protocol.Offset, last *Header) []byte {
	h := Header{
		BaseOffset: max(from-1, 0), LeaderEpoch: last.LeaderEpoch, Magic: magicV2,
		BaseTimestamp: last.MaxTimestamp, MaxTimestamp: last.MaxTimestamp,
		ProducerID: protocol.NoProducerID, ProducerEpoch: protocol.NoProducerEpoch, BaseSequence: protocol.NoSequence,
	}
	h.LastOffsetDelta = int32(min(last.LastOffset()-h.BaseOffset, math.MaxInt32))
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	if from > 0 {
		dst, h.Count = appendRecord(dst, 0, 0, nil, nil, nil), 1
	}
	seal(dst[start:], &h)
	return dst
}

// filter is the records of one batch, judged.
type filter struct {
	r      *Reader
	all    []byte // the records' bytes, inflated
	stays  []bool // for each record
	kept   int32
	buries bool
	newest int64
}

func (f *filter) judge(judge func(*Record) Verdict) error {
	f.all, f.newest = f.r.rest, protocol.NoTimestamp
	var rec Record
	for {
		ok, err := f.r.Next(&rec)
		if !ok || err != nil {
			return err
		}
		v := judge(&rec)
		f.stays = append(f.stays, v != Drop)
		if v == Drop {
			continue
		}
		f.buries = f.buries || v == Bury
		f.newest = max(f.newest, rec.Timestamp)
		f.kept++
	}
}

// records are the bytes of the records that stay, with shift added to their timestamp deltas.
func (f *filter) records(shift int64) []byte {
	out := f.all[:0]
	if f.r.buf == nil || shift != 0 { // the bytes are the caller's, or the records may grow
		out = make([]byte, 0, len(f.all)+int(f.kept)*(varintSize(shift)+1))
	}
	rest := f.all
	for _, stays := range f.stays {
		length, n := varint(rest) // the Reader has seen that all of it parses
		raw := rest[:n+int(length)]
		rest = rest[len(raw):]
		if !stays {
			continue
		}
		if shift == 0 {
			out = append(out, raw...)
			continue
		}
		attributes, raw := raw[n], raw[n+1:]
		delta, n := varlong(raw)
		raw = raw[n:]
		delta += shift
		out = binary.AppendVarint(out, int64(1+varintSize(delta)+len(raw)))
		out = append(out, attributes)
		out = binary.AppendVarint(out, delta)
		out = append(out, raw...)
	}
	return out
}
