package log

import (
	"ottla/log/segment"
	"ottla/log/vfs"
)

// Of three replicas, two are normally not read. They would take two thirds of the page cache, and
// filling it is half of the CPU time of a large append. So a follower without consumers writes large
// appends past the page cache, and evicts the others once they are synced.

const (
	// cachedTail is how many of its newest bytes such a follower does not evict, because
	// consumers continue there if it becomes the leader.
	cachedTail = 2 << 20
	// leastDirectBytes is the smallest append that costs less with direct I/O, which adds a wait for the
	// disk and a descriptor to each flush.
	leastDirectBytes = 384 << 10
)

// directWrites divides a budget, in bytes, into buffers for appends that wait for a direct write.
func directWrites(memory int) vfs.DirectWrites {
	return vfs.DirectWrites{
		Buffers: memory / vfs.HugePage, BufferBytes: vfs.HugePage, LeastBytes: leastDirectBytes, Block: vfs.DirectBlock,
	}
}

// writeDirect does the direct writes of a pass, side by side. Log.turn keeps the files' names
// stable. No append waits for these writes: a follower fetches a partition again only after its flush.
func (d *directory) writeDirect(work []flush) {
	var direct []*flush
	for i := range work {
		if w := &work[i]; w.active != nil && !w.recorded && w.l.flushing.standby.Load() && w.active.WaitsForDirect() {
			direct = append(direct, w)
		}
	}
	if len(direct) == 0 {
		return
	}
	d.flusher.inParallel(len(direct), func(i int) {
		written, err := direct[i].active.WriteOutDirect()
		direct[i].unwritten = err
		d.metrics().wroteDirect(written)
	})
}

// uncache is called when the first size bytes of a segment are durable in its own file.
func (l *Log) uncache(s *segment.Segment, size int64) {
	switch {
	case Lag(l.flushing.lag.Load()) != Current:
		s.Uncache(size)
	case l.flushing.standby.Load():
		s.Uncache(size - cachedTail)
	}
}
