package log

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// The high watermarks are the replicas' to know. Their file, replication-offset-checkpoint, is the directory's to write: it knows partitions by name, and what it says of a deleted topic
// may not be believed of the next one of the name. A bound that is too high would make damage of an ordinary torn tail.

// HighWatermark is what of a log was committed, at least.
type HighWatermark struct {
	Log    *Log
	Offset protocol.Offset
}

// CheckpointHighWatermarks writes down what is given, durably, and nothing else: a file for each log directory that is online. Logs that were deleted meanwhile are left out.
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

// Committed is a lower bound of the log's high watermark: the one that was written down last, 0 if there is none.
func (l *Log) Committed() protocol.Offset { return l.dir().checkpoints.highWatermark(l) }

func (c *checkpoints) highWatermark(l *Log) protocol.Offset {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	if id, vouched := c.dir.manifest.listed[l.tp]; !vouched || id != l.id {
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

// writeLowered writes down what lowerHighWatermark has found. The caller holds checkpoints.lock.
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

// readHighWatermarks reads the file. Without it only the recovery points tell damage from a torn end.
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

// bound is the offset, unless a truncation has overtaken it.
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

// dropHighWatermarks has the file know nothing of partitions that begin.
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

// replaceHighWatermarks writes the file, with table, which it takes over, no higher than the logs allow. The caller holds checkpoints.lock.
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
