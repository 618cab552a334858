package quorum

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// A vote, and the answer to an append, wait for the voter's disk. If the majority needs a voter whose disk is slower
// than the election timeout, every candidate gives up and every leader steps down before that voter has answered.
// Raft's timeout is fixed, so the machine multiplies it by a patience that doubles until an election succeeds.
//
// A leader is silent while it waits for its own disk. Followers with quick disks then elect another, as they should.
// If their disks are as slow, that would happen to each leader before its first commit. So a follower allows its
// leader twice the time that its own writes have lately taken.
//
// Raft's safety does not depend on any of these times.
const (
	maxPatience = 64
	// sickPatience is the least patience while the next failure would make the quorum depend on a sick voter.
	sickPatience = 8
	// stableTicks is how long a node follows one leader before it forgets its patience.
	stableTicks = uint64(10 * time.Second / tick)
)

// election is this node's part in choosing the active controller.
type election struct {
	failover failover
	preVote  *pb.Message // the last one that came

	state    raft.StateType
	changed  uint64 // the tick at which the state or the leader last changed
	patience uint64 // in election timeouts; 0 means 1
	writes   writeTimer

	applied    uint64 // as of the last tick
	progressed uint64 // the last tick at which entries had been applied, or none was waiting
}

// writeTimer tells how long this node's raft writes take from how late the next tick comes.
type writeTimer struct {
	nextTick    time.Time // as of the last tick
	term, index uint64    // the same
	patience    uint64    // that a leader with such writes needs
	expires     uint64    // the tick from which that no longer counts
}

// followerPatience must be called at each tick.
func (q *Machine) followerPatience() uint64 {
	w, term := &q.election.writes, q.node.BasicStatus().GetTerm()
	hasWritten := !w.nextTick.IsZero() && (term != w.term || q.lastIndex != w.index)
	if needed := patienceFor(q.nextTick.Sub(w.nextTick)); hasWritten && needed > 1 {
		w.patience, w.expires = min(needed, sickPatience), q.ticks+stableTicks
	}
	w.nextTick, w.term, w.index = q.nextTick, term, q.lastIndex
	if q.ticks >= w.expires {
		return 1
	}
	return w.patience
}

// patienceFor returns the patience that lasts for at least twice the given time.
func patienceFor(took time.Duration) uint64 { return uint64(2*max(took, 0)/(electionTicks*tick)) + 1 }

// noteState doubles the patience of a candidate that has timed out, and of a leader that has lost its majority.
func (q *Machine) noteState(state raft.StateType) {
	e := &q.election
	timedOut := e.state == raft.StateCandidate && state == raft.StatePreCandidate
	deserted := e.state == raft.StateLeader && state != raft.StateLeader && q.node.BasicStatus().GetTerm() == q.term
	if timedOut || deserted {
		e.patience = min(2*q.patience(), maxPatience)
	}
	e.state, e.changed = state, q.ticks
}

// noteCommit fits the patience of a leader to the time that the majority takes. It falls by half at most.
func (e *election) noteCommit(took time.Duration) {
	e.patience = min(max(patienceFor(took), e.patience/2), maxPatience)
}

func (q *Machine) patience() uint64 {
	patience := max(q.election.patience, 1)
	if !q.committed.HasUnfit() {
		return patience
	}
	voters := q.conf.GetVoters()
	fit := len(slices.DeleteFunc(slices.Clone(voters), q.isUnfit))
	if fit < len(voters) && fit-1 <= len(voters)/2 {
		return max(patience, sickPatience)
	}
	return patience
}

// tickRaft passes a tick on to raft, as far as the patience allows.
func (q *Machine) tickRaft() {
	e := &q.election
	every, asFollower := uint64(1), q.followerPatience()
	if q.applied != e.applied || q.applied == q.lastIndex {
		e.applied, e.progressed = q.applied, q.ticks
	}
	switch {
	case e.state == raft.StateLeader:
		q.keepSlowVotersActive()
	case e.state == raft.StateCandidate:
		every = q.patience()
	case q.leader != raft.None && q.ticks-e.changed >= stableTicks:
		e.patience = 1
	}
	if e.state != raft.StateLeader && q.isUnfit(q.RaftID()) {
		every = max(every, 3) // so that a healthy voter campaigns first
	} else if e.state == raft.StateFollower {
		every = asFollower
	}
	if q.ticks%every == 0 {
		q.node.Tick()
	}
}

// keepSlowVotersActive keeps raft from stepping down for lack of a majority until the patience has run out. The
// leader's ticks cannot be slowed, because they send its heartbeats. So it tells raft that voters have answered,
// in a message that confirms neither an entry nor a read.
//
// A leader that hears nothing at all of a voter's node has no reason to be patient: it may be the one that is cut off.
func (q *Machine) keepSlowVotersActive() {
	patience := q.patience()
	if patience == 1 || q.ticks%(electionTicks/2) != 0 {
		return
	}
	if !q.mayDecide() {
		patience = maxPatience // the first append of a term takes the most syncs, and another term would repeat them
	}
	// A voter that cannot hear the leader keeps asking for votes, so it is never silent. Only commits show a majority.
	if q.ticks-max(q.election.progressed, q.election.changed) >= patience*electionTicks {
		return
	}
	allAnswer := true
	for _, id := range slices.Concat(q.conf.GetVoters(), q.conf.GetVotersOutgoing()) {
		silent := q.ticks - max(q.activity.start, q.activity.members[id].at)
		if id == q.RaftID() || silent < electionTicks/2 {
			continue
		}
		allAnswer = false
		isLost := q.mayDecide() && q.sendsHeartbeats(id) && !q.hears(id)
		if isLost || silent >= patience*electionTicks {
			continue
		}
		answer := &pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &id, To: new(q.RaftID()), Term: new(q.term)}
		if err := q.node.Step(answer); err != nil {
			q.o.Logger.Debug("failed to keep a slow voter active", "error", err)
		}
	}
	if allAnswer && q.ticks%stableTicks == 0 {
		q.election.patience /= 2
	}
}

// sendsHeartbeats reports whether a member's node has a broker in service, whose heartbeats wait for no disk.
func (q *Machine) sendsHeartbeats(raftID uint64) bool {
	b := q.committed.Broker(q.nodeOf(raftID))
	return q.o.Liveness != nil && b != nil && !b.Fenced
}

// hears reports whether the leader has lately heard from a member, or from the broker on its node.
func (q *Machine) hears(raftID uint64) bool {
	if q.responds(raftID) {
		return true
	}
	if q.o.Liveness == nil {
		return false
	}
	_, at, known := q.o.Liveness.Applied(q.nodeOf(raftID))
	return known && q.now.Sub(at) < q.o.Liveness.SessionTimeout()*3/4
}

// HearsMajority reports whether this node leads, and has lately heard from a majority of the voters. A patient leader
// that has not may have been replaced.
func (q *Machine) HearsMajority() bool {
	if !q.leads {
		return false
	}
	heard := 0
	for _, id := range q.conf.GetVoters() {
		if q.hears(id) {
			heard++
		}
	}
	return heard > len(q.conf.GetVoters())/2
}
