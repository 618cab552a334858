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

// ReadCommitted is Read for a consumer with isolation.level=read_committed, whose limit is the last stable offset: it also lists the transactions that were aborted and have records in the range, by first offset.
func (l *Log) ReadCommitted(from, limit protocol.Offset, maxBytes int, atLeastOne bool, out *Range) (aborted []protocol.AbortedTransaction, err error) {
	return l.runCommitted(&query{from: from, limit: limit, maxBytes: maxBytes, atLeastOne: atLeastOne}, out)
}

// runCommitted executes q and lists the aborted transactions of its range.
func (l *Log) runCommitted(q *query, out *Range) (aborted []protocol.AbortedTransaction, err error) {
	for try := 1; ; try++ {
		segs := l.segments.Load()
		if err := l.run(q, out); err != nil || out.Source == nil {
			return nil, err
		}
		all, bad, err := abortedIn(*segs, q.from, out.Next)
		// Compaction removes what was aborted, and forgets it: records of before it and a list of after it do not go together.
		if l.segments.Load() == segs && err == nil {
			for _, a := range all {
				aborted = append(aborted, protocol.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
			return aborted, nil
		}
		out.Source.Release()
		*out = Range{}
		if damagedIndex(err) && try < lookAgain {
			err = l.relearnAborted(bad)
		}
		if err != nil && (try >= lookAgain || !gone(err)) {
			return nil, storageError(err)
		}
	}
}

// damagedIndex tells whether err is about a transaction index, which can be learnt from the batches. Somebody may have removed it.
func damagedIndex(err error) bool {
	return errors.Is(err, segment.ErrAborted) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist)
}

// abortedIn lists the transactions that were aborted and have records in [from, upper), by first offset. Their markers may lie far behind the range. An error is that of the segment bad.
func abortedIn(segs []*segment.Segment, from, upper protocol.Offset) (out []segment.Aborted, bad *segment.Segment, err error) {
	all := false
	for i := max(0, segmentAt(segs, from)); i < len(segs) && !all; i++ {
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

// relearnAborted makes a transaction index anew that is damaged: from the last producer snapshot before its segment, and the batches since.
func (l *Log) relearnAborted(s *segment.Segment) error {
	l.takeTurn()
	defer l.endTurn()
	segs := *l.segments.Load()
	i := slices.Index(segs, s)
	if i < 0 {
		return nil // it was replaced: the caller looks at its successor
	}
	l.dir().logger().Warn("transaction index is corrupt; rebuilding it from the log",
		slog.String("partition", l.tp.String()), slog.Int64("base_offset", int64(s.Base())))
	snapshots, err := l.snapshotOffsets()
	if err != nil {
		return err
	}
	var state producer.State
	from := l.stateBefore(snapshots, segs, s.Base(), &state)
	end := protocol.Offset(l.end.Load())
	if i+1 < len(segs) {
		end = segs[i+1].Base()
	}
	var learnt abortedList
	r := replayer{l: l, state: &state, segs: segs, end: end, in: func(o protocol.Offset) abortions {
		if o < s.Base() {
			return nil // of another segment, whose index is not damaged
		}
		return &learnt
	}}
	if err = r.run(from); err == nil {
		s.ReplaceAborted(learnt)
	}
	return err
}

// abortedList is the abortions of a segment, while its index is learnt anew.
type abortedList []segment.Aborted

func (l *abortedList) AddAborted(a segment.Aborted) { *l = append(*l, a) }

// stateBefore loads the newest producer snapshot that is not past offset, and returns where it stands; without one that is the log's first batch.
func (l *Log) stateBefore(snapshots []protocol.Offset, segs []*segment.Segment, offset protocol.Offset, state *producer.State) protocol.Offset {
	*state = producer.State{}
	for _, at := range slices.Backward(snapshots) {
		if at <= offset && l.loadSnapshot(at, state) {
			return at
		}
	}
	return segs[0].Base()
}
