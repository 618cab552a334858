package tier

// This file completes the log of a held leader that may lack committed records, from the journal's tails. One job
// serves all partitions that wait, because each object of the journal holds the tails of many.
//
// Each step leaves a log from which a later leadership can go on. Nothing of the leader's own epoch is written
// before the tail is complete, so the log's latest epoch tells whether that has happened (image.LossEpoch).

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/sabotage"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// minSalvagePause is the least time between two readings of the journal, during which more partitions get ready.
const minSalvagePause = 500 * time.Millisecond

// Offsets are those from From up to Next.
type Offsets struct{ From, Next protocol.Offset }

// salvageState is a leadership's progress. Manager.mu guards it.
type salvageState struct {
	needed  bool // the log is known to be suspect, even if a restart has since removed the evidence
	waiting bool // for the job
	done    bool
	lost    Offsets // that the journal knows to be committed, and does not have
}

// salvageQueue is guarded by Manager.mu.
type salvageQueue struct {
	waiting   []*salvage
	running   bool
	notBefore time.Time
}

// salvage is one partition's part of the job.
type salvage struct {
	p     *Partition
	entry catalog.Entry // with which the log agrees

	last     journal.Position // zero unless the log is to have that history
	unmarked bool             // the journal knows nothing about the partition
	from     protocol.Offset  // the log's end before the first batch
	refused  bool             // the log has refused a batch, and gets no more
	lost     Offsets
	err      error
}

// needsSalvage tells whether a held leadership has to wait for the journal. A log that has records, and does not
// continue the bucket, is suspect whatever the metadata says.
func (p *Partition) needsSalvage(l *log.Log, mismatch error) bool {
	if p.m.o.Journal == nil || !l.Config().Diskless.Pointers || sabotage.On(sabotage.TierIgnoresTails) {
		return false
	}
	suspect := p.lead.LossEpoch > 0 && l.LatestEpoch() < p.lead.LossEpoch || mismatch != nil && l.LogEndOffset() > 0
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.salvage.needed = p.salvage.needed || suspect
	return p.salvage.needed && !p.salvage.done
}

// awaitSalvage ends a reconcile job, which is repeated after the journal has been read.
func (p *Partition) awaitSalvage(e *catalog.Entry) error {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.salvage.waiting = true
	p.m.salvages.waiting = append(p.m.salvages.waiting, &salvage{p: p, entry: *e})
	return errOvertaken
}

// prepareSalvage returns the job if it is due, or nil. The caller holds mu.
func (m *Manager) prepareSalvage(now time.Time) func() {
	q := &m.salvages
	if q.running || len(q.waiting) == 0 || now.Before(q.notBefore) {
		return nil
	}
	all := slices.DeleteFunc(q.waiting, func(s *salvage) bool { return s.p.closed })
	if q.waiting = nil; len(all) == 0 {
		return nil
	}
	q.running = true
	return func() { m.finishSalvage(all, m.runSalvage(all)) }
}

// runSalvage returns an error of the store. Each partition's own error is in its part.
func (m *Manager) runSalvage(all []*salvage) error {
	view, err := m.o.Journal(m.ctx) // after these leaderships have begun, so it has their predecessors' last marks
	if err != nil {
		return err
	}
	parts, starts := map[protocol.TopicIDPartition]*salvage{}, map[protocol.TopicIDPartition]journal.TailStart{}
	for _, s := range all {
		if s.err = s.begin(view); s.err == nil && s.from < s.last.HighWatermark {
			id := s.p.lead.Partition
			parts[id], starts[id] = s, journal.TailStart{Name: s.p.name.String(), From: s.from}
		}
	}
	err = view.ReplayTails(m.ctx, starts, func(batches journal.TailBatches) error {
		for _, s := range all {
			if id := s.p.lead.Partition; parts[id] == s && len(batches[id]) > 0 && s.err == nil && !s.refused {
				s.err = s.extend(batches[id])
			}
		}
		return m.ctx.Err()
	})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, (*salvage).incomplete) {
		// Only the cluster that owns the prefix can tell that an object is lost.
		if _, err := m.o.Owner.Confirm(m.ctx); err != nil {
			for _, s := range all {
				if s.incomplete() {
					s.err = failed(WaitStore, err)
				}
			}
		}
	}
	for _, problem := range view.Problems {
		m.o.Logger.Warn("the journal is damaged, so a new leader may lack diskless records", "problem", problem)
	}
	for _, s := range all {
		if s.err == nil {
			s.err = s.end()
		}
	}
	return nil
}

func (m *Manager) finishSalvage(all []*salvage, storeErr error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.salvages.running, m.salvages.notBefore = false, now.Add(minSalvagePause)
	for _, s := range all {
		if storeErr != nil {
			s.err = failed(WaitStore, fmt.Errorf("read the records that are not tiered from the journal: %w", storeErr))
		}
		p := s.p
		p.salvage.waiting, p.salvage.done, p.salvage.lost = false, s.err == nil, s.lost
		if p.ctx.Err() == nil {
			p.recordOutcome(reconcileJob, s.err, now)
		}
		p.plan(now)
	}
}

// begin makes the log a prefix of the one that the journal has marked last, with the same start offset. It leaves
// the log alone if that, or the bucket, is newer than the mark.
func (s *salvage) begin(view *journal.View) error {
	last, marked := view.Position(s.p.lead.Partition)
	s.unmarked = !marked
	// A mark of this epoch or a later one is from another cluster, which has had the store for a time.
	if !last.Continues(s.entry.End, s.entry.LastEpoch) || last.LatestEpoch() >= s.p.lead.Epoch {
		return nil
	}
	leader := s.p.lead.Leader
	err := leader.Rebuild(func(l *log.Log) error {
		if l.LatestEpoch() > last.LatestEpoch() {
			return nil
		}
		s.last = last
		own := Offsets{max(s.entry.End, l.LocalStartOffset()), min(l.LogEndOffset(), last.HighWatermark)}
		if at, found := divergence(l.LeaderEpochs(), last.Epochs, own); found {
			if err := l.Truncate(at); err != nil {
				return err
			}
		}
		start := min(last.LogStart, last.HighWatermark)
		if start > l.LogEndOffset() {
			return l.RestartAt(log.Restart{LogStart: start, Offset: start, Epochs: last.Epochs})
		}
		return l.AdvanceLogStart(start)
	})
	s.from = leader.Log().LogEndOffset()
	return err
}

// divergence returns the first of some offsets for which two histories have different leader epochs.
func divergence(a, b []checkpoint.Epoch, among Offsets) (at protocol.Offset, found bool) {
	at = among.Next
	for _, e := range slices.Concat(a, b) {
		offset := max(e.Start, among.From)
		inA, inB := checkpoint.EpochBefore(a, offset+1), checkpoint.EpochBefore(b, offset+1)
		if inA >= 0 && inB >= 0 && inA != inB {
			at = min(at, offset)
		}
	}
	return at, at < among.Next
}

// extend appends the next batches of the tail. It does not look for their shared objects: a missing one is reported
// like any other, and costs only its own records.
func (s *salvage) extend(batches []byte) error {
	err := s.p.lead.Leader.Rebuild(func(l *log.Log) error {
		var first batch.Header
		if err := batch.ParseHeader(batches, &first); err != nil {
			return err
		}
		start := l.LogStartOffset()
		if base := first.BaseOffset; base < start && start == l.LogEndOffset() { // the log starts within the batch
			if err := l.RestartAt(log.Restart{LogStart: base, Offset: base, Epochs: s.last.Epochs}); err != nil {
				return err
			}
		}
		if err := l.Append(batches, log.AppendOptions{Origin: log.Replica}, new(log.AppendInfo)); err != nil {
			return err
		}
		return l.AdvanceLogStart(start)
	})
	if errors.Is(err, kerr.CorruptMessage) || errors.Is(err, kerr.OffsetOutOfRange) { // no retry would help
		s.p.m.o.Logger.Warn("the journal has batches that do not fit the log",
			slog.String("partition", s.p.name.String()), slog.Any("error", err))
		s.refused = true
		return nil
	}
	return err
}

// incomplete tells whether the journal seems to lack something.
func (s *salvage) incomplete() bool {
	return s.err == nil && (s.unmarked || s.p.lead.Leader.Log().LogEndOffset() < s.last.HighWatermark)
}

// end fills the committed offsets that are still missing with empty batches, so that no other record gets them. A
// mirror copies them from its source again.
func (s *salvage) end() error {
	p, logger := s.p, s.p.m.o.Logger.With(slog.String("partition", s.p.name.String()))
	return p.lead.Leader.Rebuild(func(l *log.Log) error {
		lost := Offsets{l.LogEndOffset(), s.last.HighWatermark}
		if s.last.HighWatermark > 0 && lost.From > s.from {
			logger.Info("took records that were not tiered from the journal",
				slog.Int64("from", int64(s.from)), slog.Int64("log_end_offset", int64(lost.From)))
		}
		if lost.From >= lost.Next || l.Config().Copied() {
			return nil
		}
		logger.Error("committed records are lost: neither the new leader nor the object store has them; "+
			"their offsets stay unused", slog.Int64("first_offset", int64(lost.From)),
			slog.Int64("last_offset", int64(lost.Next-1)))
		padding := log.Padding(lost.From, lost.Next, nil)
		for b := range slices.Chunk(padding, batch.HeaderSize) {
			var h batch.Header
			if err := batch.ParseHeader(b, &h); err != nil {
				return err
			}
			batch.Place(b, h.BaseOffset, p.lead.Epoch)
			if err := l.Append(b, log.AppendOptions{Origin: log.Replica}, new(log.AppendInfo)); err != nil {
				return err
			}
		}
		s.lost = lost
		return nil
	})
}
