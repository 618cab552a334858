package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/image"
	"ottla/controller/raftlog"
	"ottla/controller/sabotage"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/quota"
)

// ErrOtherCluster says that the folder holds the metadata of another cluster. Nothing was touched.
var ErrOtherCluster = errors.New("the metadata belongs to another cluster")

// ErrNotController answers what only the leader decides. Whether a change of metadata that was under way will be committed is not known.
var ErrNotController = protocol.Errorf(kerr.NotController, "%s", kerr.NotController.Description)

// ErrOldCopy says that the folder lacks entries that this node has acknowledged.
var ErrOldCopy = errors.New("the metadata log is missing entries that this node has acknowledged: " +
	"the data directory was restored from an old copy, or the disk lost synced writes")

// Message is what voters tell one another.
type Message = pb.Message

// Machine is one node of the metadata quorum: a voter, a learner, or one that is neither yet.
type Machine struct {
	o       Options
	storage *raftlog.Storage
	node    *raft.RawNode
	now     time.Time // of the event at work
	turn    turn
	failed  error // of a read in the middle of raft's work; Ready returns it

	conf      *pb.ConfState // as applied
	applied   uint64        // index of the last entry applied
	committed *image.Image  // the state after it
	lastIndex uint64        // of the last entry that raft appended or we proposed
	catchUp   catchUp
	questions questions

	leader      uint64 // raft id; 0: none known
	leads       bool
	term        uint64 // of our leadership
	barrier     uint64 // deciding waits until this index is applied
	changeIndex uint64 // of the last change of the members that we proposed in this term
	roll        rollCall
	// speculative is committed and the records in flight: what requests are decided against.
	speculative *image.Image
	waiting     []submission // to be decided
	pending     []pending    // to be answered
	inFlight    int          // bytes of them
	confirming  []confirmation
	round       uint64 // of the newest of them
	roundOpen   bool   // raft was not asked about it yet

	tick       time.Time // the next one; zero: nothing is timed
	ticks      uint64    // so far
	messages   []*pb.Message
	snapshot   snapshotState
	erasure    erasure
	oldKeyUpTo uint64 // the last index that an earlier cluster secret may have encrypted; see Reencrypting
	shipped    shipments
	heard      hearing
	contact    uint64 // tick of the last word of our leader; our own counts
	election   election
	review     review
	sessions   sessions
	mutations  *quota.Buckets
	finalizeAt time.Time // when an upgrade is finalized automatically; zero: no time is set

	arrangement arrangement
	rebuilding  rebuilding
	uncleanDue  bool // an unclean leader election may have become possible
}

// submission is a request that is to be decided.
type submission struct {
	by      protocol.Caller
	request kmsg.Request
	done    func(kmsg.Response, error)
}

// Ready is what a machine wants done. Nothing in it waits for the disk any more.
type Ready struct {
	// Messages are for other voters. They may be lost, doubled or come late.
	Messages []*pb.Message
	// Snapshot is to be written, on any goroutine, and given back to Wrote; nil if none is due.
	Snapshot *SnapshotWork
}

// Open restores what the storage holds. In an empty one it founds a cluster, or makes the memory of a node that joins one. It writes, but sends and publishes nothing.
//
// Errors: ErrOtherCluster; those of the storage.
func Open(o Options) (*Machine, error) {
	q := &Machine{o: o, storage: o.Storage, committed: image.EmptyWith(o.Sealer), conf: &pb.ConfState{}, questions: newQuestions(), shipped: make(shipments)}
	q.o.setDefaults()
	static := config.Values{Static: o.Static}
	q.mutations = quota.NewBuckets(quota.Windows{Length: time.Duration(static.Int("controller.quota.window.size.seconds")) * time.Second, Count: int(static.Int("controller.quota.window.num"))})
	if err := q.begin(); err != nil {
		return nil, err
	}
	if err := q.restore(); err != nil {
		return nil, err
	}
	err := q.resumeErasure()
	if err != nil {
		return nil, err
	}
	if q.lastIndex, err = q.storage.LastIndex(); err != nil {
		return nil, err
	}
	q.node, err = raft.NewRawNode(&raft.Config{
		ID: q.storage.RaftID(), Storage: raftStorage{q.storage, q}, Applied: q.applied,
		ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, PreVote: true, CheckQuorum: true,
		DisableProposalForwarding: !sabotage.On(sabotage.StaleProposal), StepDownOnRemoval: true,
		MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: turnBytes, MaxInflightMsgs: 256,
		Logger: raftLogger{o.Logger},
	})
	return q, err
}

// begin founds or joins a cluster in an empty storage, and checks whose another one is.
func (q *Machine) begin() error {
	s, name := q.storage, q.o.ClusterID
	switch {
	case !s.Fresh():
		if id := s.ClusterID(); id != name {
			return fmt.Errorf("%w: found cluster id %q, expected %q", ErrOtherCluster, id, name)
		}
		return nil
	case q.o.Join:
		if err := s.Join(name); err != nil {
			return err
		}
		q.o.Logger.Info("joining a cluster", "cluster", name, "raft_id", s.RaftID())
	default:
		if err := s.Bootstrap(name); err != nil {
			return err
		}
		q.o.Logger.Info("bootstrapped a new cluster", "cluster", name, "raft_id", s.RaftID())
	}
	return nil
}

// RaftID is this node's, for as long as it has its folder.
func (q *Machine) RaftID() uint64 { return q.storage.RaftID() }

// Submit has req decided, and its records committed and applied here, then calls done once, from Ready or Close. A request without records (refused, or
// validate-only) is answered when everything decided before it is committed. If too many wait, done is called by Submit itself, with REQUEST_TIMED_OUT.
// Errors: NOT_CONTROLLER, and those of decide.
func (q *Machine) Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error)) {
	if len(q.waiting) >= q.o.MaxWaiting {
		done(nil, protocol.Errorf(kerr.RequestTimedOut,
			"The controller is overloaded: %d metadata requests are already queued. Retry later.", q.o.MaxWaiting))
		return
	}
	q.waiting = append(q.waiting, submission{by, req, done})
}

// Step takes a message of another voter, which a connection has brought whole and from whom it says. One that is not for this node, or of nobody known, is ignored.
func (q *Machine) Step(m *pb.Message) {
	if m.GetTo() != q.storage.RaftID() || raft.IsLocalMsg(m.GetType()) {
		return
	}
	if m.GetType() == pb.MsgSnap {
		// What raft has taken has to be installed. Bytes that are not what the leader wrote are sent again.
		if err := raftlog.CheckSnapshot(m.GetSnapshot()); err != nil {
			q.o.Logger.Warn("rejected invalid metadata snapshot from the active controller",
				"from", m.GetFrom(), "error", err)
			return
		}
	}
	if q.checkAcknowledged(m); q.failed != nil {
		return
	}
	if m.GetFrom() == q.leader {
		q.contact = q.ticks
	}
	if m.GetType() == pb.MsgPreVote {
		q.election.preVote = m
	}
	if err := q.node.Step(m); err != nil {
		q.o.Logger.Debug("raft message ignored", "type", m.GetType().String(), "error", err)
	}
	q.hear(m)
}

// checkAcknowledged fails the machine if the leader counts on entries that are not here: its heartbeats speak of what was acknowledged to it. Raft would panic. What else the folder has forgotten, as
// whom it has voted for, nobody knows: so this node cannot go on as the member that it was.
func (q *Machine) checkAcknowledged(m *pb.Message) {
	if m.GetType() != pb.MsgHeartbeat || q.failed != nil {
		return
	}
	last, err := q.storage.LastIndex()
	if err == nil && m.GetCommit() > last {
		err = fmt.Errorf("%w (the log ends at offset %d, the quorum expects %d). "+
			"Start the node with an empty data directory, its node id and --join; it is then refilled from the others",
			ErrOldCopy, last, m.GetCommit())
	}
	q.failed = err
}

// Ready does what has become possible: it writes what raft demands, waits for the disk, applies what is committed, decides what waits, answers, and returns what is to be
// sent. If that is too much for once (turnBytes), the rest is due at once: Deadline says so. An error is final: the machine, and the node, are at their end. The driver calls it after every other call.
func (q *Machine) Ready(now time.Time) (Ready, error) {
	q.notePause(now)
	q.beginTurn(now)
	for {
		if err := q.drain(); err != nil {
			return Ready{}, err
		}
		if q.turn.brief {
			q.turn.other += turnBytes
		}
		if err := q.campaign(); err != nil {
			return Ready{}, err
		}
		q.askCommit()
		q.askQuestions()
		q.keepSessions()
		q.fenceExpired()
		q.reviewFitness()
		q.reviewStaticMinISR()
		q.reviewUpgrade()
		q.decideWaiting()
		q.electUnclean()
		q.askConfirmation()
		q.endRollCall()
		q.endJoint()
		q.reviewMembers()
		q.arrange()
		if !q.node.HasReady() || q.tired() {
			break
		}
	}
	q.turn.rest = q.tired()
	q.releaseShipped()
	q.maybeSnapshot()
	q.time()
	rd := Ready{Messages: q.messages, Snapshot: q.snapshot.due}
	q.messages, q.snapshot.due = nil, nil
	return rd, nil
}

// Deadline is when Expire wants to be called; zero for never. A sole voter has nobody to wait for but brokers.
func (q *Machine) Deadline() (first time.Time) {
	if q.turn.rest {
		return q.now
	}
	for _, at := range []time.Time{q.tick, q.sessionsCheck(), q.arrangeAt(), q.finalizeAt, q.erasure.rollAt} {
		if first.IsZero() || !at.IsZero() && at.Before(first) {
			first = at
		}
	}
	return first
}

// Expire tells raft, and who keeps the sessions of brokers, that time has passed. Ticks that were missed, because the process slept or the disk did, are not made up for: who was away too
// long has no say in who is to lead.
func (q *Machine) Expire(now time.Time) {
	q.notePause(now)
	q.expireSessions(now)
	if q.tick.IsZero() || now.Before(q.tick) {
		return
	}
	q.tick = now.Add(Tick)
	q.ticks++
	q.tickRaft()
	q.expireQuestions()
	if q.leads {
		q.contact = q.ticks
	}
	q.succeed()
	q.expireShipments()
}

func (q *Machine) time() {
	switch {
	case q.Alone():
		q.tick = time.Time{}
	case q.tick.IsZero():
		q.tick = q.now.Add(Tick)
	}
}

// Close ends the machine: what waits is answered with NOT_CONTROLLER. A snapshot under way has to be given back before. The storage stays its owner's.
func (q *Machine) Close() {
	q.dropSpeculation()
	q.refuseWaiting()
	q.dropQuestions()
}

// drain does what raft asks for until it asks for nothing more, or this turn has done enough. Several entries proposed since the last time are one append and one flush.
func (q *Machine) drain() error {
	for q.failed == nil && q.node.HasReady() && !q.tired() {
		if err := q.handle(q.node.Ready()); err != nil {
			return err
		}
	}
	return q.failed
}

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
		q.noteLeader(rd.Lead)
		q.noteState(rd.RaftState)
		q.noteRole(rd.RaftState == raft.StateLeader)
	}
	q.noteAnswers(rd.ReadStates)
	q.noteConfirmed(rd.ReadStates)
	for _, e := range rd.CommittedEntries {
		if err := q.apply(e); err != nil {
			return fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
		}
	}
	if !q.catchUp.done {
		q.publish(nil) // the answer may come after the entries
	}
	q.node.Advance(rd)
	status := q.node.BasicStatus()
	q.o.Metrics.progress(status.GetTerm(), status.GetCommit(), q.applied)
	return nil
}

// send has messages sent when this Ready ends. All that they speak of is on disk.
func (q *Machine) send(messages []*pb.Message) {
	for _, m := range messages {
		switch {
		case m.GetType() == pb.MsgHeartbeat && !q.admitHeartbeat(m):
			continue
		case m.GetType() == pb.MsgSnap:
			q.shipped[m.GetTo()] = q.ticks
		case m.GetType() == pb.MsgPreVoteResp && m.GetReject():
			q.election.succession.ticks = 0 // a successor that lacks what our log has: we can win, and it cannot
		}
		q.messages = append(q.messages, m)
	}
}

// campaign makes a sole voter the leader: there is nobody to wait for.
func (q *Machine) campaign() error {
	if q.leads || !q.soleVoter() {
		return nil
	}
	if err := q.node.Campaign(); err != nil {
		return fmt.Errorf("start raft election: %w", err)
	}
	return q.drain()
}

// noteLeader follows who leads. A new leader is asked at once for what is still to be known.
func (q *Machine) noteLeader(leader uint64) {
	if leader != q.leader {
		q.leader, q.questions.wait = leader, 0
	}
	if leader != raft.None {
		q.contact = q.ticks
	}
}

// noteRole follows our leadership. Deciding begins behind the empty entry that begins the term.
func (q *Machine) noteRole(leads bool) {
	if leads == q.leads || !leads && sabotage.On(sabotage.StaleProposal) {
		return
	}
	q.leads, q.term, q.changeIndex = leads, q.node.BasicStatus().GetTerm(), 0
	q.heard.restart(q.ticks)
	clear(q.shipped)
	q.review.due = true
	a := &q.arrangement
	a.crowded, a.unequal, a.begun = time.Time{}, time.Time{}, false // of an earlier leadership, which may be long ago
	a.deferred = deferral{}
	q.o.Metrics.votersChanging.Set(0)
	q.o.Metrics.showActive(leads)
	q.noteArranged(nil)
	q.rebuilding.restart(q.now)
	q.dropSpeculation()
	message := "this node is no longer the active controller"
	if leads {
		message = "this node is the active controller"
	}
	q.o.Logger.Info(message, "leads", leads, "term", q.term)
}

// Leader is the raft id of who leads; 0: nobody is known.
func (q *Machine) Leader() uint64 { return q.leader }

// State is the image as far as it is applied here, published or not.
func (q *Machine) State() *image.Image { return q.committed }

// Speculation is what requests are decided against: State, and what is in the log behind it. Nil if nothing may be decided now.
func (q *Machine) Speculation() *image.Image {
	if !q.mayDecide() {
		return nil
	}
	return q.speculative
}

// Leads tells whether requests are to be submitted here. A sole voter that does not lead yet will at once.
func (q *Machine) Leads() bool { return q.leads || q.soleVoter() }

// mayDecide tells whether everything that earlier leaders, and dropped speculation, may have left in the log is applied.
func (q *Machine) mayDecide() bool { return q.leads && q.applied >= q.barrier }

// decideWaiting decides what has been submitted, if it may.
func (q *Machine) decideWaiting() {
	switch {
	case !q.Leads():
		q.refuseWaiting()
		return
	case !q.mayDecide() || q.ending():
		return
	case q.node.BasicStatus().LeadTransferee != raft.None:
		return // raft drops proposals during a transfer, and the driver would resubmit them in a loop
	}
	q.found()
	q.fenceExpired()
	if q.gathers() {
		return
	}
	n := 0
	for n < len(q.waiting) && q.mayPropose() && !q.tired() {
		if _, ok := q.waiting[n].request.(*kmsg.AlterPartitionRequest); ok {
			left := q.decideISRChanges(q.waiting[n:])
			q.waiting = q.waiting[:n+len(left)]
			continue
		}
		q.decideOne(&q.waiting[n])
		n++
	}
	q.waiting = slices.Delete(q.waiting, 0, n)
	q.decideRoutineHeartbeats()
}

func (q *Machine) refuseWaiting() {
	refused := q.waiting
	q.waiting = nil
	for i := range refused {
		refused[i].done(nil, ErrNotController)
	}
}
