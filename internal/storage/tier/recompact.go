package tier

// This file compacts a log's records on their way into the replacement of a compacted object. No later compaction
// would remove the values that are superseded below the cleaned offset, and they would outlive their tombstones.

import (
	"cmp"
	"errors"

	"ottla/log/batch"
	"ottla/log/compact"
	"ottla/log/segment"
	"ottla/protocol"
)

// recompaction knows which of a log's records the bucket's compactions have removed.
type recompaction struct {
	aborted map[protocol.ProducerID][]segment.Aborted
	keys    *compact.OffsetMap // the last offset of each key below the cleaned offset
	buffer  []byte
}

// newRecompaction reads the log from r.From up to r.Cleaned. The local cleaner is off, so it has every tombstone.
func (s *logSource) newRecompaction(r Rebuild, mapBytes int64) (*recompaction, error) {
	const defaultMapBytes = 128 << 20
	aborted, err := s.log.AbortedBetween(r.From, r.Cleaned)
	if err != nil {
		return nil, err
	}
	c := &recompaction{
		aborted: map[protocol.ProducerID][]segment.Aborted{}, keys: compact.NewOffsetMap(cmp.Or(mapBytes, defaultMapBytes)),
	}
	for _, a := range aborted {
		c.aborted[a.ProducerID] = append(c.aborted[a.ProducerID], a)
	}
	return c, s.each(r.From, r.Cleaned, c.mapKeys)
}

func (c *recompaction) isAborted(h *batch.Header) bool {
	for _, a := range c.aborted[h.ProducerID] {
		if h.Attributes.Transactional() && a.First <= h.LastOffset() && h.BaseOffset < a.Last {
			return true
		}
	}
	return false
}

func (c *recompaction) mapKeys(h *batch.Header, b []byte) error {
	if h.Attributes.Control() || c.isAborted(h) || h.ProducerID.IsForOneQueue() {
		return nil
	}
	fits := true
	err := batch.Visit(b, batch.MaxDecompressed, func(r *batch.Record) bool {
		fits = r.Key == nil || c.keys.Put(r.Key, r.Offset)
		return fits
	})
	if err == nil && !fits {
		return errors.New("its keys do not fit log.cleaner.dedupe.buffer.size")
	}
	return err
}

// filter returns what stays of a batch, which is valid until the next call. An empty batch stays for its producer's
// sequence, and the next compaction removes it.
func (c *recompaction) filter(h *batch.Header, b []byte) (_ []byte, err error) {
	if h.Attributes.Control() {
		return b, nil
	}
	aborted := c.isAborted(h)
	options := batch.FilterOptions{KeepEmpty: true, MaxDecompressed: batch.MaxDecompressed}
	c.buffer, _, err = batch.Filter(c.buffer[:0], b, options, func(r *batch.Record) batch.Verdict {
		if aborted || r.Key != nil && c.keys.IsSuperseded(r.Key, r.Offset) {
			return batch.Drop
		}
		return batch.Keep
	})
	return c.buffer, err
}
