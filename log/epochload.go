package log

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// loadEpochs reads the history of leader epochs. Recovery repairs what it lacks, as far as it reads.
func (ld loader) loadEpochs() {
	l := ld.log
	entries, err := checkpoint.ReadEpochs(l.dir().fs, l.path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir().logger().Warn("cannot read the leader epoch checkpoint; rebuilding it from the log",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
	l.epochs.entries = entries
}

// saveEpochs writes the leader epoch checkpoint and syncs the partition's directory. The caller holds Log.ioLock.
func (l *Log) saveEpochs() error {
	entries := l.epochsToSave()
	if err := checkpoint.WriteEpochs(l.dir().fs, l.path(), entries); err != nil {
		return err
	}
	l.savedEpochs(entries)
	return nil
}

// epochsToSave returns the contents of the next checkpoint. The file counts as outdated until savedEpochs.
func (l *Log) epochsToSave() []checkpoint.Epoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.changed = true
	return slices.Clone(l.epochs.entries)
}

// savedEpochs notes that a checkpoint is durable. The caller has held Log.ioLock since epochsToSave.
func (l *Log) savedEpochs(entries []checkpoint.Epoch) {
	l.mu.Lock()
	l.epochs.changed = !slices.Equal(entries, l.epochs.entries)
	deferred := l.pending.deferredEpochs
	l.pending.deferredEpochs = false
	l.mu.Unlock()
	if deferred {
		l.dir().checkpoints.markDirty() // the recovery point moves on
	}
}

// epochsToCheck is how many of the newest epochs are compared with the batches when a log is loaded: nobody asks for old ones.
const epochsToCheck = 8

// checkEpochs compares the leader epoch checkpoint, which has no checksum and may be outdated, with the batches at
// which epochs begin. If they disagree it drops the checkpoint, and completeEpochs rebuilds it.
func (ld loader) checkEpochs() error {
	l := ld.log
	agree, err := ld.epochsAgree(l.contiguous(ld.config))
	var corrupt *segment.CorruptionError
	if errors.As(err, &corrupt) {
		return nil // there is nothing to compare with
	}
	if err != nil || agree {
		return err
	}
	// If the batches contradict each other, one of them is corrupt and the checkpoint is right.
	if err := ld.corruptEpoch(); errors.As(err, &corrupt) {
		_ = l.corruption.corruptIn(l.corruption.segmentOf(err), err) // the report is what counts: the load goes on
		return nil
	} else if err != nil {
		return err
	}
	l.dir().logger().Warn("leader epoch checkpoint does not match the log; rebuilding it",
		slog.String("partition", l.tp.String()))
	l.epochs = epochs{changed: true}
	return nil
}

// corruptEpoch returns a *segment.CorruptionError if leader epochs decrease from one batch to a later one.
func (ld loader) corruptEpoch() error {
	l := ld.log
	newest := protocol.NoLeaderEpoch
	return l.headers(*l.segments.Load(), l.start.local(), func(c *segment.Cursor) (bool, error) {
		if epoch := c.Header.LeaderEpoch; epoch >= 0 && epoch < newest {
			return false, c.Corrupt(fmt.Errorf("leader epoch %d follows %d", epoch, newest))
		}
		newest = max(newest, c.Header.LeaderEpoch)
		return true, nil
	})
}

// epochsAgree reports whether the newest epochs begin where the checkpoint says, and whether the last one is that of
// the last batch. exact is for a log that was never compacted.
func (ld loader) epochsAgree(exact bool) (bool, error) {
	l := ld.log
	start, end := l.start.local(), protocol.Offset(l.end.Load())
	entries := l.epochs.entries
	if len(entries) == 0 || start >= end {
		return true, nil
	}
	if last, ok, err := ld.batchAt(end - 1); err != nil || ok && last.LeaderEpoch != l.epochs.latest() {
		return false, err
	}
	if e := covering(entries, start); e >= 0 {
		first, ok, err := ld.batchAt(start)
		if err != nil || ok && (first.LeaderEpoch < e || exact && first.LeaderEpoch > e) {
			return false, err
		}
	}
	for _, e := range entries[max(0, len(entries)-epochsToCheck):] {
		if e.Start <= start {
			continue
		}
		first, ok, err := ld.batchAt(e.Start)
		if err != nil || !ok || first.BaseOffset < e.Start || first.LeaderEpoch < e.Epoch || exact && first.LeaderEpoch > e.Epoch {
			return false, err
		}
		before, ok, err := ld.batchAt(e.Start - 1)
		if err != nil || ok && before.BaseOffset < e.Start && before.LeaderEpoch >= e.Epoch {
			return false, err
		}
	}
	return true, nil
}

// covering is the epoch that the entries give to offset, NoLeaderEpoch if they begin later.
func covering(entries []checkpoint.Epoch, offset protocol.Offset) protocol.LeaderEpoch {
	found := protocol.NoLeaderEpoch
	for _, e := range entries {
		if e.Start <= offset {
			found = e.Epoch
		}
	}
	return found
}

// batchAt is the header of the first batch that ends at offset or later.
func (ld loader) batchAt(offset protocol.Offset) (h batch.Header, ok bool, err error) {
	err = ld.log.headers(*ld.log.segments.Load(), offset, func(c *segment.Cursor) (bool, error) {
		h, ok = c.Header, true
		return false, nil
	})
	return h, ok, err
}

// completeEpochs reads from the batches the epochs that the checkpoint lacks. That is all of them if it was missing or
// corrupt, or the oldest if it was truncated to a log start offset that a crash has undone.
func (ld loader) completeEpochs() error {
	l := ld.log
	start, known := l.start.local(), protocol.Offset(l.end.Load())
	if len(l.epochs.entries) > 0 {
		known = l.epochs.entries[0].Start
	}
	if start >= known {
		return nil
	}
	var older epochs
	err := l.headers(*l.segments.Load(), start, func(c *segment.Cursor) (bool, error) {
		if c.Header.BaseOffset >= known {
			return false, nil
		}
		older.assign(c.Header.LeaderEpoch, max(start, c.Header.BaseOffset))
		return true, nil
	})
	for _, e := range l.epochs.entries {
		older.assign(e.Epoch, e.Start)
	}
	l.epochs = older
	return err
}
