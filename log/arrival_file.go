package log

// This file stores a log's arrivals. No append waits for that: a load estimates what the file lacks,
// and errs towards later times.

import (
	"errors"
	"log/slog"
	"math"
	"path"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// loadArrivals reads the file, and estimates the arrival of the records after it. The epochs must be
// loaded. The caller holds Log.ioLock.
func (ld loader) loadArrivals(segs []*segment.Segment, end protocol.Offset) error {
	l := ld.log
	stored, err := checkpoint.ReadArrivals(l.dir().fs, l.path(), l.id)
	if err != nil && isTransient(err) { // after any other error, the estimates do
		return err
	}
	l.arrivals.hasFile = !gone(err)
	l.arrivals.late.durableAt = int64(end) + 1 // a killed process may have left the note without a sync
	// The log may have been truncated since, also by a release that does not know the file. An offset
	// that still has its leader epoch proves that all records before it are the same.
	n, epochs := len(stored), l.epochs.entries
	for n > 0 && (stored[n-1].End > end || stored[n-1].Epoch != checkpoint.EpochBefore(epochs, stored[n-1].End)) {
		n--
	}
	var spans []arrivalSpan
	covered, lateMs := segs[0].Base(), l.arrivals.late.boundMs
	if err != nil && !gone(err) {
		l.dir().logger().Warn("cannot read the arrival times of records; they may be kept longer, and delayed jobs "+
			"may run late", slog.String("partition", l.tp.String()), slog.Any("error", err))
		lateMs = math.MaxInt64
	}
	for _, s := range stored[:n] {
		spans = append(spans, arrivalSpan{s.End, Arrival{s.FirstMs, s.LastMs, s.LateMs}})
		covered = max(covered, s.End)
	}
	for _, s := range stored[n:] { // some of their records may be left
		lateMs = max(lateMs, s.LateMs)
	}
	isAhead := false
	for i, s := range segs {
		next := end
		if i+1 < len(segs) {
			next = segs[i+1].Base()
		}
		if next <= covered {
			continue
		}
		a, err := ld.estimateArrival(s, i+1 == len(segs))
		if err != nil {
			return err
		}
		if covered > s.Base() { // the segment's first timestamp belongs to an earlier span
			a.FirstMs = min(spans[len(spans)-1].LastMs, a.LastMs)
		}
		a.LateMs = min(lateMs, a.LastMs)
		spans, isAhead = append(spans, arrivalSpan{next, a}), isAhead || a.LastMs > nowMs()
	}
	l.arrivals.reset(spans, n < len(stored) || n < len(spans) || l.arrivals.late.boundMs > 0)
	if isAhead { // before arrivalFile.mark can make the next load distrust these timestamps
		arrivalFile{l}.save()
	}
	return nil
}

// estimateArrival goes by the last write of a segment, or by its largest timestamp if that is later.
// A timestamp ahead of the clock counts only for records of Kafka or of a release that went by timestamps.
func (ld loader) estimateArrival(s *segment.Segment, active bool) (Arrival, error) {
	l := ld.log
	a := Arrival{FirstMs: s.ModifiedMs(), LastMs: s.ModifiedMs()}
	if active && l.dir().suspected(l.tp) { // fdatasync does not promise the file's time
		a.LastMs = max(a.LastMs, nowMs())
	}
	if l.tp == metadataLog {
		return a, nil
	}
	newest, _, err := s.MaxTimestamp()
	first, firstErr := s.FirstTimestamp()
	if err = errors.Join(err, firstErr); err != nil {
		if isTransient(err) {
			return a, err
		}
		l.corruption.suspectIn(err) // it must stop neither the load nor retention
		return a, nil
	}
	if l.arrivals.hasFile && !ld.config.TrustsTimestamps {
		newest = min(newest, nowMs())
	}
	if a.LastMs = max(a.LastMs, newest); first >= 0 {
		a.FirstMs = min(a.FirstMs, first)
	}
	return a, nil
}

// arrivalFile keeps a log's ottla-arrivals up to date.
type arrivalFile struct {
	log *Log
}

// mark creates an empty file before the log gets its first timestamp from the future, which a
// load after a crash would otherwise trust. The next flush makes the name durable. The caller holds Log.mu.
func (af arrivalFile) mark(timestamp int64, a Arrival) error {
	l := af.log
	if l.arrivals.hasFile || timestamp-arrivalStepMs <= a.LastMs || timestamp < 0 || l.tp == metadataLog {
		return nil
	}
	if err := createEmpty(l.dir().fs, path.Join(l.path(), checkpoint.ArrivalsName)); err != nil {
		return l.fileFailed(err)
	}
	l.arrivals.hasFile, l.pending.newFiles = true, true
	return nil
}

// isOutdated reports whether save has something to write.
func (af arrivalFile) isOutdated() bool {
	l := af.log
	l.arrivals.mu.Lock()
	defer l.arrivals.mu.Unlock()
	return l.arrivals.unsaved && l.active() != nil && l.tp != metadataLog
}

// save replaces the file if it is outdated. After an error, the next call tries again. The
// caller holds Log.ioLock.
func (af arrivalFile) save() {
	l := af.log
	if l.Err() != nil || !af.isOutdated() {
		return
	}
	draft, needsSync := af.draft(l.path())
	var err error
	if needsSync {
		if err = draft.Install(l.dir().fs); err == nil {
			err = l.syncDir()
		}
	} else if err = draft.Write(l.dir().fs); err == nil {
		err = draft.Rename(l.dir().fs)
	}
	if err == nil {
		err = l.dropLateNote()
	}
	if err == nil {
		return
	}
	l.arrivals.mu.Lock()
	l.arrivals.unsaved = true
	l.arrivals.mu.Unlock()
	if !isTransient(err) {
		l.dir().logger().Warn("cannot save the arrival times of records; after a restart they may be kept longer",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
}

// draft returns the file for a partition directory, and whether it has what no estimate could replace: a time
// ahead of the clock, or the lateness of a slow one.
func (af arrivalFile) draft(dir string) (_ checkpoint.Draft, needsSync bool) {
	l := af.log
	l.mu.Lock()
	defer l.mu.Unlock()
	t, now := &l.arrivals, nowMs()
	t.mu.Lock()
	defer t.mu.Unlock()
	if segs := *l.segments.Load(); len(segs) > 0 {
		t.thin(segs, now)
	}
	stored := make([]checkpoint.ArrivalSpan, len(t.spans))
	for i, s := range t.spans {
		epoch := checkpoint.EpochBefore(l.epochs.entries, s.end)
		stored[i] = checkpoint.ArrivalSpan{End: s.end, Epoch: epoch, FirstMs: s.FirstMs, LastMs: s.LastMs, LateMs: s.LateMs}
		needsSync = needsSync || s.LastMs > now || s.LateMs > 0
	}
	if dir == l.path() { // and not the target of a move
		t.unsaved, t.late.isNeeded = false, false
	}
	return checkpoint.DraftArrivals(dir, l.id, stored), needsSync
}
