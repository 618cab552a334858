package quorum

// This file declares brokers unfit, and fit again. decide/move_leaders.go defines the term.

import (
	"math"
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/record"
	"ottla/internal/meta/fitness"
)

const (
	// fitnessPause is the least time between two reviews of the brokers' fitness.
	fitnessPause = fitness.Interval / 2
	// An unfit active controller tries to hand its role over once in resignPause. Each try takes up to resignTime.
	resignPause, resignTime = 5 * time.Second, 500 * time.Millisecond
)

// reviewFitness updates which brokers are unfit. Heartbeats drive it, so it needs no timer.
func (q *Machine) reviewFitness() {
	s := &q.sessions
	if !s.reviewDue || q.now.Sub(s.reviewedAt) < fitnessPause || !q.mayDecide() || !q.mayPropose() || q.overBudget() {
		return
	}
	s.reviewDue, s.reviewedAt = false, q.now
	if !q.o.AutoManage || q.speculative.MetadataLevel() < record.LevelOfFitness {
		return
	}
	changes := q.fitnessChanges()
	if q.resignIfUnfit(changes) || len(changes) == 0 {
		return
	}
	if q.o.Liveness.AwaitsFirstHeartbeat() {
		return // that broker may have crashed, and then the ISRs cannot spare the unfit one
	}
	var records []*record.Record
	for _, c := range changes {
		b := q.speculative.Broker(c.Broker)
		records = append(records, decide.SetUnfit(b, c.Mark))
	}
	// These records come first, so that the moves are decided again if the next entries are lost.
	err := q.propose(pending{}, records)
	if err == nil {
		moves := decide.MoveLeadersAndShrinkISRs(q.env(), q.speculative, math.MaxInt, q.hasSpace)
		if len(moves) > 0 {
			err = q.proposeAll(pending{}, moves, true)
		}
	}
	if err != nil {
		q.o.Logger.Warn("failed to have a broker step aside or return", "error", err)
	}
}

func (q *Machine) fitnessChanges() (changes []fitness.Change) {
	img := q.speculative
	settings := q.settings(img)
	if !settings.Bool("ottla.step.aside.enable") {
		for _, b := range img.Brokers() {
			if b.Unfit != nil {
				changes = append(changes, fitness.Change{Broker: b.ID})
			}
		}
		return changes
	}
	brokers := make([]fitness.Broker, 0, len(img.Brokers()))
	for _, b := range img.Brokers() {
		if b.Active() {
			brokers = append(brokers, fitness.Broker{ID: b.ID, Epoch: b.Epoch, Rack: img.Rack(b.ID), Mark: b.Unfit})
		}
	}
	return q.o.Liveness.Fitness().Review(q.now, brokers, q.o.NodeID)
}

// resignIfUnfit hands the role of the active controller over if this node is unfit, or about to be declared so. It
// reports whether that is in progress. The successor then writes the record, because this node's disk may not
// answer.
//
// The node keeps its role if the others are no majority without it: commits would wait for it anyway.
func (q *Machine) resignIfUnfit(changes []fitness.Change) bool {
	self, s := q.speculative.Broker(q.o.NodeID), &q.sessions
	if self == nil {
		return false
	}
	reason := self.Unfit
	if at := slices.IndexFunc(changes, func(c fitness.Change) bool { return c.Broker == self.ID }); at >= 0 {
		reason = changes[at].Mark
	}
	if !reason.SlowsQuorum(self.Dirs) {
		return false
	}
	if tried := q.now.Sub(s.resignedAt); tried < resignPause {
		return tried < resignTime
	}
	successors := slices.DeleteFunc(slices.Clone(q.conf.GetVoters()), func(id uint64) bool {
		return id == q.RaftID() || !q.responds(id) || q.isUnfit(id)
	})
	if len(successors) <= len(q.conf.GetVoters())/2 {
		return false
	}
	q.o.Logger.Warn("this node is sick, and gives up the role of the active controller", "reason", reason.Reason())
	s.resignedAt = q.now
	q.transferLeadership(func(id uint64) bool { return slices.Contains(successors, id) })
	return true
}

// isUnfit reports whether the broker on a member's node is in service, and unfit in a way that slows the quorum.
func (q *Machine) isUnfit(raftID uint64) bool {
	if !q.committed.HasUnfit() {
		return false
	}
	b := q.committed.Broker(q.nodeOf(raftID))
	return b != nil && !b.Fenced && b.Unfit.SlowsQuorum(b.Dirs)
}
