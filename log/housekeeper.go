package log

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"ottla/log/segment"
	"ottla/log/vfs"
)

// stir wakes the housekeeper up.
func (s *Store) stir() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// retentionWhenFull is how often retention is applied while a disk is full: deletions are what makes room.
const retentionWhenFull = 2 * time.Second

// keepHouse does what no caller waits for: retention at fixed intervals, and checkpoints some time after offsets have moved. Between those there is one timer, for the earliest.
func (s *Store) keepHouse(ctx context.Context) {
	retention := time.Now().Add(cmp.Or(s.options.RetentionDelay, s.options.RetentionCheck))
	producerCheck := cmp.Or(s.options.ProducerCheck, s.options.RetentionCheck)
	producers := time.Now().Add(producerCheck)
	var checkpoint time.Time // zero: nothing has changed
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		full := s.Full()
		if full && retention.After(now.Add(retentionWhenFull)) {
			retention = now // it has just become full: what may go goes now
		}
		if !now.Before(retention) {
			s.retain()
			retention = now.Add(s.options.RetentionCheck)
			if full {
				retention = now.Add(retentionWhenFull)
				s.removals.stir() // what waits to be removed goes now
			}
		}
		if !now.Before(producers) {
			s.expireProducers()
			producers = now.Add(producerCheck)
		}
		if checkpoint.IsZero() && s.dirty() {
			checkpoint = now.Add(s.options.Checkpoint)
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
	return slices.ContainsFunc(s.dirs, func(d *directory) bool { return d.dirty.Load() && d.err() == nil })
}

// checkpoint tells which directories have old checkpoints still, for another reason than a full disk.
func (s *Store) checkpoint() (late []*directory) {
	for _, d := range s.dirs {
		if err := d.checkpoint(); err != nil {
			s.logger.Warn("cannot write checkpoint files", slog.String("directory", d.path), slog.Any("error", err))
			if !vfs.DiskFull(err) {
				late = append(late, d)
			}
		}
		d.tellRecovered()
	}
	return late
}

// retain applies every log's retention, and closes files that nobody has used since the last time. The logs start behind what goes first, then one checkpoint makes that durable, then the segments
// go: so a crash leaves no hole that a log would have to explain. Only a full disk does not wait for the checkpoint: what goes makes the room for it.
func (s *Store) retain() {
	type outdated struct {
		l    *Log
		segs []*segment.Segment
	}
	var all []outdated
	for _, l := range s.all() {
		if l.Err() != nil {
			continue
		}
		l.rest()
		segs, err := l.retain()
		if err != nil {
			s.logger.Warn("cannot apply retention", slog.String("partition", l.tp.String()), slog.Any("error", err))
		}
		if len(segs) > 0 {
			all = append(all, outdated{l, segs})
		}
	}
	if len(all) > 0 {
		late := s.checkpoint()
		all = slices.DeleteFunc(all, func(d outdated) bool { return slices.Contains(late, d.l.dir()) }) // the next check finds them again
	}
	for _, d := range all {
		d.l.drop(d.segs)
	}
	s.files.CloseIdle()
}

// rest lets go of what a log holds that nothing was appended to since the last call. Bytes that no durability asks for are synced, so that the file may be closed.
func (l *Log) rest() {
	end := l.end.Load()
	if end != l.seenEnd {
		l.seenEnd = end
		return
	}
	l.recent.drop()
	if l.durable.Load() < end {
		l.dir().flusher.touch(l, l.dir().flusher.after(flushDelay))
	}
}

// all lists the open logs.
func (s *Store) all() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Log, 0, len(s.logs))
	for _, l := range s.logs {
		out = append(out, l)
	}
	slices.SortFunc(out, compareLogs)
	return out
}
