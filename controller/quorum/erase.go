package quorum

// This file takes outdated secrets off this node's disk. The log is rolled, so that the segments before some index hold
// them all. Once that index is applied, a snapshot replaces those segments and the older snapshots.

import (
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/image"
	"ottla/controller/record"
)

// erasureDelay gathers changes, and lets the other nodes fetch the entries that would cost them a snapshot.
const erasureDelay = 5 * time.Second

// erasureRate adds to the delay, in bytes of the last snapshot per second. Otherwise a client that keeps changing a
// secret could have a large snapshot replaced faster than a node can fetch it.
const erasureRate = 1 << 20

type erasure struct {
	wanted bool      // by a change since the last roll
	rollAt time.Time // zero until the wish is seen
	// index and term are those of the last entry before the roll, until the snapshot begins; otherwise 0.
	index, term uint64
}

func (q *Machine) noteOutdatedSecrets() {
	if q.applied > 0 && uint64(q.committed.SecretsOutdatedAt()) == q.applied {
		q.wantErasure()
	}
}

func (q *Machine) wantErasure() {
	q.erasure.wanted = true
	if !q.catchUp.done && len(q.o.Sealer.Previous) > 0 {
		q.oldKeyUpTo = q.applied
	}
}

// Reencrypting reports whether the disk may still have values that an earlier cluster secret has encrypted. A node that
// never had that secret could not read them, so it must be sent neither entries nor a snapshot meanwhile.
func (q *Machine) Reencrypting() bool { return q.oldKeyUpTo > 0 }

// postponeErasure follows a failure, such as a full disk, which must not keep the metadata from the other nodes.
func (q *Machine) postponeErasure() {
	q.erasure, q.oldKeyUpTo = erasure{wanted: true, rollAt: q.now.Add(time.Minute)}, 0
}

// resumeErasure looks at the entries that a start does not apply. The node may have stopped between an erasure's
// snapshot and its end.
func (q *Machine) resumeErasure() error {
	next, err := q.storage.FirstIndex()
	for err == nil && q.o.Sealer != nil && next <= q.applied && !q.erasure.wanted {
		var entries []*pb.Entry
		entries, err = q.storage.Entries(next, q.applied+1, chunkBytes)
		for _, e := range entries {
			if mayHaveSecret(e) {
				q.wantErasure()
			}
			next++
		}
	}
	return err
}

func mayHaveSecret(e *pb.Entry) (found bool) {
	if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
		return false
	}
	p, err := parseProposal(e.GetData())
	if err == nil {
		err = record.Each(p.records, func(r *record.Record) { found = found || image.HasSecret(r) })
	}
	return found || err != nil
}

// prepareErasure rolls the log when that is due, and reports whether the snapshot may begin.
func (q *Machine) prepareErasure() bool {
	e := &q.erasure
	if e.index > 0 {
		if term, err := q.storage.Term(e.index); err != nil || term != e.term { // a truncation has undone the roll
			*e = erasure{wanted: true}
		}
	}
	if e.wanted && e.index == 0 && e.rollAt.IsZero() {
		e.rollAt = q.now.Add(erasureDelay + time.Duration(q.snapshot.size/erasureRate)*time.Second)
	}
	if !e.rollAt.IsZero() && (q.Reencrypting() || !q.now.Before(e.rollAt)) {
		index, term, err := q.storage.Roll()
		if err != nil {
			q.o.Logger.Warn("postponing the removal of old secrets from the metadata log", "error", err)
			q.postponeErasure()
			return false
		}
		*e = erasure{index: index, term: term}
	}
	return e.index > 0 && q.applied >= e.index
}
