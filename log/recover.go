package log

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// demand is what LoadStrictly requires of recovery.
type demand struct {
	floor protocol.Offset // the records below it were durable
	whole bool            // after a process crash, truncate only an incomplete last batch
}

// LoadStrictly loads a log that has not been used yet. Records below floor count as durable, whatever the checkpoints
// say. After a process crash every written byte is still there, so only an incomplete last batch counts as a torn tail.
// Any other invalid batch takes the log offline, and its files stay as they are.
func (l *Log) LoadStrictly(floor protocol.Offset) error {
	l.lockIO()
	if !l.status.loaded.Load() {
		l.status.demand = demand{floor: floor, whole: true}
	}
	l.unlockIO()
	return l.ensureLoaded()
}

// renewed is how many bytes past its recovery point a log in memory has written once more at a start after a kill: a whole segment may lie there, of each partition, and nothing was promised.
const renewed = 8 << 20

// recovery is one log's way from what an unclean stop has left to a good log.
type recovery struct {
	l     *Log
	c     *Config
	point protocol.Offset      // everything below was durable, and the indexes of segments that lie below as a whole
	floor protocol.Offset      // a bad batch below is corruption
	whole bool                 // the files are as the process has left them
	epoch protocol.LeaderEpoch // the newest that the checkpoint knows, NoLeaderEpoch if there is none
	rules segment.Rules
	// gapless is where segments begin to meet, whatever compaction has done before: a gap between them is a lost end.
	gapless protocol.Offset
	past    int64 // bytes of the segment under way that lie past the point, and are good
	bytes   int64 // read
	cut     int64 // bytes of files that are no longer part of the log
}

// recover checks the batches past the recovery point, and earlier ones where the indexes must be rebuilt. If a batch
// below the recovery point or the high watermark is missing or invalid, the log is corrupt and stays as it is.
// Otherwise it is truncated at the first invalid batch, even if valid ones follow, because the kernel writes pages back
// in any order.
func (ld loader) recover(found []*segment.Segment, point protocol.Offset) ([]*segment.Segment, protocol.Offset, error) {
	l := ld.log
	began := time.Now()
	r := recovery{
		l: l, c: ld.config, point: point, whole: l.dir().wholeCache(l.tp), epoch: l.epochs.latest(),
		gapless: ld.gapless(),
	}
	r.setFloor()
	checkpointed := slices.Clone(l.epochs.entries)
	first := max(0, segmentAt(found, point-1))
	r.rules = segment.Rules{Next: found[first].Base(), Epoch: protocol.NoLeaderEpoch, Contiguous: l.contiguous(r.c)}
	for i := first; i < len(found); i++ {
		corrupt, err := r.segment(found[i])
		if err != nil {
			return nil, 0, err
		}
		if corrupt == nil {
			if err := r.keepPointAboveGap(found[i:]); err != nil {
				return nil, 0, err
			}
			continue
		}
		if err := r.judge(found[i], corrupt); err != nil {
			return nil, 0, err
		}
		if found, err = r.cutTail(found, i, corrupt); err != nil {
			return nil, 0, err
		}
		break
	}
	if bound := max(point, l.status.demand.floor); r.rules.Next < bound {
		return nil, 0, fmt.Errorf("%w: records were durable up to offset %d, but the log ends at %d", ErrCorrupt, bound,
			r.rules.Next)
	}
	if err := r.checkPoint(found); err != nil {
		return nil, 0, err
	}
	if slices.Equal(checkpointed, l.epochs.entries) {
		l.epochs.changed = false // the file was synced before it got its name, and the next flush syncs that
	}
	l.pending.newFiles = true
	l.durable.Store(int64(point))
	l.dir().recovered(&r, time.Since(began))
	l.dir().logger().Debug("log recovered", slog.String("partition", l.tp.String()), slog.Int64("end", int64(r.rules.Next)), slog.Int64("bytes_read", r.bytes),
		slog.Int64("bytes_cut", r.cut), slog.Bool("power_cut", !r.whole), slog.Duration("took", time.Since(began)))
	return found, r.rules.Next, nil
}

// gapless returns the offset from which each segment must begin where the previous one ends: past the recovery point
// and the cleaned offset. Without a checkpoint there is no such offset.
func (ld loader) gapless() protocol.Offset {
	l := ld.log
	point, known := l.dir().checkpoints.recoveryPoint(l.tp)
	if !known {
		return math.MaxInt64
	}
	l.dir().mu.Lock()
	defer l.dir().mu.Unlock()
	return max(point, l.dir().checkpoints.cleanerOffsets[l.tp])
}

// checkPoint fails if a gap in the last segment spans the recovery point. A batch ended there, and the
// last segment is never compacted, so that batch's base offset is corrupt. It has no successor to show it.
func (r *recovery) checkPoint(found []*segment.Segment) error {
	if r.rules.Contiguous || len(found) == 0 || found[len(found)-1].Base() >= r.point {
		return nil
	}
	last := found[len(found)-1]
	_, err := walkSegment(last, r.point-1, 0, func(c *segment.Cursor) (bool, error) {
		if base := c.Header.BaseOffset; base > r.point {
			return false, c.Corrupt(fmt.Errorf("base offset is %d, but a batch ended at offset %d", base, r.point))
		}
		return false, nil
	})
	return err
}

// keepPointAboveGap syncs the indexes of the segment just recovered, rest[0], if compaction left a gap
// between it and the recovery point. The recovery point falls to the base of a segment whose indexes
// are not synced, and the next recovery would take a gap above that point for a lost write.
func (r *recovery) keepPointAboveGap(rest []*segment.Segment) error {
	if len(rest) < 2 || rest[1].Base() != r.point || r.rules.Next >= r.point || r.rules.Contiguous {
		return nil
	}
	if err := rest[0].Seal(nowMs()); err != nil {
		return err
	}
	if err := unpinRecovered(rest[0]); err != nil {
		return err
	}
	r.l.pending.sealed = slices.DeleteFunc(r.l.pending.sealed, func(s *segment.Segment) bool { return s == rest[0] })
	return rest[0].SyncIndexes()
}

// setFloor takes the highest bound that is known. A high watermark is one only for records that were durable before it passed them, or that the page cache still has.
func (r *recovery) setFloor() {
	r.floor = max(r.point, r.l.status.demand.floor)
	if r.c.Durable || r.whole {
		r.floor = max(r.floor, r.l.CheckpointedHighWatermark())
	}
}

// segment recovers the next one. The error is one of the file system's; corruption tells where good batches end, if
// that is not the file's end.
func (r *recovery) segment(s *segment.Segment) (*segment.CorruptionError, error) {
	if corrupt := r.misplaced(s); corrupt != nil {
		return corrupt, nil
	}
	r.rules.Next = max(r.rules.Next, s.Base()) // with gaps, an empty segment may begin behind the last record, and takes nothing below its base
	rec, err := r.check(s)
	if err != nil {
		return nil, err
	}
	if r.past > 0 && !r.l.dir().boot.fresh && (r.c.Durable || r.past <= renewed) {
		if err := s.Renew(r.past); err != nil {
			return nil, err
		}
	}
	if r.l.dir().store.mustUnpin() {
		if err := unpinRecovered(s); err != nil {
			return nil, err
		}
	}
	r.rules.Next, r.rules.Epoch = rec.Next, rec.Epoch
	r.l.pending.sealed = append(r.l.pending.sealed, s)
	return rec.Corruption, nil
}

// check reads the segment from the recovery point on if the indexes lead there and can be relied on, else as a whole. After a power cut they cannot: they were not synced.
func (r *recovery) check(s *segment.Segment) (segment.Recovery, error) {
	l := r.l
	learn := func(h *batch.Header, b []byte) {
		l.epochs.assign(h.LeaderEpoch, h.BaseOffset)
		if h.NextOffset() > r.point {
			r.past += int64(len(b))
		}
	}
	r.past = 0
	if r.whole {
		a, ok, err := s.Anchor(max(s.Base(), r.point-1))
		if err != nil {
			return segment.Recovery{}, err
		}
		if ok {
			l.epochs.truncateFromEnd(max(a.Offset, s.Base()))
			rec, ok, err := s.Resume(a, segment.Rules{Next: a.Offset, Epoch: max(r.rules.Epoch, l.epochs.latest()), Contiguous: r.rules.Contiguous}, r.c.IndexIntervalBytes, learn)
			r.bytes += rec.Bytes
			if err != nil || ok {
				return rec, err
			}
		}
	}
	r.past = 0
	l.epochs.truncateFromEnd(r.rules.Next)
	rec, err := s.Recover(r.rules, r.c.IndexIntervalBytes, learn)
	r.bytes += rec.Bytes
	return rec, err
}

// misplaced tells why s cannot follow what was recovered so far.
func (r *recovery) misplaced(s *segment.Segment) *segment.CorruptionError {
	if s.Base() < r.rules.Next || s.Base() > r.rules.Next && (r.rules.Contiguous || r.rules.Next >= r.gapless) {
		return &segment.CorruptionError{Name: s.Name(), Offset: r.rules.Next,
			Err: fmt.Errorf("segment begins at offset %d, expected %d", s.Base(), r.rules.Next)}
	}
	return nil
}

// judge tells whether a bad batch is more than a torn tail: then it is an error, and nothing is cut.
func (r *recovery) judge(s *segment.Segment, corrupt *segment.CorruptionError) error {
	// Where leader epochs fall the batch before may be the bad one, unless the checkpoint of epochs has come to its epoch. That may be late: then nobody can tell, and nothing is cut.
	before := r.rules.Next == r.floor && corrupt.MaybeBefore() && r.epoch >= 0 && r.rules.Epoch > r.epoch
	if r.rules.Next < r.floor || before {
		return fmt.Errorf("%w (durable up to offset %d): %w", ErrCorrupt, r.floor, corrupt)
	}
	if !r.l.status.demand.whole || !r.whole {
		return nil
	}
	torn := corrupt.Short()
	if torn {
		behind, err := s.SoundBehind(corrupt.Position)
		if err != nil {
			return err
		}
		torn = !behind
	}
	if !torn {
		return fmt.Errorf("%w: a process crash cannot explain this invalid batch: %w", ErrCorrupt, corrupt)
	}
	return nil
}

// cutTail ends the log in the segment at i, where the corruption is, and deletes those behind; it returns what is left.
func (r *recovery) cutTail(found []*segment.Segment, i int, corrupt *segment.CorruptionError) ([]*segment.Segment, error) {
	l := r.l
	partly := slices.Contains(l.pending.sealed, found[i]) // else not even its beginning fits
	drop := i
	if partly {
		drop = i + 1
		size, err := found[i].FileSize()
		if err != nil {
			return nil, err
		}
		r.cut += size - found[i].Size()
	}
	for _, s := range found[drop:] {
		r.cut += s.Size()
	}
	l.dir().logger().Warn("truncating log at the first invalid batch past the recovery point",
		append([]any{slog.String("partition", l.tp.String()), slog.Int64("bytes_cut", r.cut),
			slog.Int("segments_dropped", len(found)-drop)}, corruptionAttrs(corrupt)...)...)
	l.dir().metrics().cutTail(r.cut)
	// Durable, all of it, before the log goes on: a second crash could bring back what follows, and it would fit.
	if err := l.discard(found[drop:]); err != nil {
		return nil, err
	}
	if err := l.dir().fs.SyncDir(l.path()); err != nil {
		return nil, err
	}
	if partly {
		if err := found[i].Cut(); err != nil {
			return nil, err
		}
	}
	return found[:drop], nil
}

// corruptionAttrs is the attributes of a log line that name the place of the corruption.
func corruptionAttrs(err error) []any {
	var d *segment.CorruptionError
	if !errors.As(err, &d) {
		return nil
	}
	return []any{slog.String("file", d.Name), slog.Int64("position", d.Position), slog.Int64("offset", int64(d.Offset)), slog.String("reason", d.Err.Error())}
}

// recoveries sums up what a directory's logs have read since the last line about it. The directory's mutex guards it.
type recoveries struct {
	logs       int
	bytes, cut int64
	took       time.Duration
}

// recovered counts a recovery that has come to its end.
func (d *directory) recovered(r *recovery, took time.Duration) {
	d.metrics().recovered(r.bytes, took)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recoveries.logs++
	d.recoveries.bytes += r.bytes
	d.recoveries.cut += r.cut
	d.recoveries.took += took
	d.checkpoints.dirty.Store(true)
}

// tellRecovered logs one line about all recoveries since the last one.
func (d *directory) tellRecovered() {
	d.mu.Lock()
	n, suspects := d.recoveries, len(d.boot.suspects)
	d.recoveries = recoveries{}
	d.mu.Unlock()
	if n.logs > 0 {
		d.logger().Info("logs recovered after an unclean shutdown", slog.String("directory", d.path),
			slog.Int("logs", n.logs), slog.Int64("bytes_read", n.bytes), slog.Int64("bytes_cut", n.cut),
			slog.Duration("took", n.took), slog.Bool("power_cut", !d.boot.same), slog.Int("left", suspects))
	}
}
