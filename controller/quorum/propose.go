package quorum

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

// Submit queues a request. Ready or Close calls done once: when the request's records are applied here, or, if it has
// none, when everything decided before it is. The errors are NOT_CONTROLLER and those of package decide. If the queue
// is full, Submit itself calls done with REQUEST_TIMED_OUT.
func (q *Machine) Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error)) {
	if len(q.queue.waiting) >= q.o.MaxWaiting {
		done(nil, protocol.Errorf(kerr.RequestTimedOut,
			"The controller is overloaded: %d metadata requests are already queued. Retry later.", q.o.MaxWaiting))
		return
	}
	q.queue.waiting = append(q.queue.waiting, submission{by, req, done})
}

// mayDecide reports whether this node leads, and has applied all that earlier leaders and dropped proposals have left.
func (q *Machine) mayDecide() bool { return q.leads && q.applied >= q.queue.barrier }

// mayPropose bounds what a leader takes on while its followers do not answer.
func (q *Machine) mayPropose() bool {
	return len(q.queue.proposed) < q.o.MaxWaiting && q.queue.inFlight < maxInFlight && q.changePhase() != leavingJoint
}

func (q *Machine) decideWaiting() {
	switch {
	case !q.Leads():
		q.queue.refuseWaiting()
		return
	case !q.mayDecide() || q.changePhase() == leavingJoint:
		return
	case q.node.BasicStatus().LeadTransferee != raft.None:
		return // raft drops proposals during a transfer, and the caller would resubmit them in a loop
	}
	q.proposeFirstRecords()
	q.fenceExpired()
	if q.queue.holdsBatch(q.o.MaxWaiting) {
		return
	}
	n := 0
	for n < len(q.queue.waiting) && q.mayPropose() && !q.overBudget() {
		if _, ok := q.queue.waiting[n].request.(*kmsg.AlterPartitionRequest); ok {
			left := q.decideISRChanges(q.queue.waiting[n:])
			q.queue.waiting = q.queue.waiting[:n+len(left)]
			continue
		}
		q.decideOne(q.queue.waiting[n])
		n++
	}
	q.queue.waiting = slices.Delete(q.queue.waiting, 0, n)
	q.decideRoutineHeartbeats()
}

// decideOne decides a request against the speculative image, and proposes its records.
func (q *Machine) decideOne(s submission) {
	switch r := s.request.(type) {
	case *kmsg.AddRaftVoterRequest:
		changes, err := q.addVoter(r)
		q.serveVoterRequest(s, changes, err)
		return
	case *kmsg.RemoveRaftVoterRequest:
		changes, err := q.removeVoter(r)
		q.serveVoterRequest(s, changes, err)
		return
	case *kmsg.DescribeQuorumRequest:
		q.chargeWalk()
		q.replyAfterCommit(pending{reply: q.describe(), done: s.done})
		return
	}
	outcome, err := decide.Decide(q.env(), q.speculative, q.now, s.by, s.request)
	if q.o.Liveness != nil {
		decide.SetSessionTimeout(outcome.Reply, q.o.Liveness.SessionTimeout())
	}
	p := pending{reply: outcome.Reply, err: err, done: s.done}
	switch {
	case err != nil:
		q.replyAfterCommit(p)
	case len(outcome.Records) == 0:
		q.noteDecided(protocol.NoOffset, s.request, outcome.Reply)
		q.replyAfterCommit(p)
	default:
		if err := q.proposeAll(p, outcome.Records, outcome.Divisible); err != nil {
			s.done(nil, err)
			return
		}
		q.noteDecided(protocol.Offset(q.lastIndex), s.request, outcome.Reply)
	}
}

func (q *Machine) env() decide.Env {
	env := decide.Env{
		At: protocol.Offset(q.lastIndex + 1), Static: q.o.Static, Rand: q.o.Rand, NewTopicID: q.o.NewTopicID,
		Voter: q.isVoter, Responds: q.responds, Mutations: q.mutations, MetadataFull: q.snapshot.full(),
	}
	if q.o.Liveness != nil {
		env.Sessions, env.StaticUnclean = q.o.Liveness, q.o.Liveness.StaticUnclean
		env.MayCompact = q.o.Liveness.MayCompact
	}
	return env
}

// replyAfterCommit answers p, which has no entry, when everything decided before it has committed.
func (q *Machine) replyAfterCommit(p pending) {
	if len(q.queue.proposed) == 0 {
		q.queue.confirm(p, q.soleVoter())
		return
	}
	p.index = q.lastIndex
	q.queue.proposed = append(q.queue.proposed, p)
}

// proposeAll is propose, but splits divisible records (see decide.Outcome) into entries of readyBytes. Other records
// must fit one entry, so that a crash never leaves half of a request.
func (q *Machine) proposeAll(p pending, rs []*record.Record, divisible bool) error {
	if !divisible {
		return q.propose(p, rs)
	}
	parts := slices.Collect(record.Split(slices.Values(rs), readyBytes))
	for _, part := range parts[:len(parts)-1] {
		if err := q.propose(pending{}, part); err != nil {
			return err
		}
	}
	return q.propose(p, parts[len(parts)-1])
}

// errTooLarge has Kafka's message.
var errTooLarge = protocol.Errorf(kerr.PolicyViolation, "Unable to perform excessively large batch operation.")

// propose appends the records as one entry, and answers p when it is applied. After an error it has done neither.
func (q *Machine) propose(p pending, rs []*record.Record) error {
	cloned := false
	for n, r := range rs {
		if sealed := q.speculative.Seal(r); sealed != r {
			if !cloned {
				rs, cloned = slices.Clone(rs), true
			}
			rs[n] = sealed
		}
	}
	list, ok := record.TryEncode(rs)
	if !ok {
		return errTooLarge
	}
	data := proposal{term: q.term, id: q.lastIndex + 1, records: list}.encode()
	if err := q.node.Propose(data); err != nil {
		return ErrNotController // raft.ErrProposalDropped is the only one
	}
	p.size = len(data)
	if delta := q.speculate(p, rs); len(delta.Brokers) > 0 {
		q.chargeWalk() // the decision has searched for the broker's replicas
	}
	q.o.Metrics.proposals.Inc()
	return nil
}

// speculate applies the entry that was just proposed to the speculative image, and queues p behind it.
func (q *Machine) speculate(p pending, rs []*record.Record) *image.Delta {
	q.lastIndex++
	p.index, p.before, p.proposedAt = q.lastIndex, q.speculative, q.now
	p.after, p.delta = q.speculative.Apply(protocol.Offset(p.index), protocol.Term(q.term), rs)
	q.speculative = p.after
	q.queue.proposed = append(q.queue.proposed, p)
	q.queue.inFlight += p.size
	q.budget.bytes += p.size
	return p.delta
}

// proposeFirstRecords proposes the records that begin a new cluster, and those that begin a new leadership.
func (q *Machine) proposeFirstRecords() {
	var rs []*record.Record
	if q.speculative.ClusterID() == "" {
		rs = q.o.bootstrapRecords()
	}
	if q.speculative.ControllerID() != q.o.NodeID {
		rs = append(rs, record.Of(&record.ControllerChange{NodeId: int32(q.o.NodeID)}))
	}
	if len(rs) == 0 {
		return
	}
	if err := q.propose(pending{}, rs); err != nil {
		q.o.Logger.Warn("failed to record this node as the active controller", "error", err)
	}
}

// noteAppended drops the speculation if raft has appended a proposal at another index than it was decided for.
func (q *Machine) noteAppended(entries []*pb.Entry) {
	misplaced := false
	for _, e := range entries {
		q.lastIndex = e.GetIndex()
		switch {
		case len(e.GetData()) == 0: // raft's own, or in place of a membership change that it refused
		case e.GetType() != pb.EntryNormal:
			misplaced = misplaced || e.GetIndex() != q.voters.index
		default:
			p, err := parseProposal(e.GetData())
			misplaced = misplaced || err != nil || p.id != e.GetIndex()
		}
	}
	if q.leads && misplaced {
		q.dropSpeculation()
	}
}

// dropSpeculation fails every decided request, although its entry may still commit. Deciding resumes when the log up to
// here is applied.
func (q *Machine) dropSpeculation() {
	dropped := q.queue
	q.queue = proposalQueue{waiting: dropped.waiting, round: dropped.round, barrier: q.lastIndex}
	q.sessions.due, q.uncleanDue = true, true
	if q.speculative == nil || !sabotage.On(sabotage.KeepSpeculation) {
		q.speculative = q.committed
	}
	failAll(dropped.unconfirmed)
	q.voters.check.fail(ErrNotController)
	failAll(dropped.proposed)
}
