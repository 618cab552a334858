package log

import (
	"errors"
	"io/fs"
	"log/slog"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// cleanerState.offset is the offset below which cleanings have seen every record. It may be lower than that, which only costs work; if it were higher, a tombstone could go whose value stays.
// So it falls with the log's end, and the table on disk falls before the files do. neverCleaned is a log without gaps in its offsets; the table has no line for it.
const neverCleaned = -1

// readCleaned reads the table of the last run. Without it everything counts as new.
func (c *checkpoints) readCleaned() (err error) {
	c.cleanerOffsets, err = checkpoint.ReadOffsets(c.dir.fs, c.dir.path, checkpoint.Cleaned)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, checkpoint.ErrMalformed):
		c.dir.logger().Warn("ignoring malformed checkpoint file", slog.String("directory", c.dir.path), slog.Any("error", err))
		return nil
	}
	return err
}

// writeCleaned writes the table, if it says something new.
func (c *checkpoints) writeCleaned() error {
	c.dir.mu.Lock()
	table := offsetTable{}
	for tp := range c.dir.contents.partitions {
		if o, ok := c.cleanerOffsets[tp]; ok {
			table[tp] = o
		}
	}
	for tp, l := range c.dir.logs {
		if !l.status.isOnline() {
			continue // of one that is offline the last word holds
		}
		delete(table, tp)
		if o := protocol.Offset(l.cleaning.offset.Load()); o >= 0 {
			table[tp] = o
		}
	}
	same := len(table) == len(c.cleanerOffsets)
	for tp, o := range table {
		same = same && c.cleanerOffsets[tp] == o
	}
	c.dir.mu.Unlock()
	if same {
		return nil
	}
	if err := checkpoint.WriteOffsets(c.dir.fs, c.dir.path, checkpoint.Cleaned, table); err != nil {
		return err
	}
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	c.cleanerOffsets = table
	return nil
}

// loadCleaned takes the log's cleaned offset from the checkpoint. The entry of a partition that is not in the manifest
// belongs to a deleted topic of the same name. One beyond the log end is about lost records.
func (ld loader) loadCleaned() {
	l := ld.log
	d := l.dir()
	d.mu.Lock()
	o, ok := d.checkpoints.cleanerOffsets[l.tp]
	_, listed := d.manifest.listed[l.tp]
	d.mu.Unlock()
	switch {
	case !ok || !listed && l.active() == nil:
		o = neverCleaned
	case !listed:
		o = 0 // there may be gaps: recovery has gone by that
	case int64(o) > l.end.Load():
		o = 0
	}
	l.cleaning.offset.Store(int64(o))
}

// noteCleaning has a line in the table before the first gap can be made.
func (l *Log) noteCleaning() error {
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil {
		return errCleaningOvertaken
	}
	if !l.cleaning.offset.CompareAndSwap(neverCleaned, 0) {
		return nil
	}
	err := l.dir().checkpointNow()
	if err != nil {
		l.cleaning.offset.Store(neverCleaned) // to be tried again
	}
	return err
}

// allowGaps makes sure that the checkpoints on disk permit gaps between the segments below end, which
// is not above the recovery point. Recovery would otherwise take such a gap for a lost write, and
// truncate the log there.
func (l *Log) allowGaps(end protocol.Offset) error {
	l.lockIO()
	defer l.unlockIO()
	checkpointed := func() bool {
		point, known := l.dir().checkpoints.recoveryPoint(l.tp)
		return known && point >= end
	}
	if l.Err() == nil && !checkpointed() {
		if err := l.dir().checkpointNow(); err != nil {
			return err
		}
	}
	if l.Err() != nil || !checkpointed() {
		return errCleaningOvertaken // truncated meanwhile
	}
	return nil
}

// keepGap makes a follower's new gap between two segments, which ends at base, survive a crash. It
// runs before the follower can report the records after the gap to its leader.
func (l *Log) keepGap(base protocol.Offset) error {
	if err := l.Flush(); err != nil {
		return err
	}
	if err := l.allowGaps(base); err != nil {
		return storageError(err)
	}
	return nil
}

// contiguous tells whether the log's offsets have no gaps.
func (l *Log) contiguous(c *Config) bool {
	l.dir().mu.Lock()
	defer l.dir().mu.Unlock()
	_, cleaned := l.dir().checkpoints.cleanerOffsets[l.tp]
	return !c.Compact && !cleaned
}
