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

// compaction is the cleaner's work on one log: choosing its dirty segments (cleanable.go), copying the records that
// stay, and swapping the copies in. What outlasts it is in Log.cleaning.
type compaction struct {
	log    *Log
	config *Config
}

// clean removes the records of d that later ones supersede, in as many passes as the offset map needs. The result of a
// pass stays, also if a later one fails.
func (job compaction) clean(
	ctx context.Context, d dirty, budget int64, pace *compact.Pace,
) (stats cleanStats, err error) {
	l := job.log
	if err := l.noteCleaning(); err != nil {
		return stats, err
	}
	if err := l.corruption.ranges().among(d.segs); err != nil {
		return stats, err
	}
	// The cleaning relies on transaction markers, so a power loss must not take them.
	if err := l.Flush(); err != nil {
		return stats, cleanError(err)
	}
	if err := l.allowGaps(d.end); err != nil {
		return stats, err
	}
	stable := l.observer.LastStable()
	job.config = l.config.Load() // it may have changed during the flush
	c := job.config
	o := compact.Options{
		Now: nowMs(), DeleteRetention: c.DeleteRetentionMs, MaxDecompressed: batch.MaxDecompressed, Pace: pace,
	}
	o.End, o.Load = d.end, (&scanLoader{disk: l.dir().disk}).Load
	// A replica that lags may have a value or an open transaction, and must still get the tombstone or the marker.
	// If none lags now, all have the records below d.end, which was committed earlier.
	o.IgnoreHorizons, o.KeptEnd = l.observer.UnderReplicated(), job.keptEnd()
	if c.Copied() {
		last := d.segs[len(d.segs)-1]
		newest, err := last.Newest()
		if err != nil {
			return stats, cleanError(err)
		}
		o.HorizonLag = c.HorizonLagMs(min(newest, last.ModifiedMs()), o.Now)
	}
	l.mu.Lock()
	o.Producers = l.producers.Last(stable)
	l.mu.Unlock()
	segs := slices.Clone(d.segs)
	check := func(s *segment.Segment) error { return txnIndexes{l}.check(s, true) }
	for from := d.from; from < d.end || stats.passes == 0; { // a pass without new records removes tombstones
		var bad *segment.Segment
		if o.Aborted, bad, err = abortedIn(*l.segments.Load(), segs[0].Base(), d.end, check); isCorruptIndex(err) {
			err = errors.Join(err, txnIndexes{l}.repair(bad)) // for the next attempt
		}
		if err != nil {
			return stats, cleanError(err)
		}
		m := compact.NewOffsetMap(budget)
		covered, full, err := compact.Build(ctx, m, segs[max(0, segmentAt(segs, from)):], from, d.end, o)
		if err != nil {
			return stats, cleanError(err)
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
		segs, err = job.pass(ctx, pass, segs, covered, d.end)
		stats.add(&pass.Stats)
		if err != nil {
			return stats, cleanError(err)
		}
		if err := job.noteCleaned(segs, covered); err != nil {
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

// cleanError tells a segment that has left the log from one that cannot be read.
func cleanError(err error) error {
	if gone(err) || errors.Is(err, ErrClosed) {
		return fmt.Errorf("%w: %w", errCleaningOvertaken, err)
	}
	return err
}

// pass copies the segments that begin below covered, group by group, and returns segs with the replacements. It swaps
// older groups first, so that a tombstone never goes before the value that it deletes.
func (job compaction) pass(
	ctx context.Context, p *compact.Pass, segs []*segment.Segment, covered, end protocol.Offset,
) ([]*segment.Segment, error) {
	n := segmentAt(segs, covered-1) + 1
	if n < len(segs) {
		end = segs[n].Base()
	}
	groups := compact.Groups(segs[:n], end, job.log.dir().space.segmentBytes(job.config.SegmentBytes))
	var out []*segment.Segment
	for i, group := range groups {
		next := end
		if i+1 < len(groups) {
			next = groups[i+1][0].Base()
		}
		row, err := job.cleanGroup(ctx, p, group, next)
		if err != nil {
			return nil, err
		}
		out = append(out, row...)
	}
	return append(out, segs[n:]...), nil
}

// cleanGroup replaces a group, which ends at end, by a copy of the records that stay. It returns the copy, or the group
// if nothing has changed. It takes Log.ioLock only for the swap, so flushes go on during the copy.
func (job compaction) cleanGroup(
	ctx context.Context, p *compact.Pass, group []*segment.Segment, end protocol.Offset,
) ([]*segment.Segment, error) {
	l := job.log
	draft, err := job.newDraft(group)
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
	case err != nil, !changed, !l.hasClosed(group):
		if err == nil && changed {
			err = errCleaningOvertaken
		}
		discarded := draft.Discard()
		l.dir().failUnlessTransient(errors.Join(draft.Err(), discarded))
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
		l.dir().failUnlessTransient(err)
		return nil, err
	}
	job.replace(group, next)
	l.dir().removeLater(job.config.FileDeleteDelayMs, renamed...)
	return []*segment.Segment{next}, nil
}

// newDraft creates the file for a group's copy.
func (job compaction) newDraft(group []*segment.Segment) (*segment.Draft, error) {
	l := job.log
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.hasClosed(group) || l.config.Load().Tiering.Enabled {
		return nil, errCleaningOvertaken
	}
	d, err := segment.NewDraft(l.dir().files, l.path(), group[0].Base(), job.config.IndexIntervalBytes)
	l.dir().failUnlessTransient(err)
	return d, err
}

// replace publishes next in the place of group, and closes those segments. Readers keep what they have pinned.
func (job compaction) replace(group []*segment.Segment, next *segment.Segment) {
	l := job.log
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
func (job compaction) noteCleaned(segs []*segment.Segment, covered protocol.Offset) error {
	l := job.log
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.hasClosed(segs) {
		return errCleaningOvertaken
	}
	l.cleaning.offset.Store(int64(covered))
	l.dir().checkpoints.markDirty()
	return nil
}
