package quorum

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/sabotage"
	"ottla/protocol"
)

// Role is what a node is in the quorum.
type Role int8

const (
	NoMember Role = iota
	Learner       // has the log, but no vote
	Voter
)

// Change gives a node a role.
type Change struct {
	RaftID uint64
	To     Role
}

// errChanging says that another membership change is in progress. The caller may retry.
var errChanging = errors.New("another quorum membership change is in progress")

// voterChanges is the active controller's state for changing the members.
type voterChanges struct {
	check voterCheck
	index uint64 // of the last configuration change that was proposed in this term

	reviewDue    bool   // something has changed since the policy last ran
	reviewedAt   uint64 // the tick of that run
	registeredAt uint64 // the tick of the last change to a broker's or a controller's registration
}

// changePhase is how far a membership change has come. One that leaves the voters alone skips checkingVoters, and one
// of a single member ends after changeProposed.
type changePhase int8

const (
	noChange       changePhase = iota
	checkingVoters             // see voterCheck
	changeProposed             // its entry is not applied yet
	joint                      // a majority of both the old and the new voters is needed
	leavingJoint               // the entry that ends this is not applied yet; nothing else may be proposed
)

func (q *Machine) changePhase() changePhase {
	switch proposed := q.voters.index > q.applied; {
	case q.inJoint() && proposed:
		return leavingJoint
	case q.inJoint():
		return joint
	case proposed:
		return changeProposed
	case q.voters.check.done != nil:
		return checkingVoters
	}
	return noChange
}

func (q *Machine) changing() bool { return q.changePhase() != noChange }

// ChangeMembers makes all the changes at once: several by a joint configuration, which it then leaves. It calls done
// once, when the first entry of the change is applied here, or with an error. If it proposes nothing, it does so itself.
//
// The errors are errChanging, REQUEST_TIMED_OUT if new voters do not respond, those of checkChanges, and
// ErrNotController. A leader that is to lose its vote gets the last one, because it transfers the leadership first.
func (q *Machine) ChangeMembers(changes []Change, done func(error)) {
	if err := q.beginChange(changes, done); err != nil {
		done(err)
	}
}

func (q *Machine) beginChange(changes []Change, done func(error)) error {
	switch {
	case !q.mayDecide():
		return ErrNotController
	case q.changing():
		return errChanging
	}
	if err := checkChanges(q.conf, changes); err != nil {
		return err
	}
	after := votersAfter(q.conf, changes)
	// A sole voter has no successor yet. It enters the joint configuration, and leaveJoint transfers the leadership.
	if q.votes(q.RaftID()) && !slices.Contains(after, q.RaftID()) && !q.soleVoter() {
		q.transferLeadership(func(id uint64) bool { return q.votes(id) && slices.Contains(after, id) })
		return ErrNotController
	}
	if slices.Equal(after, q.conf.GetVoters()) {
		return q.proposeChange(changes, done)
	}
	return q.startVoterCheck(changes, done)
}

func (q *Machine) proposeChange(changes []Change, done func(error)) error {
	entry := &pb.ConfChangeV2{Transition: pb.ConfChangeTransitionAuto.Enum()}
	if len(changes) > 1 {
		entry.Transition = pb.ConfChangeTransitionJointExplicit.Enum()
	}
	for _, c := range changes {
		entry.Changes = append(entry.Changes, &pb.ConfChangeSingle{Type: c.kind().Enum(), NodeId: new(c.RaftID)})
	}
	if sabotage.On(sabotage.TwoVotersAtOnce) {
		entry.Changes = entry.Changes[:1] // the others later: without a joint configuration
	}
	if err := q.appendChange(entry, func(_ kmsg.Response, err error) { done(err) }); err != nil {
		return err
	}
	nodes := make([]protocol.BrokerID, len(changes))
	for i, c := range changes {
		nodes[i] = q.nodeOf(c.RaftID)
	}
	q.o.Logger.Info("changing metadata quorum membership", "nodes", nodes, "changes", changes, "offset", q.voters.index)
	return nil
}

func (q *Machine) appendChange(entry *pb.ConfChangeV2, done func(kmsg.Response, error)) error {
	if err := q.node.ProposeConfChange(entry); err != nil {
		return ErrNotController // raft.ErrProposalDropped is the only one
	}
	q.speculate(pending{confChange: true, done: done}, nil)
	q.voters.index = q.lastIndex
	return nil
}

// leaveJoint ends a joint configuration. A leader that loses its vote leaves that to a successor. It would step down
// once the end has committed, and the remaining voters might never learn of the commit: they would still need the votes
// of the removed ones, whose logs may be longer. For the same reason, no proposal follows the end until it is applied.
func (q *Machine) leaveJoint() {
	switch {
	case !q.mayDecide() || q.changePhase() != joint:
	case !q.votes(q.RaftID()):
		q.transferLeadership(q.votes)
	default:
		if err := q.appendChange(&pb.ConfChangeV2{}, nil); err != nil {
			q.o.Logger.Debug("failed to leave the joint raft configuration", "error", err)
		}
	}
}

// transferLeadership chooses the eligible member with the longest log. Raft abandons a transfer after an election
// timeout, and the caller then tries again.
func (q *Machine) transferLeadership(eligible func(raftID uint64) bool) {
	status := q.node.Status()
	best, match := uint64(raft.None), uint64(0)
	for _, id := range slices.Sorted(maps.Keys(status.Progress)) {
		p := status.Progress[id]
		if id != status.ID && eligible(id) && p.RecentActive && (best == raft.None || p.Match > match) {
			best, match = id, p.Match
		}
	}
	if best != raft.None && status.LeadTransferee == raft.None {
		q.o.Logger.Info("transferring metadata quorum leadership", "node", q.nodeOf(best), "to", best)
		q.node.TransferLeader(best)
	}
}

// Resign transfers the leadership to another voter, if this node leads and one responds.
func (q *Machine) Resign() {
	if q.leads {
		q.transferLeadership(q.votes)
	}
}

func (c Change) kind() pb.ConfChangeType {
	switch c.To {
	case Voter:
		return pb.ConfChangeAddNode
	case Learner:
		return pb.ConfChangeAddLearnerNode
	}
	return pb.ConfChangeRemoveNode
}

func (c Change) String() string { return fmt.Sprintf("%x: %s", c.RaftID, c.To) }

func (r Role) String() string { return [...]string{"none", "learner", "voter"}[r] }

// checkChanges refuses changes that would make raft panic on every node that applies them.
func checkChanges(conf *pb.ConfState, changes []Change) error {
	for n, c := range changes {
		switch {
		case c.RaftID == 0:
			return errors.New("quorum membership change: missing raft id")
		case slices.ContainsFunc(changes[:n], func(other Change) bool { return other.RaftID == c.RaftID }):
			return fmt.Errorf("quorum membership change: raft id %x is listed twice", c.RaftID)
		case c.To == Voter && !slices.Contains(slices.Concat(conf.GetVoters(), conf.GetLearners()), c.RaftID):
			return fmt.Errorf("quorum membership change: raft id %x must be a learner before it becomes a voter",
				c.RaftID)
		}
	}
	switch {
	case len(changes) == 0:
		return errors.New("quorum membership change: nothing to change")
	case len(votersAfter(conf, changes)) == 0:
		return errors.New("quorum membership change: no voter would be left")
	}
	return nil
}

// votersAfter returns the voters after the changes. Those that stay come first, in their present order.
func votersAfter(conf *pb.ConfState, changes []Change) []uint64 {
	voters := slices.Clone(conf.GetVoters())
	for _, c := range changes {
		switch votes := slices.Contains(voters, c.RaftID); {
		case votes && c.To != Voter:
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.RaftID })
		case !votes && c.To == Voter:
			voters = append(voters, c.RaftID)
		}
	}
	return voters
}
