package quorum

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

// pending is a request that was decided and is not answered yet. Those without records wait for the entry before them.
type pending struct {
	index  uint64 // answered when this entry is applied
	change bool   // of the members
	reply  kmsg.Response
	err    error
	done   func(kmsg.Response, error) // nil for our own proposals

	// With records: the state before them, after them, and the difference; applying the entry to the same state needs not be done twice.
	before, after *image.Image
	delta         *image.Delta
	proposed      time.Time
	size          int // bytes proposed
}

func (p *pending) answer() {
	switch {
	case p.done == nil:
	case p.err != nil:
		p.done(nil, p.err)
	default:
		p.done(p.reply, nil)
	}
}

// decideOne decides s against the speculative image and proposes what comes of it.
func (q *Machine) decideOne(s *submission) {
	if refused, ok := q.byHand(*s); ok {
		if refused != nil {
			q.park(*refused)
		}
		return
	}
	if _, ok := s.request.(*kmsg.DescribeQuorumRequest); ok {
		q.chargeWalk()
		q.park(pending{reply: q.describe(), done: s.done})
		return
	}
	outcome, err := decide.Decide(q.env(), q.speculative, q.now, s.by, s.request)
	if q.o.Liveness != nil {
		decide.SetSessionTimeout(outcome.Reply, q.o.Liveness.SessionTimeout())
	}
	p := pending{reply: outcome.Reply, err: err, done: s.done}
	switch {
	case err != nil:
		q.park(p)
	case len(outcome.Records) == 0:
		q.noteDecided(protocol.NoOffset, s.request, outcome.Reply)
		q.park(p)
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

// park has p, which needs no entry of its own, answered when everything decided before it is committed.
func (q *Machine) park(p pending) {
	if len(q.pending) == 0 {
		q.confirm(p)
		return
	}
	p.index = q.lastIndex
	q.pending = append(q.pending, p)
}

// proposeAll proposes records as one entry, and parks p behind it. A request that no entry can hold is refused: half of it must never be all that a crash leaves.
// Only what is divisible (decide.Outcome) is cut: into entries that leave others time to be heard (turnBytes). An error means that p is not parked.
func (q *Machine) proposeAll(p pending, rs []*record.Record, divisible bool) error {
	if !divisible {
		return q.propose(p, rs)
	}
	parts := slices.Collect(record.Split(slices.Values(rs), turnBytes))
	for _, part := range parts[:len(parts)-1] {
		if err := q.propose(pending{}, part); err != nil {
			return err
		}
	}
	return q.propose(p, parts[len(parts)-1])
}

// errTooLarge has Kafka's words.
var errTooLarge = protocol.Errorf(kerr.PolicyViolation, "Unable to perform excessively large batch operation.")

// mayPropose keeps what is in flight bounded: a leader that its followers do not answer takes no more than this, until it is none any more.
func (q *Machine) mayPropose() bool {
	return len(q.pending) < q.o.MaxWaiting && q.inFlight < maxInFlight && !q.ending()
}

// gathers tells whether requests wait for what is on its way, to follow it together: each entry that is sent by itself costs every member a flush and messages, and then brokers calls to one another. What is large goes on by itself.
// Heartbeats never wait: a disk that is slow would have their brokers fenced.
func (q *Machine) gathers() bool {
	return q.inFlight > 0 && q.inFlight < turnBytes && len(q.waiting) < q.o.MaxWaiting && !slices.ContainsFunc(q.waiting, func(s submission) bool { return s.request.Key() == int16(kmsg.BrokerHeartbeat) })
}

// maxInFlight is the bytes of proposals that are not applied yet.
const maxInFlight = 16 << 20

// propose puts records into the log as one entry and parks p behind it. An error means that nothing was proposed.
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
	p.index = q.lastIndex + 1
	data := proposal{term: q.term, id: p.index, records: list}.encode()
	if err := q.node.Propose(data); err != nil {
		return ErrNotController // raft.ErrProposalDropped is the only one
	}
	q.lastIndex = p.index
	p.size = len(data)
	q.inFlight += p.size
	q.turn.bytes += p.size
	p.before, p.proposed = q.speculative, q.now
	p.after, p.delta = q.speculative.Apply(protocol.Offset(p.index), protocol.Term(q.term), rs)
	q.speculative = p.after
	if len(p.delta.Brokers) > 0 {
		q.chargeWalk() // the decision has searched for the broker's replicas
	}
	q.pending = append(q.pending, p)
	q.o.Metrics.proposals.Inc()
	return nil
}

// found proposes what a new cluster, or a new leadership, begins with.
func (q *Machine) found() {
	var rs []*record.Record
	if q.speculative.ClusterID() == "" {
		rs = q.o.founding()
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

// noteAppended checks that what we proposed is where it was decided for. If raft put something between, everything in flight is void.
func (q *Machine) noteAppended(entries []*pb.Entry) {
	misplaced := false
	for _, e := range entries {
		q.lastIndex = e.GetIndex()
		switch {
		case len(e.GetData()) == 0: // raft's own, or a change of the members that it has refused
		case e.GetType() != pb.EntryNormal:
			misplaced = misplaced || e.GetIndex() != q.changeIndex
		default:
			p, err := parseProposal(e.GetData())
			misplaced = misplaced || err != nil || p.id != e.GetIndex()
		}
	}
	if q.leads && misplaced {
		q.dropSpeculation()
	}
}

// dropSpeculation fails every request in flight. Whether an entry of theirs is committed yet is not known; deciding goes on when the log up to here is applied.
func (q *Machine) dropSpeculation() {
	dropped := q.pending
	q.pending, q.inFlight = nil, 0
	q.barrier = q.lastIndex
	q.sessions.due, q.uncleanDue = true, true
	if q.speculative == nil || !sabotage.On(sabotage.KeepSpeculation) {
		q.speculative = q.committed
	}
	q.dropConfirmations()
	q.dismiss(ErrNotController)
	for i := range dropped {
		dropped[i].err = ErrNotController
		dropped[i].answer()
	}
}
