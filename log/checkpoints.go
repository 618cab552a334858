package log

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// checkpoints is the offset checkpoint files of a log directory. Each file has one offset for each partition.
type checkpoints struct {
	dir       *directory
	malformed bool         // the start found a file that it could not parse
	dirty     atomic.Bool  // an offset has changed since the last write
	begun     atomic.Int64 // how many writes have begun

	lock           semaphore // held while a file is written; guards the next three fields
	lastWritten    int64     // the number of the last write that succeeded
	startsWritten  bool      // this run has written the log start offsets
	lacksSnapshots bool      // see completeSnapshots; constant once a log is loaded

	// What the files say. Guarded by directory.mu.
	recoveryPoints offsetTable
	startOffsets   startTables
	highWatermarks offsetTable
	cleanerOffsets offsetTable
	lowered        offsetTable   // high watermarks that have fallen below those in the file
	unlisted       map[*Log]bool // logs that the last write included before they were in the manifest
}

type offsetTable = map[protocol.TopicPartition]protocol.Offset

// readOffsets reads one file. A malformed file counts as empty, and the last shutdown then counts as unclean.
func (c *checkpoints) readOffsets(name string) (offsetTable, error) {
	table, err := checkpoint.ReadOffsets(c.dir.fs, c.dir.path, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return offsetTable{}, nil
	case errors.Is(err, checkpoint.ErrMalformed):
		c.dir.logger().Warn("ignoring malformed checkpoint file", slog.String("directory", c.dir.path),
			slog.Any("error", err))
		c.dir.clean = false
		c.malformed = true
		return offsetTable{}, nil
	}
	return table, err
}

// recoveryPoint returns a partition's recovery point as the checkpoint has it, or 0. An entry for a
// directory that is not in the manifest belongs to a deleted topic of the same name, and does not count.
func (c *checkpoints) recoveryPoint(tp protocol.TopicPartition) (point protocol.Offset, known bool) {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	if _, listed := c.dir.manifest.listed[tp]; !listed {
		return 0, false
	}
	point, known = c.recoveryPoints[tp]
	return point, known
}

// startOffsetsOf returns the start offsets with which a log is loaded. If it is not tiered any more,
// its log start offset is its local one.
func (c *checkpoints) startOffsetsOf(tp protocol.TopicPartition, config *Config,
) (log, local protocol.Offset, known bool) {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	if _, listed := c.dir.manifest.listed[tp]; !listed {
		return 0, 0, false
	}
	log, local, known = c.startOffsets.of(tp)
	if log < local && !config.Tiering.Enabled {
		log = local
		c.markDirty()
	}
	return log, local, known
}

// hasOldEntry tells whether the checkpoints on disk hold offsets of an earlier partition of the name.
func (c *checkpoints) hasOldEntry(w *flush) bool {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	_, point := c.recoveryPoints[w.log.tp]
	_, _, start := c.startOffsets.of(w.log.tp)
	_, cleaned := c.cleanerOffsets[w.log.tp]
	return (point || start) && !c.unlisted[w.log] || cleaned
}

// markDirty has the housekeeper write the checkpoints soon.
func (c *checkpoints) markDirty() {
	if !c.dirty.Swap(true) {
		c.dir.store.wakeHousekeeper()
	}
}

// write writes the offset files, if something has changed. Callers that wait together share one write.
func (c *checkpoints) write() error {
	earlier := c.begun.Load()
	c.lock.acquire()
	defer c.lock.release()
	if c.lastWritten > earlier {
		// The caller may have set dirty after that write cleared it, and markDirty then wakes nothing.
		c.dir.store.wakeHousekeeper()
		return c.dir.err()
	}
	if !c.dirty.Swap(false) || c.dir.err() != nil {
		return c.dir.err()
	}
	number := c.begun.Add(1)
	points, starts, unlisted := c.collect()
	// A lowered high watermark goes first: above a lowered recovery point it would make a gap look like corruption.
	err := c.writeLowered()
	if err == nil {
		err = c.writeFirstStarts(starts.log)
	}
	if err == nil {
		err = checkpoint.WriteOffsets(c.dir.fs, c.dir.path, checkpoint.RecoveryPoints, points)
	}
	if err == nil {
		err = c.writeStarts(starts)
	}
	if err == nil {
		err = c.dir.writeBoot()
	}
	if err == nil {
		err = c.writeCleaned()
	}
	if err != nil && isTransient(err) {
		c.dirty.Store(true)
		return err
	}
	if err != nil {
		c.dir.fail(err)
		return err
	}
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	c.recoveryPoints, c.unlisted = points, unlisted
	c.lastWritten = number
	return nil
}

// collect returns what the next write should say: the offsets of the loaded logs, and the old entries of the others.
// The caller holds lock, so recoveryPoints and startOffsets do not change.
func (c *checkpoints) collect() (points offsetTable, starts startTables, unlisted map[*Log]bool) {
	unlisted = map[*Log]bool{}
	c.dir.mu.Lock()
	logs := slices.AppendSeq(make([]*Log, 0, len(c.dir.logs)), maps.Values(c.dir.logs))
	unchanged := maps.Clone(c.dir.contents.partitions) // in the end, the partitions that keep their entries
	c.dir.mu.Unlock()
	points = make(offsetTable, len(unchanged))
	starts = startTables{log: make(offsetTable, len(unchanged)), local: offsetTable{}}
	for _, l := range logs {
		if !l.status.isOnline() {
			continue
		}
		tp := l.tp
		previous := c.startOffsets.local[tp]
		if _, exists := unchanged[tp]; !exists || (previous > 0 && previous <= c.startOffsets.log[tp]) {
			previous = 0
		}
		delete(unchanged, tp)
		// An empty log that the manifest lists keeps its recovery point: see dropHeadless.
		if l.end.Load() == 0 && len(*l.segments.Load()) == 0 && !c.dir.manifest.has(tp) {
			continue
		}
		point, log, local := l.checkpointOffsets(previous)
		// Whichever checkpoint first sees a truncation lowers the high watermark with the recovery point. It holds
		// checkpoints.lock, so no higher one is being written meanwhile.
		c.lowerHighWatermark(l)
		points[tp] = point
		starts.put(tp, log, local)
		if point == 0 && !c.dir.manifest.has(tp) {
			unlisted[l] = true
		}
	}
	for tp := range unchanged {
		if o, ok := c.recoveryPoints[tp]; ok {
			points[tp] = o
		}
		if log, local, ok := c.startOffsets.of(tp); ok {
			starts.put(tp, log, local)
		}
	}
	return points, starts, unlisted
}
