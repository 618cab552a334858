package log

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"

	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

// ReadCommitted is Fetch for a consumer with isolation.level=read_committed, whose limit is the last stable offset.
// It also lists the transactions that were aborted and have records in the range, by first offset.
func (l *Log) ReadCommitted(from, limit protocol.Offset, maxBytes int, atLeastOne bool, out *Range) (aborted []protocol.AbortedTransaction, err error) {
	var found ReadResult
	err = l.Fetch(ReadOptions{From: from, MaxBytes: maxBytes, AtLeastOne: atLeastOne, Isolation: 1}, limit, &found)
	*out = found.Range
	return found.Aborted, err
}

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
			err = l.relearnAborted(bad)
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
		if bad, err := q.log.confirmAborted(segs, span, q.limit); err != nil {
			return nil, bad, err
		}
	}
	var check func(*segment.Segment) error
	if q.checked {
		// Doubting the absence of every later index would mean reading the rest of the log.
		check = func(s *segment.Segment) error { return q.log.checkAborted(s, s == q.segment) }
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
		bad, err := l.confirmAborted(*segs, offsetSpan{from, to}, to) // a marker may lie in a later segment
		if err == nil {
			check := func(s *segment.Segment) error { return l.checkAborted(s, s.Base() < to) }
			all, bad, err = abortedIn(*segs, from, to, check)
		}
		if err == nil {
			err = l.confirmBelowCorruption(*segs, offsetSpan{from, to}, all)
		}
		if err == nil && l.segments.Load() == segs {
			return all, nil
		}
		if bad != nil && isCorruptIndex(err) && try < maxReadAttempts {
			err = l.relearnAborted(bad)
		}
		if err != nil && (try >= maxReadAttempts || !gone(err)) {
			return nil, storageError(err)
		}
	}
}

// isCorruptIndex tells whether err is about a transaction index, which can be learnt from the batches. Somebody may
// have removed it.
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

// checkAborted makes sure that s lists the transactions that its markers have aborted, and no others.
// The first call for a segment with an index file reads the segment's batches. With checkAbsence, so does
// the first call for a segment that was loaded without one and has not been compacted to its end.
func (l *Log) checkAborted(s *segment.Segment, checkAbsence bool) error {
	if l.trimmedCorruptionEnd(s) > 0 {
		return nil // the index knows more than a replay would, unless confirmAborted finds it wrong
	}
	return l.deriveAborted(s, checkAbsence)
}

// trimmedCorruptionEnd returns the end of the last corrupt range of s that lies below the local start, or 0. The
// operator has given up those records, and a replay can only begin after them.
func (l *Log) trimmedCorruptionEnd(s *segment.Segment) (end protocol.Offset) {
	for _, bad := range l.corruption.ranges() {
		if bad.Base == s.Base() && bad.To <= l.start.local() {
			end = bad.To
		}
	}
	return end
}

// deriveAborted is checkAborted, also for a segment with corrupt records that were trimmed.
func (l *Log) deriveAborted(s *segment.Segment, checkAbsence bool) error {
	checkAbsence = checkAbsence && !l.whollyCleaned(s)
	right, differs, err := s.CheckAborted(checkAbsence, func() ([]segment.Aborted, error) {
		l.lockIO()
		replay, err := l.prepareAbortedReplay(s)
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
			l.warnOfAbortedIndex(s)
		}
		s.ReplaceAborted(right)
	}
	return nil
}

func (l *Log) whollyCleaned(s *segment.Segment) bool {
	segs := *l.segments.Load()
	next := segmentAt(segs, s.Base()) + 1
	if next < len(segs) {
		return int64(segs[next].Base()) <= l.cleaning.offset.Load()
	}
	return l.end.Load() <= l.cleaning.offset.Load()
}

func (l *Log) warnOfAbortedIndex(s *segment.Segment) {
	l.dir().logger().Warn("transaction index is corrupt; rebuilding it from the log",
		slog.String("partition", l.tp.String()), slog.Int64("base_offset", int64(s.Base())))
}

// relearnAborted rebuilds a transaction index that cannot be read.
func (l *Log) relearnAborted(s *segment.Segment) error {
	l.lockIO()
	defer l.unlockIO()
	if !l.has(s) {
		return nil // it was replaced: the caller looks at its successor
	}
	err := l.rebuildAborted(s)
	return l.corruption.corruptIn(l.corruption.segmentOf(err), err)
}

// rebuildAborted is relearnAborted for a caller that holds Log.ioLock, and handles a segment.CorruptionError.
func (l *Log) rebuildAborted(s *segment.Segment) error {
	l.warnOfAbortedIndex(s)
	replay, err := l.prepareAbortedReplay(s)
	if err != nil {
		return err
	}
	learnt, err := replay()
	if err == nil {
		s.ReplaceAborted(learnt)
	}
	return err
}

// prepareAbortedReplay loads the last producer snapshot before s, for which the caller holds Log.ioLock. It
// returns a function that derives the transaction index of s from the batches since.
func (l *Log) prepareAbortedReplay(s *segment.Segment) (func() ([]segment.Aborted, error), error) {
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
	snapshots, err := l.snapshotOffsets()
	if err != nil {
		return nil, err
	}
	var (
		state  producer.State
		learnt abortedList
	)
	from := l.trimmedCorruptionEnd(s) // a transaction that is open there begins with its next batch
	if from == 0 {
		if from, err = l.stateBefore(snapshots, segs, s.Base(), &state); err != nil {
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

// stateBefore loads the newest producer snapshot that is not past offset, and returns its offset. Without
// one it returns the base offset of the first segment.
func (l *Log) stateBefore(
	snapshots []protocol.Offset, segs []*segment.Segment, offset protocol.Offset, state *producer.State,
) (protocol.Offset, error) {
	*state = producer.State{}
	for _, at := range slices.Backward(snapshots) {
		if at > offset {
			continue
		}
		found, err := l.loadSnapshot(at, state)
		if found && at < segs[0].Base() {
			state.Decided(segs[0].Base()) // retention may have deleted the markers of its open transactions
		}
		if found || err != nil {
			return at, err
		}
	}
	return segs[0].Base(), nil
}
