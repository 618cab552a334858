package tier

// This file makes a leader's log agree with the entry that it has claimed. The bucket wins.

import (
	"fmt"
	"log/slog"
	"slices"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/sabotage"
	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

func (p *Partition) prepareReconcile() func() error {
	c, e, held, ownsInitial, t := p.claim, *p.entry.Load(), p.held, p.ownsInitial, p.currentTail()
	return func() error {
		l := p.lead.Leader.Log()
		logStart := l.LogStartOffset() // loads the log
		if err := l.Err(); err != nil {
			return err
		}
		// Another replica's initial upload is of no use, because replicas compact independently.
		abandoned := initial(&e) && !ownsInitial && l.LocalStartOffset() == logStart
		if abandoned {
			e, t = catalog.Entry{Start: e.Start, End: e.Start, LastEpoch: protocol.NoLeaderEpoch}, &tail{end: e.Start}
		}
		if err := p.reconcile(l, &e, held, t); err != nil {
			return err
		}
		first := e.End <= l.LogStartOffset() && l.MayHaveGaps()

		p.m.mu.Lock()
		defer p.m.mu.Unlock()
		c.reconciled, c.needsReset = true, !ownsInitial && (abandoned || first)
		p.held, p.backlog.stale = false, true
		if p.claim == c && !c.needsReset {
			p.ownsInitial = true
		}
		return nil
	}
}

// reconcile raises the log start offset to the entry's, and ends the hold. t is nil if the last
// footer has not been read: only a restart and lost markers need it.
func (p *Partition) reconcile(l *log.Log, e *catalog.Entry, held bool, t *tail) error {
	mismatch := disagreement(l, e)
	if mismatch != nil && !held {
		return failed(WaitDiverged,
			fmt.Errorf("%w; move the leadership to another replica, or restart this broker", mismatch))
	}
	salvages := held && p.needsSalvage(l, mismatch)
	if mismatch != nil {
		return p.restart(l, e, t, mismatch, salvages)
	}
	if start := agreedStart(l, e); start > l.LogStartOffset() {
		if err := p.lead.Leader.AdvanceLogStart(start); err != nil {
			return fmt.Errorf("advance the log start offset to %d: %w", start, err)
		}
	}
	if !held {
		return nil
	}
	if salvages {
		return p.awaitSalvage(e)
	}
	producers, err := l.Producers()
	if err != nil {
		return err
	}
	undecided := withoutMarker(producers, e)
	if len(undecided) > 0 && (t == nil || t.lost != nil) {
		return p.awaitTail(true)
	}
	return p.lead.Leader.Confirm(nil, markers(undecided, t))
}

// disagreement returns why the log cannot continue the bucket, or nil if it can.
func disagreement(l *log.Log, e *catalog.Entry) error {
	if end := l.LogEndOffset(); end < e.End {
		return fmt.Errorf("the log ends at offset %d, and tiered storage at %d", end, e.End)
	}
	if e.LastEpoch < 0 || sabotage.On(sabotage.TierIgnoresDivergence) {
		return nil
	}
	epochs := l.LeaderEpochs()
	last := checkpoint.EpochBefore(epochs, e.End)
	if last >= 0 && last != e.LastEpoch {
		return fmt.Errorf("offset %d has leader epoch %d in the log, and %d in tiered storage",
			e.End-1, last, e.LastEpoch)
	}
	// A restart discards the records after End, so an unknown epoch is no reason for one, unless the
	// next known one is too old.
	if last < 0 && len(epochs) > 0 && epochs[0].Epoch < e.LastEpoch {
		return fmt.Errorf("offset %d has leader epoch %d in the log, and tiered storage ends at %d in epoch %d",
			epochs[0].Start, epochs[0].Epoch, e.End, e.LastEpoch)
	}
	return nil
}

// agreedStart returns the lowest log start offset that the entry allows. It passes records that are
// neither in the bucket nor in the log only if the operator discarded them by switching tiering
// off.
func agreedStart(l *log.Log, e *catalog.Entry) protocol.Offset {
	if discarded := min(e.Discarded, l.LocalStartOffset()); discarded > e.End {
		return discarded
	}
	return e.Start
}

// restartedStart returns the log start offset after a restart. The log's own counts only if it lies in
// the bucket's history: the deletion of other records says nothing about those of the bucket.
func restartedStart(l *log.Log, e *catalog.Entry, t *tail) protocol.Offset {
	start := l.LogStartOffset()
	if start <= e.Start || start >= e.End {
		return e.Start
	}
	// An empty log has kept the epoch of the record before its start.
	own := checkpoint.EpochBefore(l.LeaderEpochs(), start+1)
	if own >= 0 && (own == checkpoint.EpochBefore(t.epochs, start) || own == checkpoint.EpochBefore(t.epochs, start+1)) {
		return start
	}
	return e.Start
}

// restart replaces the log by one that begins at the tiered end. That ends the hold, unless the journal's tail is to
// follow.
func (p *Partition) restart(l *log.Log, e *catalog.Entry, t *tail, reason error, salvages bool) (err error) {
	if t == nil {
		return p.awaitTail(false)
	}
	if may := p.m.o.MayRestart; may != nil && !may(l) {
		return errOvertaken // the custodian reports a long wait
	}
	var state producer.State
	if len(t.producers) > 0 {
		if err := state.Load(t.producers); err != nil {
			return failed(WaitDamaged, fmt.Errorf("read the producer snapshot at offset %d: %w", e.End, err))
		}
	}
	r := &log.Restart{LogStart: restartedStart(l, e, t), Offset: e.End, Producers: t.producers}
	r.Epochs = epochsBetween(t.epochs, min(r.LogStart, r.Offset-1), r.Offset)
	end, report := l.LogEndOffset(), p.m.o.Logger.Warn
	if end == l.LogStartOffset() { // the log was empty, as every log is after a restore
		report = p.m.o.Logger.Info
	}
	if salvages {
		err = p.lead.Leader.Rebuild(func(l *log.Log) error { return l.RestartAt(*r) })
	} else {
		err = p.lead.Leader.Confirm(r, markers(withoutMarker(state.Describe(), e), t))
	}
	if err != nil {
		return fmt.Errorf("restart the log at offset %d: %w", e.End, err)
	}
	p.m.metrics.restarts.Inc()
	report("restarted the log at the end of tiered storage", slog.String("partition", p.name.String()),
		slog.Int64("tiered_end", int64(e.End)), slog.Int64("previous_log_end_offset", int64(end)),
		slog.Any("reason", reason))
	if salvages {
		return p.awaitSalvage(e)
	}
	return nil
}

// epochsBetween returns the part of an epoch history that concerns the offsets [from, to).
func epochsBetween(epochs []checkpoint.Epoch, from, to protocol.Offset) []checkpoint.Epoch {
	var part []checkpoint.Epoch
	for _, e := range epochs {
		if e.Start <= from {
			part, e.Start = part[:0], from
		}
		if e.Start < to {
			part = append(part, e)
		}
	}
	return part
}

// withoutMarker returns the producers whose open transaction has been uploaded in part. Uploads
// stop at the last stable offset, so such a transaction was decided, and the log has lost its
// marker. That does not hold for an End that a Trim has raised, which has no epoch.
func withoutMarker(producers []producer.Info, e *catalog.Entry) []producer.Info {
	return slices.DeleteFunc(producers, func(p producer.Info) bool {
		return p.TxnFirst < 0 || p.TxnFirst >= e.End || len(e.Ranges) == 0 && e.LastEpoch < 0
	})
}

// markers ends the producers' transactions as the last footer says. If every object has been
// trimmed, their first records and their outcomes are gone, and the rest is aborted.
func markers(producers []producer.Info, t *tail) []log.TransactionEnd {
	var ends []log.TransactionEnd
	for _, p := range producers {
		aborted := t.trimmed ||
			slices.ContainsFunc(t.aborted, func(a segment.Aborted) bool { return a.ProducerID == p.ID })
		ends = append(ends, log.TransactionEnd{
			ProducerID: p.ID, ProducerEpoch: p.Epoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0), Commit: !aborted,
		})
	}
	return ends
}
