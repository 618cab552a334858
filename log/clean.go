package log

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/log/batch"
	"ottla/log/compact"
	"ottla/log/segment"
	"ottla/protocol"
)

// errCleaningOvertaken says that segments were truncated or deleted during their cleaning, which then changes nothing.
var errCleaningOvertaken = errors.New("segments changed during compaction")

// cleanStats is what one cleaning has done.
type cleanStats struct {
	compact.Stats
	passes int
}

// clean removes the records of d that later ones stand for, in as many passes as the keys' map needs. What a pass has finished stays, also if a later one fails.
func (l *Log) clean(ctx context.Context, d dirty, budget int64, pace *compact.Pace) (stats cleanStats, err error) {
	if err := l.noteCleaning(); err != nil {
		return stats, err
	}
	if err := l.corruption.ranges().among(d.segs); err != nil {
		return stats, err
	}
	if err := l.Flush(); err != nil { // a marker that a power cut may take must not have decided yet about records that lie before it
		return stats, l.cleanFailed(err)
	}
	if err := l.allowGaps(d.end); err != nil {
		return stats, err
	}
	stable := l.observer.LastStable()
	c := l.config.Load()
	o := compact.Options{
		Now: nowMs(), DeleteRetention: c.DeleteRetentionMs, MaxDecompressed: batch.MaxDecompressed, Pace: pace,
	}
	o.End, o.Load = d.end, (&scanLoader{disk: l.dir().disk}).Load
	// A replica that lags may have a value or an open transaction, and must still get the tombstone or the marker.
	// If none lags now, all have the records below d.end, which was committed earlier.
	o.IgnoreHorizons, o.KeptEnd = l.observer.UnderReplicated(), l.keptEnd(c)
	if c.Copied() {
		last := d.segs[len(d.segs)-1]
		newest, err := last.Newest()
		if err != nil {
			return stats, l.cleanFailed(err)
		}
		o.HorizonLag = c.HorizonLagMs(min(newest, last.ModifiedMs()), o.Now)
	}
	l.mu.Lock()
	o.Producers = l.producers.Last(stable)
	l.mu.Unlock()
	segs := slices.Clone(d.segs)
	check := func(s *segment.Segment) error { return l.checkAborted(s, true) }
	for from := d.from; from < d.end || stats.passes == 0; { // a pass without new records removes tombstones
		var bad *segment.Segment
		if o.Aborted, bad, err = abortedIn(*l.segments.Load(), segs[0].Base(), d.end, check); isCorruptIndex(err) {
			err = errors.Join(err, l.relearnAborted(bad)) // for the next attempt
		}
		if err != nil {
			return stats, l.cleanFailed(err)
		}
		m := compact.NewOffsetMap(budget)
		covered, full, err := compact.Build(ctx, m, segs[max(0, segmentAt(segs, from)):], from, d.end, o)
		if err != nil {
			return stats, l.cleanFailed(err)
		}
		if !full {
			covered = d.end
		}
		if full && covered == from {
			return stats, fmt.Errorf(
				"the cleaner's key map of %d bytes is too small for the batch at offset %d; raise log.cleaner.dedupe.buffer.size",
				m.Bytes(), from)
		}
		pass := compact.NewPass(m, covered, o)
		segs, err = l.pass(ctx, pass, segs, covered, d.end, c)
		stats.add(&pass.Stats)
		if err != nil {
			return stats, l.cleanFailed(err)
		}
		if err := l.noteCleaned(segs, covered); err != nil {
			return stats, err
		}
		from = covered
	}
	return stats, nil
}

func (s *cleanStats) add(p *compact.Stats) {
	s.passes++
	s.BytesRead += p.BytesRead
	s.BytesWritten += p.BytesWritten
	s.Kept, s.Dropped, s.Keyless = p.Kept, s.Dropped+p.Dropped, s.Keyless+p.Keyless
}

// cleanFailed tells a segment that went away from one that cannot be read.
func (l *Log) cleanFailed(err error) error {
	if gone(err) || errors.Is(err, ErrClosed) {
		return fmt.Errorf("%w: %w", errCleaningOvertaken, err)
	}
	return err
}

// pass copies the segments that begin below covered, group by group, and returns the row as it is then. Older groups are in place before newer ones: a tombstone is never gone before what
// it stands for.
func (l *Log) pass(ctx context.Context, p *compact.Pass, segs []*segment.Segment, covered, end protocol.Offset, c *Config) ([]*segment.Segment, error) {
	n := segmentAt(segs, covered-1) + 1
	if n < len(segs) {
		end = segs[n].Base()
	}
	groups := compact.Groups(segs[:n], end, l.dir().space.segmentBytes(c.SegmentBytes))
	var out []*segment.Segment
	for i, group := range groups {
		next := end
		if i+1 < len(groups) {
			next = groups[i+1][0].Base()
		}
		row, err := l.cleanGroup(ctx, p, group, next, c)
		if err != nil {
			return nil, err
		}
		out = append(out, row...)
	}
	return append(out, segs[n:]...), nil
}

// cleanGroup puts what stays of a group, which ends before end, in its place, and returns what is there then: the group itself, if nothing would change. The caller holds Log.ioLock for the changes of names
// alone: flushes go on while the records are copied.
func (l *Log) cleanGroup(ctx context.Context, p *compact.Pass, group []*segment.Segment, end protocol.Offset, c *Config) ([]*segment.Segment, error) {
	draft, err := l.draft(group, c)
	if err != nil {
		return nil, err
	}
	draft.Schedule = l.dir().disk.writeInTurns
	changed, err := p.Clean(ctx, group, end, draft)
	l.lockIO()
	defer l.unlockIO()
	if err == nil {
		err = l.corruption.ranges().among(group) // the scrub may have found them meanwhile
	}
	if err == nil && l.config.Load().Tiering.Enabled {
		err = errCleaningOvertaken // its records may be on their way to the bucket
	}
	if err == nil && end > l.HeldFrom() {
		err = errCleaningOvertaken // the hold has begun during the cleaning
	}
	switch {
	case l.Err() != nil:
		draft.Abandon() // the directory may be another's
		return nil, errCleaningOvertaken
	case err != nil, !changed, !l.holds(group):
		if err == nil && changed {
			err = errCleaningOvertaken
		}
		discarded := draft.Discard()
		l.cleanBroke(errors.Join(draft.Err(), discarded))
		return group, errors.Join(err, discarded)
	}
	if err := l.leaveRedo(); err != nil {
		return nil, errors.Join(err, draft.Discard())
	}
	defer l.dir().store.mustOpen()()
	next, renamed, committed, err := draft.Replace(group, nowMs())
	if err != nil {
		if committed && isTransient(err) {
			l.fail(err) // only a load can finish the swap
		}
		l.cleanBroke(err)
		return nil, err
	}
	l.replace(group, next)
	l.dir().removeLater(c.FileDeleteDelayMs, renamed...)
	return []*segment.Segment{next}, nil
}

// cleanBroke takes the directory offline if err is of a file and does not pass: a write or a sync that fails is not tried again.
func (l *Log) cleanBroke(err error) {
	if err != nil && !isTransient(err) && l.dir().err() == nil {
		l.dir().fail(err)
	}
}

// draft makes the file for a group.
func (l *Log) draft(group []*segment.Segment, c *Config) (*segment.Draft, error) {
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.holds(group) || l.config.Load().Tiering.Enabled {
		return nil, errCleaningOvertaken
	}
	d, err := segment.NewDraft(l.dir().files, l.path(), group[0].Base(), c.IndexIntervalBytes)
	if err != nil {
		l.cleanBroke(err)
	}
	return d, err
}

// holds tells whether the group is a part of the log, and not its end. The caller holds Log.ioLock.
func (l *Log) holds(group []*segment.Segment) bool {
	segs := *l.segments.Load()
	at := slices.Index(segs, group[0])
	return at >= 0 && at+len(group) < len(segs) && slices.Equal(segs[at:at+len(group)], group)
}

// replace publishes next in the place of group, which is closed: its readers keep what they have pinned.
func (l *Log) replace(group []*segment.Segment, next *segment.Segment) {
	l.mu.Lock()
	segs := *l.segments.Load()
	at := slices.Index(segs, group[0])
	l.setSegments(slices.Concat(segs[:at], []*segment.Segment{next}, segs[at+len(group):]))
	l.mu.Unlock()
	for _, s := range group {
		s.Close()
	}
	l.recent.drop()
}

// noteCleaned notes that a pass over segs, which are still the log's first, has covered the records below covered.
func (l *Log) noteCleaned(segs []*segment.Segment, covered protocol.Offset) error {
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.holds(segs) {
		return errCleaningOvertaken
	}
	l.cleaning.offset.Store(int64(covered))
	l.dir().checkpoints.markDirty()
	return nil
}
