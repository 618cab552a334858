package compaction

import (
	"fmt"
	"math/rand/v2"

	"ottla/internal/mirror/source"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	sampleBytes = 32 << 10
	// firstStep is the least distance, in offsets, of the first sample from the end.
	firstStep = 128
	// bisections is how many samples improve on the first hit.
	bisections = 5
)

// search compares one partition's copy with its source. Both functions return batches from an offset on.
type search struct {
	local, source func(from protocol.Offset) ([]byte, error)
}

// run returns an offset below which the source has compacted, or known if it finds no higher one. The result also
// holds with an error.
//
// It goes back from end in steps that double, because most offsets of an old topic were removed before they
// could be copied. The steps vary, so that the next search sees other records.
func (s search) run(known, end protocol.Offset) (protocol.Offset, error) {
	for step := firstStep + rand.N[protocol.Offset](firstStep); end > known; step += min(step, end) {
		from := max(end-step, known)
		below, err := s.sample(from)
		if err != nil {
			return known, err
		}
		if below > known {
			return s.bisect(below, end)
		}
		end = from
	}
	return known, nil
}

func (s search) bisect(known, end protocol.Offset) (protocol.Offset, error) {
	for i := 0; i < bisections && known < end; i++ {
		from := known + (end-known)/2
		switch below, err := s.sample(from); {
		case err != nil:
			return known, err
		case below > known:
			known = below
		default:
			end = from
		}
	}
	return known, nil
}

func (s search) sample(from protocol.Offset) (protocol.Offset, error) {
	local, err := headers(s.local(from))
	if err != nil {
		return 0, err
	}
	theirs, err := s.source(from)
	if err == nil {
		theirs, err = source.Convert(theirs)
	}
	remote, err := headers(theirs, err)
	if err != nil {
		return 0, err
	}
	return compactedBelow(local, remote), nil
}

// headers parses the result of a read, whose last batch may be incomplete.
func headers(batches []byte, err error) (all []batch.Header, _ error) {
	for err == nil && len(batches) >= batch.HeaderSize {
		var h batch.Header
		if err = batch.ParseHeader(batches, &h); err != nil || h.Size() > len(batches) {
			break
		}
		if !batch.CheckCRC(batches) {
			return nil, fmt.Errorf("the batch at offset %d has a wrong CRC", h.BaseOffset)
		}
		all, batches = append(all, h), batches[h.Size():]
	}
	return all, err
}

// compactedBelow compares two reads from the same offset. It returns 0 unless the source has removed a record.
func compactedBelow(local, source []batch.Header) (below protocol.Offset) {
	for _, ours := range local {
		for len(source) > 0 && source[0].LastOffset() < ours.BaseOffset {
			source = source[1:]
		}
		if len(source) == 0 {
			break // the response may just have been full
		}
		switch theirs := source[0]; {
		case ours.IsOmitted():
		case theirs.BaseOffset > ours.LastOffset() || theirs.Count == 0:
			below = ours.NextOffset()
		case sameBatch(&ours, &theirs) && theirs.Count < ours.Count:
			below = ours.BaseOffset + protocol.Offset(ours.Count-theirs.Count)
		}
	}
	return below
}

// sameBatch compares offset ranges. Compaction keeps that of a batch, but narrows that of a converted message.
func sameBatch(ours, theirs *batch.Header) bool {
	if source.Converted(theirs) {
		return theirs.BaseOffset >= ours.BaseOffset && theirs.LastOffset() <= ours.LastOffset()
	}
	return theirs.BaseOffset == ours.BaseOffset && theirs.LastOffset() == ours.LastOffset()
}
