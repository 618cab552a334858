package log

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// Package replica knows the high watermarks, and each log directory writes them to replication-offset-checkpoint. That
// file knows a partition by name, so a deleted topic's entry must not count for the next topic of the name. A high
// watermark that is too high would make an ordinary torn tail look like corruption.

// HighWatermark is a lower bound of a log's high watermark.
type HighWatermark struct {
	Log    *Log
	Offset protocol.Offset
}

// CheckpointHighWatermarks durably replaces the file in each online log directory. It leaves out deleted logs.
func (s *Store) CheckpointHighWatermarks(all []HighWatermark) error {
	var errs []error
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		if err := d.checkpoints.writeHighWatermarks(all); err != nil {
			errs = append(errs, fmt.Errorf("checkpoint high watermarks in %s: %w", d.path, err))
		}
	}
	return errors.Join(errs...)
}

// CheckpointedHighWatermark returns the log's entry in the last checkpoint, or 0. It is a lower bound.
func (l *Log) CheckpointedHighWatermark() protocol.Offset {
	return l.dir().checkpoints.highWatermark(l)
}

func (c *checkpoints) highWatermark(l *Log) protocol.Offset {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	if id, listed := c.dir.manifest.listed[l.tp]; !listed || id != l.id {
		return 0
	}
	o := c.highWatermarks[l.tp]
	if low, ok := c.lowered[l.tp]; ok {
		o = min(o, low)
	}
	return o
}

// lowerHighWatermark keeps the checkpointed high watermark of l at or below its log end offset, because other records
// will take the offsets above. It reports whether that leaves something for writeLowered.
func (c *checkpoints) lowerHighWatermark(l *Log) bool {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	high, ok := c.lowered[l.tp]
	if !ok {
		high = c.highWatermarks[l.tp]
	}
	end := protocol.Offset(l.end.Load())
	if high > end {
		c.lowered[l.tp] = end
	}
	return high > end
}

// writeLowered checkpoints what lowerHighWatermark has found. The caller holds checkpoints.lock.
func (c *checkpoints) writeLowered() error {
	c.dir.mu.Lock()
	if len(c.lowered) == 0 {
		c.dir.mu.Unlock()
		return nil
	}
	table := maps.Clone(c.highWatermarks)
	c.dir.mu.Unlock()
	return c.replaceHighWatermarks(table)
}

// readHighWatermarks reads the file. Without it, only the recovery points tell corruption from a torn tail.
func (c *checkpoints) readHighWatermarks() (err error) {
	c.highWatermarks, err = checkpoint.ReadOffsets(c.dir.fs, c.dir.path, checkpoint.HighWatermarks)
	switch {
	case errors.Is(err, checkpoint.ErrMalformed):
		c.dir.logger().Warn("ignoring malformed high watermark checkpoint", "directory", c.dir.path, "error", err)
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// bound returns the offset, or a lower one if the log has been truncated since.
func (h HighWatermark) bound() protocol.Offset {
	switch l := h.Log; {
	case !l.status.loaded.Load():
		return h.Offset
	case l.config.Load().Durable:
		return min(h.Offset, protocol.Offset(l.durable.Load()))
	default:
		return min(h.Offset, protocol.Offset(l.end.Load()))
	}
}

func (c *checkpoints) writeHighWatermarks(all []HighWatermark) error {
	c.lock.acquire()
	defer c.lock.release()
	c.dir.mu.Lock()
	table := make(offsetTable, len(c.highWatermarks))
	for _, h := range all {
		if h.Log.dir() == c.dir && c.dir.logs[h.Log.tp] == h.Log {
			if o := h.bound(); o > 0 {
				table[h.Log.tp] = o
			}
		}
	}
	c.dir.mu.Unlock()
	return c.replaceHighWatermarks(table)
}

// dropHighWatermarks removes the entries that deleted topics have left under the names of new partitions.
func (c *checkpoints) dropHighWatermarks(added []*flush) error {
	c.lock.acquire()
	defer c.lock.release()
	var table offsetTable // copied only if it changes, which is rare
	c.dir.mu.Lock()
	for _, w := range added {
		if _, known := c.highWatermarks[w.log.tp]; known && table == nil {
			table = maps.Clone(c.highWatermarks)
		}
		delete(table, w.log.tp)
	}
	c.dir.mu.Unlock()
	if table == nil {
		return nil
	}
	return c.replaceHighWatermarks(table)
}

// replaceHighWatermarks lowers the entries of truncated logs in table, writes it and keeps it. The caller holds
// checkpoints.lock.
func (c *checkpoints) replaceHighWatermarks(table offsetTable) error {
	c.dir.mu.Lock()
	lowered := maps.Clone(c.lowered)
	c.dir.mu.Unlock()
	for tp, o := range lowered {
		if table[tp] > o {
			table[tp] = o
		}
	}
	if err := checkpoint.WriteOffsets(c.dir.fs, c.dir.path, checkpoint.HighWatermarks, table); err != nil {
		return err
	}
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	c.highWatermarks = table
	maps.DeleteFunc(c.lowered, func(tp protocol.TopicPartition, o protocol.Offset) bool {
		written, ok := lowered[tp]
		return ok && written == o
	})
	return nil
}
