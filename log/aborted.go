package log

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"

	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// runCommitted executes q and lists the aborted transactions of its range.
func (q *logReader) runCommitted(out *Range) (aborted []protocol.AbortedTransaction, err error) {
	l := q.log
	for try := 1; ; try++ {
		segs := l.segments.Load()
		if err := q.run(out); err != nil || out.Source == nil {
			return nil, err
		}
		all, bad, err := q.listAborted(*segs, out)
		// Compaction removes what was aborted, and forgets it: records of before it and a list of after it do not go together.
		if l.segments.Load() == segs && err == nil {
			for _, a := range all {
				aborted = append(aborted, protocol.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
			return aborted, nil
		}
		out.Source.Release()
		*out = Range{}
		if bad != nil && isCorruptIndex(err) && try < maxReadAttempts {
			err = txnIndexes{l}.repair(bad)
		}
		if err != nil && (try >= maxReadAttempts || !gone(err)) {
			return nil, storageError(err)
		}
	}
}

// listAborted is abortedIn for r, the range that q has found. bad is nil unless the error is that of an index.
func (q *logReader) listAborted(
	segs []*segment.Segment, r *Range,
) (all []segment.Aborted, bad *segment.Segment, err error) {
	span := offsetSpan{q.from, r.Next}
	q.prefetched = nil
	if q.mayPrefetch && q.log.transactions.unconfirmed.overlaps(span) {
		q.prefetched = q.prefetch(r)
	}
	if q.prefetched == nil { // otherwise the scan would wait for the disk, and the caller reads again
		if bad, err := (txnIndexes{q.log}).confirm(segs, span, q.limit); err != nil {
			return nil, bad, err
		}
	}
	var check func(*segment.Segment) error
	if q.checked {
		// Checking the absence of every later index would mean reading the rest of the log.
		check = func(s *segment.Segment) error { return txnIndexes{q.log}.check(s, s == q.segment) }
	}
	return abortedIn(segs, q.from, r.Next, check)
}

// AbortedBetween lists the aborted transactions that overlap the offsets [from, to), by first offset. The
// transaction indexes are checked as for ReadOptions.Checked. to is at most the last stable offset.
//
// Errors: those of Read.
func (l *Log) AbortedBetween(from, to protocol.Offset) ([]segment.Aborted, error) {
	if err := l.ensureLoaded(); err != nil || from >= to {
		return nil, err
	}
	for try := 1; ; try++ {
		segs := l.segments.Load()
		if end := protocol.Offset(l.end.Load()); from < l.storedStart() || from > end {
			return nil, l.start.notLocal(from, end)
		}
		var all []segment.Aborted
		bad, err := txnIndexes{l}.confirm(*segs, offsetSpan{from, to}, to) // a marker may lie in a later segment
		if err == nil {
			check := func(s *segment.Segment) error { return txnIndexes{l}.check(s, s.Base() < to) }
			all, bad, err = abortedIn(*segs, from, to, check)
		}
		if err == nil {
			err = txnIndexes{l}.confirmBelowCorruption(*segs, offsetSpan{from, to}, all)
		}
		if err == nil && l.segments.Load() == segs {
			return all, nil
		}
		if bad != nil && isCorruptIndex(err) && try < maxReadAttempts {
			err = txnIndexes{l}.repair(bad)
		}
		if err != nil && (try >= maxReadAttempts || !gone(err)) {
			return nil, storageError(err)
		}
	}
}

// isCorruptIndex reports whether err is about a corrupt or missing transaction index, which the batches can restore.
func isCorruptIndex(err error) bool {
	return errors.Is(err, segment.ErrAborted) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist)
}

// abortedIn lists the aborted transactions that have records in [from, upper), by first offset. Their
// markers may lie far behind the range. Unless check is nil, it is called for each segment before its
// index is used. An error is that of the segment bad.
func abortedIn(
	segs []*segment.Segment, from, upper protocol.Offset, check func(*segment.Segment) error,
) (out []segment.Aborted, bad *segment.Segment, err error) {
	all := false
	for i := max(0, segmentAt(segs, from)); i < len(segs) && !all; i++ {
		if check != nil {
			if err := check(segs[i]); err != nil {
				return nil, segs[i], err
			}
		}
		err := segs[i].EachAborted(from, func(a segment.Aborted) bool {
			if a.First < upper {
				out = append(out, a)
			}
			all = a.LastStable >= upper // whatever was aborted later began later
			return !all
		})
		if err != nil {
			return nil, segs[i], err
		}
	}
	slices.SortFunc(out, func(a, b segment.Aborted) int { return cmp.Compare(a.First, b.First) })
	return out, nil, nil
}

// txnIndexes checks, rebuilds, syncs and removes a log's .txnindex files, which list its aborted transactions.
type txnIndexes struct {
	log *Log
}

// check makes sure that s lists the transactions that its markers have aborted, and no others.
// The first call for a segment with an index file reads the segment's batches. With checkAbsence, so does
// the first call for a segment that was loaded without one and has not been compacted to its end.
func (x txnIndexes) check(s *segment.Segment, checkAbsence bool) error {
	if x.trimmedCorruptionEnd(s) > 0 {
		return nil // the index knows more than a replay would, unless confirm finds it wrong
	}
	return x.derive(s, checkAbsence)
}

// trimmedCorruptionEnd returns the end of the last corrupt range of s that lies below the local start, or 0. The
// operator has given up those records, and a replay can only begin after them.
func (x txnIndexes) trimmedCorruptionEnd(s *segment.Segment) (end protocol.Offset) {
	for _, bad := range x.log.corruption.ranges() {
		if bad.Base == s.Base() && bad.To <= x.log.start.local() {
			end = bad.To
		}
	}
	return end
}

// derive is check, also for a segment with corrupt records that were trimmed.
func (x txnIndexes) derive(s *segment.Segment, checkAbsence bool) error {
	l := x.log
	checkAbsence = checkAbsence && !x.whollyCleaned(s)
	right, differs, err := s.CheckAborted(checkAbsence, func() ([]segment.Aborted, error) {
		l.lockIO()
		replay, err := x.prepareReplay(s)
		l.unlockIO() // flushes go on while the batches are read
		if err != nil {
			return nil, err
		}
		derived, err := replay()
		return derived, l.corruption.corruptIn(l.corruption.segmentOf(err), err)
	})
	if err != nil || !differs {
		return err
	}
	l.lockIO()
	defer l.unlockIO()
	if l.Err() == nil && l.has(s) {
		// Compaction removes aborted batches, so an intact index can differ from what the rest implies.
		if l.cleaning.offset.Load() == neverCleaned {
			x.warnCorrupt(s)
		}
		s.ReplaceAborted(right)
	}
	return nil
}

func (x txnIndexes) whollyCleaned(s *segment.Segment) bool {
	l := x.log
	segs := *l.segments.Load()
	next := segmentAt(segs, s.Base()) + 1
	if next < len(segs) {
		return int64(segs[next].Base()) <= l.cleaning.offset.Load()
	}
	return l.end.Load() <= l.cleaning.offset.Load()
}

func (x txnIndexes) warnCorrupt(s *segment.Segment) {
	x.log.dir().logger().Warn("transaction index is corrupt; rebuilding it from the log",
		slog.String("partition", x.log.tp.String()), slog.Int64("base_offset", int64(s.Base())))
}

// repair rebuilds a transaction index that cannot be read.
func (x txnIndexes) repair(s *segment.Segment) error {
	l := x.log
	l.lockIO()
	defer l.unlockIO()
	if !l.has(s) {
		return nil // it was replaced: the caller looks at its successor
	}
	err := x.rebuild(s)
	return l.corruption.corruptIn(l.corruption.segmentOf(err), err)
}

// rebuild is repair for a caller that holds Log.ioLock, and handles a segment.CorruptionError.
func (x txnIndexes) rebuild(s *segment.Segment) error {
	x.warnCorrupt(s)
	replay, err := x.prepareReplay(s)
	if err != nil {
		return err
	}
	learnt, err := replay()
	if err == nil {
		s.ReplaceAborted(learnt)
	}
	return err
}

// prepareReplay loads the last producer snapshot before s, for which the caller holds Log.ioLock. It
// returns a function that derives the transaction index of s from the batches since.
func (x txnIndexes) prepareReplay(s *segment.Segment) (func() ([]segment.Aborted, error), error) {
	l := x.log
	l.mu.Lock()
	segs, end := *l.segments.Load(), protocol.Offset(l.end.Load())
	truncating := l.appending.paused
	l.mu.Unlock()
	i := slices.Index(segs, s)
	if i < 0 || l.Err() != nil {
		return nil, segment.ErrGone
	}
	if i+1 < len(segs) {
		end = segs[i+1].Base()
	}
	snapshots, err := snapshotFiles{l}.offsets()
	if err != nil {
		return nil, err
	}
	var (
		state  producer.State
		learnt abortedList
	)
	from := x.trimmedCorruptionEnd(s) // a transaction that is open there begins with its next batch
	if from == 0 {
		if from, err = (snapshotFiles{l}).stateBefore(snapshots, segs, s.Base(), &state); err != nil {
			return nil, err
		}
	}
	r := replayer{l: l, state: &state, segs: segs[:i+1], end: end, contiguous: l.gapFree(), truncating: truncating}
	r.in = func(o protocol.Offset) abortions {
		if o < s.Base() {
			return nil // of an earlier segment
		}
		return &learnt
	}
	return func() ([]segment.Aborted, error) {
		err := r.run(from)
		return learnt, err
	}, nil
}

// abortedList is the abortions of a segment, while its index is learnt anew.
type abortedList []segment.Aborted

func (l *abortedList) AddAborted(a segment.Aborted) { *l = append(*l, a) }

// sync makes the indexes durable. That must precede a producer snapshot, because no replay reads the markers before it.
func (x txnIndexes) sync() error {
	l := x.log
	if sabotage.On(sabotage.LoseAborted) {
		return nil
	}
	names := false
	for _, s := range *l.segments.Load() {
		created, err := s.SyncAborted()
		if err != nil {
			return err
		}
		names = names || created || s.HasAborted() // an append or a failed flush may have created the file
	}
	if names {
		return l.dir().fs.SyncDir(l.path()) // one name may survive a crash without the other
	}
	return nil
}

// truncate removes the transactions whose markers are at offset or later, and returns offset. If an index is corrupt,
// it returns that segment's base offset, from which a replay must rebuild it.
func (x txnIndexes) truncate(segs []*segment.Segment, offset protocol.Offset) (from protocol.Offset, err error) {
	for i := max(0, segmentAt(segs, offset)); i < len(segs); i++ {
		err := segs[i].CutAborted(offset)
		if isCorruptIndex(err) {
			x.log.dir().logger().Warn("transaction index is corrupt; rebuilding it from the log",
				slog.String("partition", x.log.tp.String()), slog.Int64("base_offset", int64(segs[i].Base())),
				slog.Any("error", err))
			return segs[i].Base(), nil
		}
		if err != nil {
			return 0, err
		}
	}
	return offset, nil
}

// truncateForReplay prepares the indexes for a replay that begins at from, with state. If one is corrupt, the replay
// must begin before its segment. It returns where the replay begins, and loads the state there.
func (x txnIndexes) truncateForReplay(
	segs []*segment.Segment, snapshots []protocol.Offset, from, end protocol.Offset, state *producer.State,
) (protocol.Offset, error) {
	if x.log.status.loaded.Load() {
		// After a truncation what the indexes say of the rest is right, and readers go by it meanwhile.
		_, err := x.truncate(segs, end)
		return from, err
	}
	for {
		begin, err := x.truncate(segs, from)
		if err != nil || begin == from {
			return from, err
		}
		if from, err = snapshotFiles(x).stateBefore(snapshots, segs, begin, state); err != nil {
			return 0, err
		}
	}
}

// remove deletes the transaction indexes of segments that were deleted.
func (x txnIndexes) remove(segs []*segment.Segment) error {
	l := x.log
	segs = slices.DeleteFunc(slices.Clone(segs), func(s *segment.Segment) bool { return !s.HasAbortedFile() })
	if len(segs) == 0 {
		return nil
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	for _, s := range segs {
		renamed, err := s.DeleteAborted()
		if err != nil {
			return err
		}
		l.dir().removeLater(l.config.Load().FileDeleteDelayMs, renamed...)
	}
	return nil
}
