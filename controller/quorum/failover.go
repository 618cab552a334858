package quorum

import (
	"slices"

	"go.etcd.io/raft/v3"
)

const (
	campaignTicks = 6 // for one voter's campaign: two round trips and two flushes of a modest disk
	maxCampaigns  = 3 // of each voter; then raft's own timeout takes over
)

// failover is the election after a leader's process is known to be gone. The voters campaign one after the other, so
// that they do not split the vote.
type failover struct {
	gone   uint64 // that leader, or 0
	term   uint64
	ticks  int // until this node's next campaign
	every  int // ticks between its campaigns
	rounds int // campaigns left
}

// Forget reports that a node's process is gone: its connections were reset and then refused. If it led, an election
// starts at once. A false alarm is harmless: the other voters still hear the leader, whose next heartbeat ends it.
func (q *Machine) Forget(raftID uint64) {
	if raftID == raft.None || q.leader != raftID || q.leads {
		return
	}
	if err := q.node.ForgetLeader(); err != nil {
		q.o.Logger.Debug("failed to clear the raft leader", "error", err)
		return
	}
	q.o.Logger.Info("active controller is down; starting an election", "node", q.nodeOf(raftID), "raft_id", raftID)
	successors := slices.Sorted(slices.Values(q.conf.GetVoters()))
	successors = slices.DeleteFunc(successors, func(id uint64) bool { return id == raftID })
	slices.SortStableFunc(successors, func(a, b uint64) int { return compareBool(q.isUnfit(a), q.isUnfit(b)) })
	rank := slices.Index(successors, q.RaftID())
	if rank < 0 {
		return
	}
	term := q.node.BasicStatus().GetTerm()
	q.election.failover = failover{
		gone: raftID, term: term, ticks: 1 + rank*campaignTicks, every: len(successors) * campaignTicks, rounds: maxCampaigns,
	}
	if m := q.election.preVote; m.GetTerm() > term {
		q.Step(m) // it came before we knew, and was ignored
	}
	q.tickFailover()
}

// tickFailover campaigns when this node's time has come. It stops at the first sign of a leader or another election.
func (q *Machine) tickFailover() {
	s := &q.election.failover
	if s.gone == raft.None {
		return
	}
	status := q.node.BasicStatus()
	if status.Lead != raft.None || status.GetTerm() != s.term || s.rounds == 0 {
		*s = failover{}
		return
	}
	if s.ticks--; s.ticks > 0 {
		return
	}
	s.ticks, s.rounds = s.every, s.rounds-1
	if err := q.node.Campaign(); err != nil {
		q.o.Logger.Debug("failed to start a raft election", "error", err)
	}
}
