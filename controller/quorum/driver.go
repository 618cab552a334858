package quorum

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/raftlog"
	"ottla/controller/sabotage"
)

// contactTicks is two seconds, which is longer than an election takes.
const contactTicks = 80

// raftDriver is etcd's raft node, its storage and its clock, and what this node has learned from them.
type raftDriver struct {
	storage *raftlog.Storage
	node    *raft.RawNode
	outbox  []*pb.Message // for the end of this Ready
	failed  error         // a fatal error in a call that cannot return it; Ready does

	conf      *pb.ConfState // the members, as of applied
	applied   uint64        // the index of the last applied entry
	lastIndex uint64        // of the last entry that raft has appended or this node has proposed

	leader uint64 // a raft id, or 0
	leads  bool
	term   uint64 // in which leads last changed

	ticks       uint64
	nextTick    time.Time // zero while this node is alone
	lastContact uint64    // the tick of the last message from the leader, which may be this node
}

func (r *raftDriver) startRaft(storage raft.Storage, logger raft.Logger) (err error) {
	if r.lastIndex, err = r.storage.LastIndex(); err != nil {
		return err
	}
	r.node, err = raft.NewRawNode(&raft.Config{
		ID: r.RaftID(), Storage: storage, Applied: r.applied, Logger: logger,
		ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, PreVote: true, CheckQuorum: true,
		DisableProposalForwarding: !sabotage.On(sabotage.StaleProposal), StepDownOnRemoval: true,
		MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: readyBytes, MaxInflightMsgs: 256,
	})
	return err
}

// RaftID returns this node's raft id, which belongs to its data directory.
func (r *raftDriver) RaftID() uint64 { return r.storage.RaftID() }

// Leader returns the raft id of the active controller, or 0 if none is known.
func (r *raftDriver) Leader() uint64 { return r.leader }

// Leads reports whether requests are to be submitted here. A sole voter elects itself in the next Ready.
func (r *raftDriver) Leads() bool { return r.leads || r.soleVoter() }

// InContact reports whether this node is the active controller, or has heard from one within contactTicks.
func (r *raftDriver) InContact() bool {
	return (r.Alone() && r.leads) || r.ticks-r.lastContact < contactTicks
}

// Alone reports whether this node is the only member.
func (r *raftDriver) Alone() bool {
	return r.soleVoter() && len(r.conf.GetLearners()) == 0 && len(r.conf.GetLearnersNext()) == 0
}

func (r *raftDriver) soleVoter() bool {
	return slices.Equal(r.conf.GetVoters(), []uint64{r.RaftID()}) && !r.inJoint()
}

func (r *raftDriver) inJoint() bool { return len(r.conf.GetVotersOutgoing()) > 0 }

// votes reports whether a member is a voter. In a joint configuration, only the incoming voters count.
func (r *raftDriver) votes(id uint64) bool { return slices.Contains(r.conf.GetVoters(), id) }

func (r *raftDriver) member(id uint64) bool {
	return r.votes(id) || slices.Contains(r.conf.GetVotersOutgoing(), id) ||
		slices.Contains(r.conf.GetLearners(), id) || slices.Contains(r.conf.GetLearnersNext(), id)
}

func (r *raftDriver) scheduleTick(now time.Time) {
	switch {
	case r.Alone():
		r.nextTick = time.Time{}
	case r.nextTick.IsZero():
		r.nextTick = now.Add(tick)
	}
}

// checkAcknowledged fails if the leader's heartbeat refers to entries that this node has acknowledged and lacks. Raft
// would panic. The node may have lost its votes too, so it cannot continue as the same member.
func (r *raftDriver) checkAcknowledged(heartbeat *pb.Message) error {
	last, err := r.storage.LastIndex()
	if err != nil || heartbeat.GetCommit() <= last {
		return err
	}
	return fmt.Errorf("%w (the log ends at offset %d, the quorum expects %d). "+
		"Start the node with an empty data directory, its node id and --join; it is then refilled from the others",
		errOldCopy, last, heartbeat.GetCommit())
}

// Step takes a message whose sender the transport has verified. It ignores one that is for another node.
func (q *Machine) Step(m *pb.Message) {
	if m.GetTo() != q.RaftID() || raft.IsLocalMsg(m.GetType()) {
		return
	}
	if m.GetType() == pb.MsgSnap {
		// A snapshot that raft has accepted must be installed. The leader sends a rejected one again.
		if err := raftlog.CheckSnapshot(m.GetSnapshot()); err != nil {
			q.o.Logger.Warn("rejected invalid metadata snapshot from the active controller",
				"from", m.GetFrom(), "error", err)
			return
		}
	}
	if m.GetType() == pb.MsgHeartbeat && q.failed == nil {
		q.failed = q.checkAcknowledged(m)
	}
	if q.failed != nil {
		return
	}
	if m.GetFrom() == q.leader {
		q.lastContact = q.ticks
	}
	if m.GetType() == pb.MsgPreVote {
		q.election.preVote = m
	}
	if err := q.node.Step(m); err != nil {
		q.o.Logger.Debug("raft message ignored", "type", m.GetType().String(), "error", err)
	}
	q.recordActivity(m)
}

// runRaft does what raft asks for, until nothing is left or the budget is spent.
func (q *Machine) runRaft() error {
	for q.failed == nil && q.node.HasReady() && !q.overBudget() {
		if err := q.handle(q.node.Ready()); err != nil {
			return err
		}
	}
	return q.failed
}

// handle stores all new entries with one flush, queues the messages, and applies the committed entries.
func (q *Machine) handle(rd raft.Ready) error {
	if err := q.storage.Save(rd.HardState, rd.Snapshot, rd.Entries); err != nil {
		return err
	}
	q.send(rd.Messages)
	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := q.restore(); err != nil {
			return err
		}
		q.o.Logger.Info("installed metadata snapshot from the active controller", "index", q.applied)
	}
	q.noteAppended(rd.Entries)
	if rd.SoftState != nil {
		if rd.Lead != q.leader {
			q.leader, q.reads.retryIn = rd.Lead, 0 // a new leader is asked at once
		}
		if rd.Lead != raft.None {
			q.lastContact = q.ticks
		}
		q.noteState(rd.RaftState)
		q.setLeads(rd.RaftState == raft.StateLeader)
	}
	q.reads.receive(rd.ReadStates)
	q.queue.replyConfirmed(rd.ReadStates)
	for _, e := range rd.CommittedEntries {
		if err := q.apply(e); err != nil {
			return fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
		}
	}
	if !q.catchUp.done {
		q.publish(nil) // the leader's commit index may arrive after the entries
	}
	q.node.Advance(rd)
	status := q.node.BasicStatus()
	q.o.Metrics.progress(status.GetTerm(), status.GetCommit(), q.applied)
	return nil
}

func (q *Machine) send(messages []*pb.Message) {
	for _, m := range messages {
		switch {
		case m.GetType() == pb.MsgHeartbeat && !q.admitHeartbeat(m):
			continue
		case m.GetType() == pb.MsgSnap:
			q.shipped[m.GetTo()] = q.ticks
		case m.GetType() == pb.MsgPreVoteResp && m.GetReject():
			q.election.failover.ticks = 0 // this node's log is longer than the candidate's, so it campaigns next
		}
		q.outbox = append(q.outbox, m)
	}
}

// admitHeartbeat reports whether a Raft heartbeat is to be sent. Raft sends one to every member for each confirmation,
// and so for each broker's heartbeat. A learner's response confirms nothing, so it gets one of those in each interval.
func (q *Machine) admitHeartbeat(m *Message) bool {
	to := m.GetTo()
	if q.votes(to) || slices.Contains(q.conf.GetVotersOutgoing(), to) || !q.leads {
		return true
	}
	if len(m.GetContext()) > 0 && q.ticks < q.activity.heartbeatDue[to] {
		return false
	}
	q.activity.heartbeatDue[to] = q.ticks + heartbeatTicks
	return true
}

func (q *Machine) electSoleVoter() error {
	if q.leads || !q.soleVoter() {
		return nil
	}
	if err := q.node.Campaign(); err != nil {
		return fmt.Errorf("start raft election: %w", err)
	}
	return q.runRaft()
}
