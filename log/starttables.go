package log

import (
	"errors"
	"io/fs"
	"maps"

	"ottla/log/checkpoint"
	"ottla/log/sabotage"
	"ottla/protocol"
)

// localStartsName is the offset table of the logs whose local start offset is above their log start
// offset. The file does not exist while there is no such log.
const localStartsName = "ottla.local-start-offsets"

// startTables is the contents of a log directory's two checkpoints of start offsets.
type startTables struct {
	log, local offsetTable
}

// of returns a partition's start offsets, which are 0 unless it is known.
func (t startTables) of(tp protocol.TopicPartition) (log, local protocol.Offset, known bool) {
	log, hasLog := t.log[tp]
	local, hasLocal := t.local[tp]
	return log, max(log, local), hasLog || hasLocal
}

func (t startTables) put(tp protocol.TopicPartition, log, local protocol.Offset) {
	t.log[tp] = log
	if delete(t.local, tp); local > log {
		t.local[tp] = local
	}
}

// checkpointOffsets returns what the checkpoints are to say about a loaded log. previous is the local
// start offset that they have.
//
// The local start offset does not rise past the recovery point. A load deletes the segments below it, and
// until then they are the only source of their leader epochs and producer state.
func (l *Log) checkpointOffsets(previous protocol.Offset) (point, log, local protocol.Offset) {
	point = l.recoveryPoint()
	l.mu.Lock()
	defer l.mu.Unlock()
	safe := max(point, previous)
	if segs := *l.segments.Load(); len(segs) > 0 {
		safe = max(safe, segs[0].Base())
	}
	return point, l.start.log(), min(l.start.local(), safe)
}

// writeFirstStarts checkpoints the log start offsets of the logs that have no recovery point yet. With a
// recovery point alone they would pass for Apache Kafka's, whose first segments may be missing.
func (c *checkpoints) writeFirstStarts(starts offsetTable) error {
	first := offsetTable{}
	for tp, start := range starts {
		if _, known := c.recoveryPoints[tp]; !known {
			first[tp] = start
		}
	}
	if len(first) == 0 {
		return nil
	}
	maps.Copy(first, c.startOffsets.log)
	return c.writeLogStarts(first)
}

// writeStarts updates both files. The caller holds checkpoints.lock.
//
// The log start offsets go first: when tiering is switched off, they take over from the local ones.
func (c *checkpoints) writeStarts(starts startTables) error {
	replaceMalformed := c.malformed && !c.startsWritten
	if err := c.writeLogStarts(starts.log); err != nil {
		return err
	}
	if maps.Equal(starts.local, c.startOffsets.local) && !replaceMalformed || sabotage.On(sabotage.ForgetLocalStart) {
		return nil
	}
	if err := c.writeLocalStarts(starts.local); err != nil {
		return err
	}
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	c.startOffsets.local = starts.local
	return nil
}

func (c *checkpoints) writeLogStarts(starts offsetTable) error {
	if c.startsWritten && maps.Equal(starts, c.startOffsets.log) {
		return nil
	}
	err := checkpoint.WriteOffsets(c.dir.fs, c.dir.path, checkpoint.LogStarts, starts)
	if c.startsWritten = err == nil; err != nil {
		return err
	}
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	c.startOffsets.log = starts
	return nil
}

func (c *checkpoints) writeLocalStarts(table offsetTable) error {
	if len(table) > 0 {
		if !c.lacksSnapshots {
			table = maps.Clone(table)
			table[snapshotsComplete] = 0
		}
		return checkpoint.WriteOffsets(c.dir.fs, c.dir.path, localStartsName, table)
	}
	// The directory is synced in any case, because an earlier attempt may have failed at that.
	if err := c.dir.fs.Remove(c.dir.join(localStartsName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return c.dir.fs.SyncDir(c.dir.path)
}
