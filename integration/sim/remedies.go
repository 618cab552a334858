package sim

import (
	"slices"
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

// This file has the two results of an accepted loss that block the sweep until an operator acts.

// diskReturned notes the pointers on a disk that the sweep could not ask, because it was in no node.
func (d *diskless) diskReturned(n *node) {
	if d == nil {
		return
	}
	for l := range d.s.tiers.ledgers() {
		segments, err := l.segments(n, 0)
		d.s.fail(err)
		for _, b := range segments {
			for h := range batchesOf(b) {
				l.archive.returned[spot{h.LeaderEpoch, h.BaseOffset}] = true
			}
		}
	}
}

// mayDangle tells whether a pointer has come back on such a disk, and is no part of the history that must be kept.
func (l *ledger) mayDangle(h *batch.Header) bool {
	at := spot{h.LeaderEpoch, h.BaseOffset}
	kept := !l.mayLose(at.epoch) && l.certain(at.offset) && l.known[at.offset].epoch == at.epoch
	return l.archive.returned[at] && !kept
}

// applyRemedies plays the operator of the partitions that have lost records. It goes on after the faults.
func (d *diskless) applyRemedies() {
	s := d.s
	s.after(time.Second, d.applyRemedies)
	for l := range s.tiers.ledgers() {
		p := l.newest()
		if !l.hasLost() || p == nil || p.Leader == protocol.NoBroker || !s.nodes[p.Leader-1].up {
			continue
		}
		r := s.nodes[p.Leader-1].replicas
		if part, err := r.manager.Leader(l.topic.id, l.partition); err == nil && s.now >= r.n.busyUntil {
			r.do(func() {
				l.abortHanging(part)
				l.deleteDangling(r.n, part)
			})
		}
	}
}

// abortHanging aborts the open transactions of producer ids that are no longer in use. Their markers were lost.
func (l *ledger) abortHanging(part *replica.Partition) {
	producers, err := part.Producers()
	if err != nil {
		return // the next round finds the leader
	}
	for _, info := range producers {
		uses := func(p *producer) bool { return p.id == info.ID && p.values != nil }
		if info.TxnFirst < 0 || slices.ContainsFunc(l.s.data.producers, uses) {
			continue
		}
		err := part.EndTransaction(log.TransactionEnd{ProducerID: info.ID, ProducerEpoch: info.Epoch}, new(log.AppendInfo))
		l.s.say("the hanging transaction at offset %d of %s is aborted: %v", info.TxnFirst, l, err)
		l.s.cover.HangingTransactions++
	}
}

// deleteDangling deletes a leader's records up to its last pointer to a deleted object.
func (l *ledger) deleteDangling(n *node, part *replica.Partition) {
	if len(l.archive.returned) == 0 {
		return
	}
	files, err := l.files(n)
	l.s.fail(err)
	for h, b := range batchesOf(files) {
		if end := h.NextOffset(); end > max(l.archive.entry.End, part.Offsets().LogStart) && l.s.diskless.dangles(h, b) &&
			l.mayDangle(h) {
			_, err := part.DeleteRecords(end)
			l.s.say("%d deletes the records of %s before %d, whose object is gone: %v", n.number, l, end, err)
			l.archive.requested = max(l.archive.requested, end)
			l.s.cover.DanglingPointers++
		}
	}
}
