package delivery

import (
	"bytes"
	"errors"
	"time"

	"ottla/log"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// reader walks the batches of one read of the log, which lie in one segment. The log checks each of
// them, so a reader stops at corruption, and the offsets that it passes over were compacted away.
type reader struct {
	log.Batches
	found log.ReadResult
	// aborted says that the current batch holds data of an aborted transaction.
	aborted bool
	aborts  log.AbortFilter
}

// open reads at most maxBytes from the batch that holds offset from. If it succeeds, the caller must
// close r.
func (r *reader) open(l Log, from protocol.Offset, maxBytes int, atLeastOne bool, isolation int8) error {
	*r = reader{}
	o := readOptions(from, maxBytes, atLeastOne, isolation)
	o.Checked = true
	if err := l.Read(o, &r.found); err != nil {
		return err
	}
	r.Start(&r.found)
	return nil
}

func readOptions(from protocol.Offset, maxBytes int, atLeastOne bool, isolation int8) log.ReadOptions {
	return log.ReadOptions{
		From: from, MaxBytes: maxBytes, AtLeastOne: atLeastOne, Isolation: isolation,
		CurrentEpoch: protocol.NoLeaderEpoch, LastFetchedEpoch: protocol.NoLeaderEpoch,
	}
}

func (r *reader) close() {
	r.Close()
	if source := r.found.Range.Source; source != nil {
		source.Release()
	}
}

// next moves to the next batch, and returns false after the last one.
func (r *reader) next() (bool, error) {
	if more, err := r.Next(); err != nil || !more {
		return false, err
	}
	r.aborted = r.aborts.Aborted(&r.found, &r.Header)
	return true, nil
}

// skippedBy reports whether a group passes over the current batch: it is aborted, or the redrive of another queue.
func (r *reader) skippedBy(g *groupConfig) bool {
	return r.aborted || r.Header.ProducerID.IsHiddenFrom(g.group)
}

// logError returns why some of the partition's records cannot be read, or "" if none is known to be
// corrupt or unavailable in tiered storage, or to wait for memory.
func (p *partition) logError() string {
	if err := p.log.Corruption(); err != nil && !errors.Is(err, log.ErrProducerStateLost) {
		return err.Error()
	}
	if f := p.tiered.failure.Load(); f != nil && f.offset >= p.log.Offsets().LogStart &&
		time.Since(f.at) < failureShown {
		return f.err.Error()
	}
	return ""
}

// appendFile adds size bytes of the reader's file to chunks. Adjacent batches share one chunk, and so
// one sendfile.
func (r *reader) appendFile(chunks []sharefetch.Chunk, position int64, size int) []sharefetch.Chunk {
	source := r.found.Range.Source
	if n := len(chunks); n > 0 {
		last := &chunks[n-1]
		if last.Source == sharefetch.Source(source) && last.Position+int64(last.Size) == position {
			last.Size += size
			return chunks
		}
	}
	return append(chunks, sharefetch.Chunk{Source: source.Share(), Position: position, Size: size})
}

// copiesExhausted reports whether records at the offset would have to be copied from tiered storage while
// responses hold too many copies already. A response then takes them only as its first batch.
func (p *partition) copiesExhausted(offset protocol.Offset) bool {
	return p.m.copiedBytes.Load() > maxCopiedBytes && p.inStore(offset)
}

// forReply lets go of the chunks' descriptors if the broker is short of them. It copies what comes from
// tiered storage, so that a slow client does not pin blocks of the cache.
func (p *partition) forReply(chunks []sharefetch.Chunk) []sharefetch.Chunk {
	for i, c := range chunks {
		h, ok := c.Source.(*segment.Handle)
		if !ok {
			continue
		}
		if block, ok := h.Memory(); ok {
			chunks[i] = sharefetch.Chunk{Bytes: bytes.Clone(block[c.Position:][:c.Size]), Size: c.Size}
			p.m.copiedBytes.Add(int64(c.Size))
			h.Release()
		} else {
			chunks[i].Source = h.ForReply()
		}
	}
	return chunks
}

func releaseChunks(chunks []sharefetch.Chunk) {
	for _, c := range chunks {
		if c.Source != nil {
			c.Source.Release()
		}
	}
}
