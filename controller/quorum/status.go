package quorum

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Status is the quorum as one of its nodes sees it.
type Status struct {
	RaftID uint64
	Leader uint64 // raft id; 0: not known
	Leads  bool   // it is this node, and it decides
	// Indexes are offsets of the metadata log.
	Term, Commit, Applied, LastIndex uint64
	// Changing says that a change of the members is in the log and not at its end.
	Changing bool
	Members  []Member // by raft id; as far as applied
}

// Member is one node of the quorum.
type Member struct {
	RaftID uint64
	Role   Role // in a joint configuration that which it will have
	// Leaving says that it is a voter until the joint configuration ends, and not after.
	Leaving bool

	// What follows is known to the leader only.

	Match  uint64 // the last index known to be on its disk
	Next   uint64 // the next one to be sent to it
	Active bool   // it has responded within the last two election timeouts
	// Following says that it gets entries as they come: raft neither probes it nor sends it a snapshot.
	Following bool
	// Silent is the time since its last message or the start of this leadership, in ticks of the leader.
	Silent time.Duration
	// Heard says that it has responded during this leadership.
	Heard bool
	// Caught says that it has had the leader's whole log, and Behind how long ago. As in Apache Kafka, a member that has
	// all that existed at its previous response was caught up then.
	Caught bool
	Behind time.Duration
}

// Status tells how the quorum is. It allocates.
func (q *Machine) Status() Status {
	rs := q.node.Status()
	s := Status{
		RaftID: rs.ID, Leader: rs.Lead, Leads: q.mayDecide(), Term: rs.GetTerm(), Commit: rs.GetCommit(),
		Applied: q.applied, LastIndex: q.lastIndex, Changing: q.changing(),
	}
	add := func(role Role, ids ...uint64) {
		for _, id := range ids {
			if !slices.ContainsFunc(s.Members, func(m Member) bool { return m.RaftID == id }) {
				s.Members = append(s.Members, Member{RaftID: id, Role: role})
			}
		}
	}
	add(Voter, q.conf.GetVoters()...)
	add(Learner, q.conf.GetLearners()...)
	add(Learner, q.conf.GetLearnersNext()...)
	add(NoMember, q.conf.GetVotersOutgoing()...)
	for n := range s.Members {
		m := &s.Members[n]
		m.Leaving = m.Role != Voter && slices.Contains(q.conf.GetVotersOutgoing(), m.RaftID)
		if p, ok := rs.Progress[m.RaftID]; ok {
			q.fill(m, p)
		}
	}
	slices.SortFunc(s.Members, func(a, b Member) int { return cmp.Compare(a.RaftID, b.RaftID) })
	return s
}

func (q *Machine) fill(m *Member, p tracker.Progress) {
	m.Match, m.Next, m.Active = p.Match, p.Next, p.RecentActive
	m.Following = p.State == tracker.StateReplicate
	if m.RaftID == q.RaftID() {
		m.Heard, m.Caught = true, true
		return
	}
	h, heard := q.activity.members[m.RaftID]
	m.Heard, m.Caught = heard, h.caught
	m.Silent = time.Duration(q.ticks-max(q.activity.start, h.at)) * tick
	if h.caught {
		m.Behind = time.Duration(q.ticks-h.caughtAt) * tick
	}
}

// activity is the leader's record of each member's last message. It counts in ticks, so that a leader that was paused
// does not take the others for dead.
type activity struct {
	members map[uint64]memberActivity
	start   uint64 // of the leadership: nobody was silent before

	heartbeatDue map[uint64]uint64 // the tick, by learner; see admitHeartbeat
}

// memberActivity is when one member last sent a message, and when it was last caught up.
type memberActivity struct {
	at, end  uint64 // the tick, and our last index then
	caughtAt uint64 // the tick
	caught   bool
	match    uint64 // the last index that it has acknowledged; Raft tells that only for all members at once
}

func (h *activity) restart(ticks uint64) {
	*h = activity{start: ticks, members: make(map[uint64]memberActivity), heartbeatDue: make(map[uint64]uint64)}
}

// recordActivity notes a message that raft has processed.
func (q *Machine) recordActivity(m *Message) {
	id := m.GetFrom()
	if !q.leads || !q.member(id) {
		return
	}
	h, before := q.activity.members[id]
	if m.GetType() == pb.MsgAppResp && !m.GetReject() && m.GetTerm() == q.term {
		h.match = max(h.match, m.GetIndex())
	}
	switch {
	case h.match >= q.lastIndex:
		h.caught, h.caughtAt = true, q.ticks
	case before && h.match >= h.end:
		h.caught, h.caughtAt = true, h.at
	}
	h.at, h.end = q.ticks, q.lastIndex
	q.activity.members[id] = h
}

// ReplaceableAfter is how long a member must have been silent before a node with another data
// directory can take its node id.
const ReplaceableAfter = time.Second

// responds reports whether the active controller has heard from a member within ReplaceableAfter, or
// has not led for that long.
func (q *Machine) responds(raftID uint64) bool {
	silent := time.Duration(q.ticks-max(q.activity.start, q.activity.members[raftID].at)) * tick
	return raftID == q.RaftID() || q.member(raftID) && silent < ReplaceableAfter
}

// Standing is the part of Status that costs no allocation.
type Standing struct {
	Term, Commit, Applied uint64
	Leads                 bool // according to raft; deciding may begin later
}

// Standing returns the node's position in the log.
func (q *Machine) Standing() Standing {
	s := q.node.BasicStatus()
	return Standing{s.GetTerm(), s.GetCommit(), q.applied, s.RaftState == raft.StateLeader}
}
