package log

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// copied is the copy of one segment's records, as far as it goes.
type copied struct {
	source *segment.Segment
	name   string
	file   vfs.File
	size   int64
}

// read fills b with what comes after the copy.
func (c *copied) read(b []byte) error {
	h, err := c.source.Acquire()
	if err != nil {
		return err
	}
	defer h.Release()
	_, err = h.ReadAside(b, c.size)
	return err
}

// sync makes the copy durable. One that is closed was synced before.
func (c *copied) sync() error {
	if c.file == nil {
		return nil
	}
	return c.file.SyncData()
}

func (c *copied) close() {
	if c.file != nil {
		_ = c.file.Close() // it was synced, or goes
		c.file = nil
	}
}

// copyChunk is how much is read at a time.
const copyChunk = 1 << 20

// follow copies what the log has more than the copy, and tells how much that was. A segment that has left the log leaves the copy.
func (m *move) follow(ctx context.Context, paced bool) (total int64, err error) {
	segs := *m.l.segments.Load()
	if err := m.drop(segs); err != nil {
		return 0, m.toFailed(err)
	}
	buf := make([]byte, copyChunk)
	for i, s := range segs {
		c, err := m.copyOf(s)
		if err != nil {
			return total, m.toFailed(err)
		}
		for c.size < s.Size() {
			b := buf[:min(copyChunk, s.Size()-c.size)]
			if err := m.read(c, b, paced); err != nil {
				if gone(err) && !m.l.has(s) {
					return maxTail, nil // look again
				}
				return total, storageError(err)
			}
			if err := m.write(c, b, paced); err != nil {
				return total, m.toFailed(err)
			}
			c.size += int64(len(b))
			total += int64(len(b))
			m.copied.Add(int64(len(b)))
			if err := m.pace(ctx, len(b), paced); err != nil {
				return total, err
			}
		}
		if i < len(segs)-1 { // sealed: a log may have more segments than the node has descriptors
			if err := c.sync(); err != nil {
				return total, m.toFailed(err)
			}
			c.close()
		}
		m.reached.Store(int64(s.Base()))
	}
	if m.upToDate() {
		m.reached.Store(m.l.end.Load())
	}
	return total, nil
}

// read fills b with what comes after the copy. Only a paced move, which holds no lock, waits for turns.
func (m *move) read(c *copied, b []byte, paced bool) error {
	if !paced || m.hurried {
		return c.read(b)
	}
	_, err := m.from.disk.readOnce(c.source, b, c.size)
	return err
}

// write puts b at the end of the copy.
func (m *move) write(c *copied, b []byte, paced bool) error {
	if _, err := c.file.WriteAt(b, c.size); err != nil || !paced {
		return err
	}
	span := segment.Span{From: c.size, To: c.size + int64(len(b))}
	if m.hurried {
		c.file.StartSync() // the last sync holds the log's flushes up, and is to find little
		return nil
	}
	return m.to.disk.writeInTurns(span, func(s segment.Span) error { return vfs.WriteBack(c.file, s.From, s.To) })
}

// pace waits for as long as n bytes take at the rate, which may change meanwhile.
func (m *move) pace(ctx context.Context, n int, paced bool) error {
	for left := float64(n); paced && m.Rate != nil && left > 0; {
		rate := float64(m.Rate())
		if rate <= 0 {
			break
		}
		seconds := min(left/rate, 1)
		if !retry.Sleep(ctx, time.Duration(seconds*float64(time.Second))) {
			return ctx.Err()
		}
		left -= rate * seconds
	}
	return ctx.Err()
}

// drop forgets the copies of segments that are not the log's any more.
func (m *move) drop(segs []*segment.Segment) (err error) {
	m.copies = slices.DeleteFunc(m.copies, func(c *copied) bool {
		if i := segmentAt(segs, c.source.Base()); i >= 0 && segs[i] == c.source {
			return false
		}
		c.close()
		m.copied.Add(-c.size)
		err = errors.Join(err, m.to.fs.Remove(c.name))
		return true
	})
	return err
}

// copyOf is the copy of a segment, which begins with its first call.
func (m *move) copyOf(s *segment.Segment) (*copied, error) {
	at, found := slices.BinarySearchFunc(m.copies, s.Base(), func(c *copied, base protocol.Offset) int { return int(max(-1, min(1, c.source.Base()-base))) })
	if found {
		return m.copies[at], nil
	}
	name := path.Join(m.path, segment.Name(s.Base(), segment.LogSuffix))
	file, err := m.to.fs.Create(name)
	if err != nil {
		return nil, err
	}
	c := &copied{source: s, name: name, file: file}
	m.copies = slices.Insert(m.copies, at, c)
	return c, nil
}

// upToDate tells whether there is a copy of each of the log's segments, and of no other; of the active one something may be missing.
func (m *move) upToDate() bool {
	segs := *m.l.segments.Load()
	return slices.EqualFunc(segs, m.copies, func(s *segment.Segment, c *copied) bool {
		return c.source == s && (s == segs[len(segs)-1] || c.size == s.Size())
	})
}

// complete copies what is beside the records, makes all of it durable, and opens it as a clean start would. The caller holds Log.ioLock.
func (m *move) complete() ([]*segment.Segment, error) {
	fsys, l := m.to.fs, m.l
	aborted, err := m.beside()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	epochs := slices.Clone(l.epochs.entries)
	l.mu.Unlock()
	arrivals, _ := arrivalFile{l}.draft(m.path)
	if err := arrivals.Install(fsys); err != nil {
		return nil, err
	}
	if err := errors.Join(checkpoint.WriteEpochs(fsys, m.path, epochs), checkpoint.WritePartition(fsys, m.path, l.id)); err != nil {
		return nil, err
	}
	next := make([]*segment.Segment, 0, len(m.copies))
	for _, c := range m.copies {
		if err := c.sync(); err != nil {
			return nil, err
		}
		s := segment.Found(m.to.files, m.path, c.source.Base(), c.size, nowMs())
		if !aborted[c.source.Base()] {
			s.NoAborted()
		}
		next = append(next, s)
	}
	if len(next) > 0 {
		if err := next[len(next)-1].Activate(); err != nil {
			return nil, err
		}
	}
	return next, fsys.SyncDir(m.path)
}

// beside copies the small files: indexes that are complete, producer snapshots, known corruption. It tells which
// segments have aborted transactions. Indexes that are missing are made anew when they are needed.
func (m *move) beside() (aborted map[protocol.Offset]bool, err error) {
	aborted = map[protocol.Offset]bool{}
	names, err := m.from.fs.ReadDir(m.l.path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a log that was never written to has none
		return nil, err
	}
	for _, e := range names {
		base, suffix, ok := segment.ParseName(e.Name())
		at := slices.IndexFunc(m.copies, func(c *copied) bool { return c.source.Base() == base })
		switch {
		case e.Name() == checkpoint.CorruptRangesName, ok && suffix == segment.SnapshotSuffix:
		case e.Name() == lostProducersName && m.l.corruption.producerStateError() != nil:
		case !ok || at < 0:
			continue
		case suffix == segment.TxnIndexSuffix:
			aborted[base] = true
		case suffix == segment.IndexSuffix || suffix == segment.TimeIndexSuffix:
			if at == len(m.copies)-1 || m.copies[at].source.Unsaved() {
				continue
			}
		default:
			continue
		}
		if err := copySmall(m.from.fs, path.Join(m.l.path(), e.Name()), m.to.fs, path.Join(m.path, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return aborted, nil
}

// copySmall copies a file, durably but for its name, in the place of one that an earlier try has left.
func copySmall(from vfs.FS, name string, to vfs.FS, target string) error {
	b, err := vfs.ReadFile(from, name, math.MaxInt64)
	if err != nil {
		return err
	}
	return vfs.WriteFile(to, target, b)
}

// adopt lists a log that is about to come: a crash from now on may find it here, and what is known of it has to
// be as well. While its directory is missing here and there is one elsewhere, that one counts (placement.go). The
// caller holds Log.ioLock.
func (d *directory) adopt(l *Log) error {
	d.manifest.lock.acquire()
	err := d.manifest.file.Add(checkpoint.PartitionDir{Partition: l.tp, ID: l.id})
	d.manifest.lock.release()
	if err != nil {
		return err
	}
	committed, cleaned := l.CheckpointedHighWatermark(), protocol.Offset(l.cleaning.offset.Load())
	_, previous, _ := l.dir().checkpoints.startOffsetsOf(l.tp, l.config.Load())
	point, start, local := l.checkpointOffsets(previous)
	d.checkpoints.lock.acquire()
	defer d.checkpoints.lock.release()
	d.mu.Lock()
	d.manifest.listed[l.tp], d.contents.partitions[l.tp] = l.id, l.id
	d.checkpoints.recoveryPoints[l.tp] = point
	delete(d.checkpoints.lowered, l.tp)
	d.mu.Unlock()
	points, starts, _ := d.checkpoints.collect()
	if err := d.checkpoints.writeLowered(); err != nil { // before the recovery points, as in checkpoint
		return err
	}
	starts.put(l.tp, start, local)
	d.mu.Lock()
	highWatermarks := with(maps.Clone(d.checkpoints.highWatermarks), l.tp, committed)
	cleans := with(maps.Clone(d.checkpoints.cleanerOffsets), l.tp, cleaned)
	d.mu.Unlock()
	err = errors.Join(checkpoint.WriteOffsets(d.fs, d.path, checkpoint.RecoveryPoints, points), d.checkpoints.writeStarts(starts),
		checkpoint.WriteOffsets(d.fs, d.path, checkpoint.Cleaned, cleans))
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.checkpoints.recoveryPoints, d.checkpoints.cleanerOffsets = points, cleans
	d.mu.Unlock()
	return d.checkpoints.replaceHighWatermarks(highWatermarks)
}

// with is a table in which tp has an offset; neverCleaned is none.
func with(table offsetTable, tp protocol.TopicPartition, o protocol.Offset) offsetTable {
	if table == nil {
		table = offsetTable{}
	}
	if table[tp] = o; o < 0 {
		delete(table, tp)
	}
	return table
}

// release lets go of a log that has moved away, and removes its directory, unless there may be no other one: then the
// next start finds it.
func (d *directory) release(l *Log, moved bool) {
	d.mu.Lock()
	delete(d.logs, l.tp)
	d.mu.Unlock()
	if !moved {
		return
	}
	if err := d.redo.invalidate(l); err != nil || d.err() != nil {
		return
	}
	_ = d.deletePartitionDirs(l.tp) // a directory that fails is reported; the directory is stale at the next start
	d.reportFailure()
}
