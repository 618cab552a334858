package replica

import (
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// StartVerification is log.Log.StartVerification on the leader.
//
// Errors: NOT_LEADER_OR_FOLLOWER, and those of the log.
func (p *Partition) StartVerification(h *batch.Header) (log.Guard, error) {
	if _, err := p.leads(protocol.NoLeaderEpoch); err != nil {
		return 0, err
	}
	return p.log.StartVerification(h)
}

// EndTransaction is Append with acks=all for a transaction's marker.
//
// Errors: TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH, and those of Append.
func (p *Partition) EndTransaction(e log.TransactionEnd, info *log.AppendInfo) error {
	epoch, err := p.leads(protocol.NoLeaderEpoch)
	if err != nil {
		return err
	}
	return p.endIn(epoch, e, false, info)
}

// endIn is appendIn for a marker.
func (p *Partition) endIn(epoch protocol.LeaderEpoch, e log.TransactionEnd, callerFlushes bool, info *log.AppendInfo) error {
	if p.flags.has(belowMinISR) {
		return p.errNotEnoughReplicas()
	}
	if err := p.log.EndTransaction(e, epoch, info); err != nil {
		if now := p.currentEpoch(); now != epoch && p.leadsSince(epoch, now) {
			return p.endIn(now, e, callerFlushes, info)
		}
		return p.failed(epoch, err)
	}
	p.noteAppend(info)
	p.requestFlush(callerFlushes)
	return nil
}

// failed is the error of an append in a leader epoch.
func (p *Partition) failed(epoch protocol.LeaderEpoch, err error) error {
	if p.currentEpoch() != epoch {
		return p.notLeader() // the log's own error would mislead
	}
	return err
}
