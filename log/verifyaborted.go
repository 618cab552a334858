package log

import (
	"errors"
	"io/fs"
	"maps"
	"path"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// abortedVerifier compares a segment's transaction index with its batches, which it is shown in order.
type abortedVerifier struct {
	p    *partitionVerifier
	s    *segment.Segment
	name string
	rest []byte          // entries that no marker has borne out yet
	upTo protocol.Offset // the newest producer snapshot: what the index says of markers behind it does not count
	// open is where the transactions begin that have records since their producers' last markers.
	open map[protocol.ProducerID]protocol.Offset
	told bool
}

// newAbortedVerifier goes on with the transactions that are open where the segment begins.
func newAbortedVerifier(p *partitionVerifier, s *segment.Segment) *abortedVerifier {
	v := &abortedVerifier{p: p, s: s, name: segment.Name(s.Base(), segment.TxnIndexSuffix), open: maps.Clone(p.open)}
	if v.open == nil {
		v.open = map[protocol.ProducerID]protocol.Offset{}
	}
	if n := len(p.snapshots); n > 0 {
		v.upTo = p.snapshots[n-1]
	}
	b, err := vfs.ReadFile(p.v.fs, path.Join(p.dir, v.name), maxIndexBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.found(Damage, "%v", err)
	}
	v.rest = b
	return v
}

// found tells of the first thing that is wrong.
func (v *abortedVerifier) found(s Severity, format string, args ...any) {
	if !v.told {
		v.p.found(s, v.name, -1, protocol.NoOffset, format, args...)
	}
	v.told, v.rest = true, nil
}

// entry is the next one that counts.
func (v *abortedVerifier) entry() (a segment.Aborted, ok bool) {
	if len(v.rest) < segment.AbortedEntrySize {
		return a, false
	}
	if a, ok = segment.ParseAborted(v.rest); !ok {
		v.found(Rebuilt, "has an invalid entry; the index is rebuilt from the log when it is needed")
		return a, false
	}
	return a, a.Last < v.upTo
}

// batch takes the batch at position.
func (v *abortedVerifier) batch(position int64, h *batch.Header) error {
	if !h.Attributes.Transactional() {
		return nil
	}
	if !h.Attributes.Control() {
		if _, ok := v.open[h.ProducerID]; !ok && h.Count > 0 {
			v.open[h.ProducerID] = h.BaseOffset
		}
		return nil
	}
	first, open := v.open[h.ProducerID]
	delete(v.open, h.ProducerID)
	file, err := v.s.Acquire()
	if err != nil {
		return err
	}
	defer file.Release()
	b := make([]byte, h.Size())
	if _, err := file.ReadAt(b, position); err != nil {
		return err
	}
	m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed)
	if err != nil || !ok || m.Type != batch.MarkerAbort || v.told || h.LastOffset() >= v.upTo {
		return nil // a marker that does not parse is told of by others
	}
	switch a, ok := v.entry(); {
	case ok && a.Last == h.LastOffset() && a.ProducerID == h.ProducerID:
		v.rest = v.rest[segment.AbortedEntrySize:]
	case open && !v.told:
		v.found(Damage, "lacks the transaction of producer %d that starts at offset %d and was aborted at offset %d",
			h.ProducerID, first, h.LastOffset())
	}
	return nil
}

// end reports what no marker has borne out, and leaves the open transactions to the next segment.
func (v *abortedVerifier) end() {
	if a, ok := v.entry(); ok {
		v.found(Damage, "lists a transaction of producer %d as aborted at offset %d, but the log has no such marker",
			a.ProducerID, a.Last)
	}
	v.p.open = v.open
}
