package quorum

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/quota"
)

// ErrOtherCluster says that the directory holds the metadata of another cluster. Nothing was changed.
var ErrOtherCluster = errors.New("the metadata belongs to another cluster")

// ErrNotController says that this node is not the active controller. What it has already proposed may still commit.
var ErrNotController = protocol.Errorf(kerr.NotController, "%s", kerr.NotController.Description)

// errOldCopy says that the directory lacks entries that this node has acknowledged.
var errOldCopy = errors.New("the metadata log is missing entries that this node has acknowledged: " +
	"the data directory was restored from an old copy, or the disk lost synced writes")

// Message is a Raft message between members.
type Message = pb.Message

// Machine is one node of the metadata quorum: a voter, a learner, or a node that has yet to be added.
type Machine struct {
	raftDriver
	queue  proposalQueue
	voters voterChanges

	o           Options
	now         time.Time // of the current call of Ready
	budget      budget
	committed   *image.Image // the state after the last applied entry
	speculative *image.Image // committed plus the proposed entries; requests are decided against it

	catchUp    catchUp
	reads      commitReads
	snapshot   snapshotState
	shipped    shipments
	erasure    erasure
	oldKeyUpTo uint64 // the last index that an earlier cluster secret may have encrypted; see Reencrypting
	activity   activity
	election   election

	// The duties of the active controller.
	sessions   sessions
	placement  placementState
	rebuilding rebuilding
	mutations  *quota.Buckets
	finalizeAt time.Time // when an upgrade is finalized automatically, or zero
	uncleanDue bool      // an unclean leader election may have become possible
}

// Ready is the work that the machine hands to its caller. Nothing in it waits for the disk.
type Ready struct {
	// Messages are for other members. They may be lost, duplicated or delayed.
	Messages []*pb.Message
	// Snapshot, unless nil, is to be written on any goroutine and then passed to Wrote.
	Snapshot *SnapshotWork
}

// Open restores the state in the storage. With an empty storage it bootstraps a cluster, or prepares to join one. It
// sends and publishes nothing. It fails with ErrOtherCluster or an error of the storage.
func Open(o Options) (*Machine, error) {
	o.setDefaults()
	static := config.Values{Static: o.Static}
	q := &Machine{
		storage: o.Storage, conf: &pb.ConfState{},
		o: o, committed: image.EmptyWith(o.Sealer), reads: newCommitReads(), shipped: make(shipments),
		mutations: quota.NewBuckets(quota.Windows{
			Length: time.Duration(static.Int("controller.quota.window.size.seconds")) * time.Second,
			Count:  int(static.Int("controller.quota.window.num")),
		}),
	}
	for _, step := range []func() error{o.initStorage, q.restore, q.resumeErasure} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return q, q.startRaft(raftStorage{q.storage, q}, raftLogger{o.Logger})
}

// Ready does the work that has become possible: it writes the log, applies committed entries, decides requests and
// replies. Call it after every other call. If work is left (see readyBytes), Deadline is now. An error is fatal.
func (q *Machine) Ready(now time.Time) (Ready, error) {
	q.notePause(now)
	q.resetBudget(now)
	for {
		if err := q.runRaft(); err != nil {
			return Ready{}, err
		}
		if q.budget.heartbeatsOnly {
			q.budget.other += readyBytes
		}
		if err := q.electSoleVoter(); err != nil {
			return Ready{}, err
		}
		q.askCommit()
		q.reads.send(&q.raftDriver)
		q.keepSessions()
		q.fenceExpired()
		q.reviewFitness()
		q.reviewStaticMinISR()
		q.reviewUpgrade()
		q.decideWaiting()
		q.electUnclean()
		q.queue.requestConfirmation(q.node)
		q.finishVoterCheck()
		q.leaveJoint()
		q.reviewMembers()
		q.reviewPlacement()
		if !q.node.HasReady() || q.overBudget() {
			break
		}
	}
	q.budget.workLeft = q.overBudget()
	q.releaseShipped()
	q.maybeSnapshot()
	q.scheduleTick(q.now)
	rd := Ready{Messages: q.outbox, Snapshot: q.snapshot.due}
	q.outbox, q.snapshot.due = nil, nil
	return rd, nil
}

// Deadline returns when Expire is to be called, or zero for never.
func (q *Machine) Deadline() (first time.Time) {
	if q.budget.workLeft {
		return q.now
	}
	for _, at := range []time.Time{q.nextTick, q.sessionsCheck(), q.placementDue(), q.finalizeAt, q.erasure.rollAt} {
		if first.IsZero() || (!at.IsZero() && at.Before(first)) {
			first = at
		}
	}
	return first
}

// Expire tells raft and the brokers' sessions that time has passed. Missed ticks are not made up for: a node whose
// process or disk has stalled cannot tell whether the others were silent.
func (q *Machine) Expire(now time.Time) {
	q.notePause(now)
	q.expireSessions(now)
	if q.nextTick.IsZero() || now.Before(q.nextTick) {
		return
	}
	q.nextTick = now.Add(tick)
	q.ticks++
	q.tickRaft()
	q.reads.expire(q.ticks)
	if q.leads {
		q.lastContact = q.ticks
	}
	q.tickFailover()
	q.expireShipments()
}

// Close fails all requests with NOT_CONTROLLER. Pass a snapshot in progress to Wrote first. The storage stays open.
func (q *Machine) Close() {
	q.dropSpeculation()
	q.queue.refuseWaiting()
	q.reads.finish(len(q.reads.open), protocol.NoOffset, ErrNotController)
}

// setLeads starts or ends this node's time as the active controller.
func (q *Machine) setLeads(leads bool) {
	if leads == q.leads || (!leads && sabotage.On(sabotage.StaleProposal)) {
		return
	}
	q.leads, q.term = leads, q.node.BasicStatus().GetTerm()
	q.voters.index, q.voters.reviewDue = 0, true
	q.activity.restart(q.ticks)
	clear(q.shipped)
	q.placement.forgetBalancing()
	q.o.Metrics.votersChanging.Set(0)
	q.o.Metrics.showActive(leads)
	q.notePlacement(nil)
	q.rebuilding.restart(q.now)
	q.dropSpeculation()
	message := "this node is no longer the active controller"
	if leads {
		message = "this node is the active controller"
	}
	q.o.Logger.Info(message, "leads", leads, "term", q.term)
}

// State returns the image after the last applied entry, even if it is not published yet.
func (q *Machine) State() *image.Image { return q.committed }

// Speculation returns the image that requests are decided against, or nil if none may be decided now.
func (q *Machine) Speculation() *image.Image {
	if !q.mayDecide() {
		return nil
	}
	return q.speculative
}
