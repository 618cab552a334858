package log

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/log/segment"
	"ottla/log/vfs"
)

// wakeHousekeeper wakes the housekeeper up.
func (s *Store) wakeHousekeeper() { async.Signal(s.wake) }

// retentionWhenFull is how often retention is applied while a disk is full: deletions are what makes space.
const retentionWhenFull = 2 * time.Second

// runHousekeeper applies retention and expires producers at fixed intervals, and writes the checkpoints some time after
// offsets have moved.
func (s *Store) runHousekeeper(ctx context.Context) {
	retention := time.Now().Add(cmp.Or(s.options.RetentionDelay, s.options.RetentionCheck))
	producerCheck := cmp.Or(s.options.ProducerCheck, s.options.RetentionCheck)
	producers := time.Now().Add(producerCheck)
	var checkpoint time.Time // zero: nothing has changed
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		full := s.needsSpace()
		if full && retention.After(now.Add(retentionWhenFull)) {
			retention = now // it has just become full: what may go goes now
		}
		if !now.Before(retention) {
			s.retain()
			retention = now.Add(s.options.RetentionCheck)
			if full {
				retention = now.Add(retentionWhenFull)
				s.removals.wakeUp() // what waits to be removed goes now
			}
		}
		if due := s.localChecks.take(now); len(due) > 0 {
			s.applyRetention(due)
		}
		if !now.Before(producers) {
			s.expireProducers()
			producers = now.Add(producerCheck)
		}
		if checkpoint.IsZero() && s.dirty() {
			checkpoint = now.Add(s.options.Checkpoint)
		}
		if at, ok := s.startSaves.next(); ok && (checkpoint.IsZero() || at.Before(checkpoint)) {
			checkpoint = now.Add(max(0, at.Sub(now)))
		}
		if !checkpoint.IsZero() && !now.Before(checkpoint) {
			s.checkpoint()
			checkpoint = time.Time{}
		}
		s.removeStale()
		next := retention
		if producers.Before(next) {
			next = producers
		}
		if !checkpoint.IsZero() && checkpoint.Before(next) {
			next = checkpoint
		}
		if local, ok := s.localChecks.next(); ok && local.Before(next) {
			next = local
		}
		if at, ok := s.startSaves.next(); ok && at.Before(next) {
			next = at
		}
		timer.Reset(time.Until(next))
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-timer.C:
		}
	}
}

func (s *Store) dirty() bool {
	return slices.ContainsFunc(s.dirs, func(d *directory) bool { return d.checkpoints.dirty.Load() && d.err() == nil })
}

// checkpoint writes the checkpoints of all directories, and returns the errors of those that failed.
func (s *Store) checkpoint() map[*directory]error { return s.startSaves.around(s.checkpointDirs) }

func (s *Store) checkpointDirs() map[*directory]error {
	failed := map[*directory]error{}
	for _, d := range s.dirs {
		if err := d.checkpoint(); err != nil {
			s.logger.Warn("cannot write checkpoint files", slog.String("directory", d.path), slog.Any("error", err))
			failed[d] = err
		}
		d.tellRecovered()
	}
	return failed
}

// retain applies every log's retention, saves its arrivals, and closes files that were idle since the last time.
func (s *Store) retain() {
	logs := s.all()
	for _, l := range logs {
		if l.Err() == nil {
			l.releaseIfIdle()
		}
	}
	s.applyRetention(logs)
	for _, l := range logs {
		if file := (arrivalFile{l}); file.isOutdated() {
			l.lockIO()
			file.save()
			l.unlockIO()
		}
	}
	s.files.CloseIdle()
}

// applyRetention advances the logs' start offsets, makes them durable with one checkpoint, and then drops
// the segments, so that a crash leaves no hole. Only a full disk does not wait for the checkpoint, because
// the deletions make the space for it. The next check finds the segments that stay.
func (s *Store) applyRetention(logs []*Log) {
	type outdated struct {
		l    *Log
		segs []*segment.Segment
	}
	var all []outdated
	for _, l := range logs {
		if l.Err() != nil {
			continue
		}
		retention{l}.retryRemoval()
		segs, err := retention{l}.advance()
		if err != nil {
			s.logger.Warn("cannot apply retention", slog.String("partition", l.tp.String()), slog.Any("error", err))
		}
		if len(segs) > 0 && (retention{l}).prepareSnapshot(segs) {
			all = append(all, outdated{l, segs})
		}
	}
	if len(all) == 0 {
		return
	}
	failed := s.checkpoint()
	for _, d := range all {
		r := retention{d.l}
		if err := failed[d.l.dir()]; err == nil || vfs.DiskFull(err) && r.mayDropEarly() {
			r.drop(d.segs, err != nil)
		}
	}
}

// releaseIfIdle frees the memory of a log without appends since the last call. It also flushes the log, so that its
// file can be closed.
func (l *Log) releaseIfIdle() {
	end := l.end.Load()
	if end != l.flushing.seenEnd {
		l.flushing.seenEnd = end
		return
	}
	l.recent.drop()
	if l.durable.Load() < end {
		l.dir().flusher.schedule(l, l.dir().flusher.after(flushDelay))
	}
}

// all lists the open logs in partition order.
func (s *Store) all() []*Log {
	logs := s.unsorted()
	slices.SortFunc(logs, compareLogs)
	return logs
}

// unsorted lists the open logs.
func (s *Store) unsorted() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]*Log, 0, len(s.logs)), maps.Values(s.logs))
}
