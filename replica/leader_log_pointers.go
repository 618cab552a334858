package replica

// This file is what the journal needs of a partition that may hold pointer batches.

import (
	"fmt"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// History returns a lower bound of the tiered end, and the log's leader epochs.
//
// Errors: those of a LeaderLog, and one while the replica has heard of no tiered end since it started.
func (l *LeaderLog) History() (tiered protocol.Offset, epochs []checkpoint.Epoch, err error) {
	p := l.partition
	announced := p.announcement() != nil
	tiered, epochs = p.log.TierState().End, p.log.LeaderEpochs()
	if _, err = l.now(); err == nil && !announced && tiered <= p.log.LocalStartOffset() {
		err = fmt.Errorf("the leader of %s has not learned the tiered end yet", p.log.TopicPartition())
	}
	return tiered, epochs, err
}

// PointerEnd is log.Log.PointerEnd. It works whether or not the replica leads.
func (l *LeaderLog) PointerEnd() (protocol.Offset, error) { return l.partition.log.PointerEnd() }

// ReadUnresolved is Read for the local log below limit, and returns pointer batches as they are stored.
func (l *LeaderLog) ReadUnresolved(from, limit protocol.Offset, buf []byte) (batches []byte, err error) {
	var found log.ReadResult
	o := log.ReadOptions{From: from, MaxBytes: cap(buf), AtLeastOne: true, Checked: true, Unresolved: true}
	if err = l.partition.log.Fetch(o, limit, &found); err == nil && found.Range.Source != nil {
		batches, err = found.AppendBatches(buf[:0])
	}
	if _, ended := l.now(); ended != nil { // the batches may be another leader's
		return nil, ended
	}
	return batches, err
}
