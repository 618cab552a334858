package quorum

import (
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

// apply makes a committed entry part of the state, in the same way on every member, live and at start-up.
func (q *Machine) apply(e *pb.Entry) error {
	switch e.GetType() {
	case pb.EntryNormal:
		if p := q.queue.proposedAt(e.GetIndex()); p != nil && p.confChange {
			p.err = errChanging // raft had another change in progress, and has put an empty entry in this one's place
		}
	case pb.EntryConfChange:
		var change pb.ConfChange
		if err := proto.Unmarshal(e.GetData(), &change); err != nil {
			return err
		}
		q.conf = q.node.ApplyConfChange(&change)
	case pb.EntryConfChangeV2:
		var change pb.ConfChangeV2
		if err := proto.Unmarshal(e.GetData(), &change); err != nil {
			return err
		}
		q.conf = q.node.ApplyConfChange(&change)
	}
	if e.GetType() != pb.EntryNormal {
		// A removed member may now be gone for good. A power cut must not bring back a configuration that needs it.
		if err := q.storage.SyncCommit(); err != nil {
			return err
		}
	}
	next, delta, err := q.next(e)
	if err != nil {
		return err
	}
	kept := sabotage.On(sabotage.KeepSpeculation) && q.speculative != q.committed
	aclsChanged := next.ACLs() != q.committed.ACLs()
	q.committed, q.applied = next, e.GetIndex()
	if len(q.queue.proposed) == 0 && !kept {
		q.speculative = next
	}
	q.snapshot.bytes += int64(len(e.GetData()))
	q.budget.bytes += len(e.GetData())
	q.snapshot.noteGrowth(delta, aclsChanged)
	q.noteOutdatedSecrets()
	q.noteRegistered(delta)
	q.notePlacement(delta)
	q.noteOutages(delta)
	q.noteOffline(delta)
	q.sessions.due = q.sessions.due || len(delta.Brokers) > 0
	q.publish(delta)
	q.replyApplied()
	return nil
}

// next returns the state after e. The leader reuses the speculative image that it has built from the committed one.
func (q *Machine) next(e *pb.Entry) (*image.Image, *image.Delta, error) {
	at, term := protocol.Offset(e.GetIndex()), protocol.Term(e.GetTerm())
	if p := q.queue.proposedAt(e.GetIndex()); p != nil && p.before == q.committed && q.term == e.GetTerm() {
		return p.after, p.delta, nil
	}
	if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
		next, delta := q.committed.Apply(at, term, nil)
		return next, delta, nil
	}
	next, delta, misplaced, err := Next(q.committed, at, term, e.GetData())
	if misplaced != nil {
		q.o.Logger.Warn("ignoring metadata entry that was proposed for a different offset or term",
			"offset", at, "term", term, "decided_for", misplaced.ID, "decided_in", misplaced.Term)
	}
	return next, delta, err
}

// replyApplied answers the requests whose entry is applied.
func (q *Machine) replyApplied() {
	u, n := &q.queue, 0
	for ; n < len(u.proposed) && u.proposed[n].index <= q.applied; n++ {
		p := &u.proposed[n]
		if p.after == nil {
			u.confirm(*p, q.soleVoter()) // the entry before it may be older than the request, and so proves nothing
			continue
		}
		latency := q.now.Sub(p.proposedAt)
		q.o.Metrics.commitLatency.Observe(latency.Seconds())
		q.election.noteCommit(latency)
		u.inFlight -= p.size
		p.answer()
	}
	clear(u.proposed[:n])
	u.proposed = u.proposed[n:]
	if len(u.proposed) == 0 {
		u.proposed = nil
	}
}
