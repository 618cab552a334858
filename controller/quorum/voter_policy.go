package quorum

import (
	"cmp"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

const (
	lostAfter = 10 * time.Minute // a voter that is silent for this long is replaced
	// A learner can become a voter if it is at most so many entries behind, and has responded within ten heartbeats.
	promotableLag     = 100
	promotableSilence = time.Second
	reviewTicks       = 4 // between two runs of the policy
)

// reviewMembers starts the next membership change, if the policy wants one.
func (q *Machine) reviewMembers() {
	if !q.o.AutoManage || !q.mayDecide() || q.changing() || q.Reencrypting() {
		return
	}
	due := q.voters.reviewDue || (!q.Alone() && q.ticks-q.voters.reviewedAt >= reviewTicks)
	if !due || !q.mayPropose() {
		return
	}
	q.voters.reviewedAt, q.voters.reviewDue = q.ticks, false
	g, want := q.newRoster(q.committed.Controllers()), q.wantedVoters()
	q.o.Metrics.showVotersChanging(g.votersChanging(want))
	if changes := g.plan(want); len(changes) > 0 {
		q.ChangeMembers(changes, func(err error) {
			q.voters.reviewDue = true
			if err != nil {
				q.o.Logger.Warn("failed to change metadata quorum membership", "changes", changes, "error", err)
			}
		})
	}
}

// noteRegistered schedules the policy if its input has changed. A nil delta may have changed anything.
func (q *Machine) noteRegistered(d *image.Delta) {
	if d == nil || len(d.Controllers) > 0 || len(d.Brokers) > 0 {
		q.voters.registeredAt = q.ticks
	}
	if d == nil || len(d.Controllers) > 0 || len(d.Brokers) > 0 || len(d.Configs) > 0 || d.Features || d.Controller {
		q.voters.reviewDue = true
	}
}

func (q *Machine) wantedVoters() int {
	return int(q.settings(q.committed).Int("ottla.quorum.voters"))
}

func (q *Machine) isVoter(id protocol.BrokerID) bool {
	return slices.ContainsFunc(q.controllers(), func(c *image.Controller) bool { return c.ID == id && q.votes(c.RaftID) })
}

// nodeOf returns the node that is registered with a raft id, or NoBroker.
func (q *Machine) nodeOf(raftID uint64) protocol.BrokerID {
	g := roster{controllers: q.controllers()}
	return g.nodeID(raftID)
}

// controllers returns the registered controllers by node id, and always this node: a single node need not register.
func (q *Machine) controllers() []*image.Controller {
	list := q.committed.Controllers()
	byID := func(c *image.Controller, id protocol.BrokerID) int { return cmp.Compare(c.ID, id) }
	n, registered := slices.BinarySearchFunc(list, q.o.NodeID, byID)
	if registered {
		return list
	}
	self := &image.Controller{ID: q.o.NodeID, RaftID: q.RaftID()}
	if b := q.committed.Broker(self.ID); b != nil {
		self.Endpoints = b.Endpoints
		if len(b.Dirs) > 0 {
			self.Directory = b.Dirs[0] // which has the metadata log
		}
	}
	return slices.Insert(slices.Clone(list), n, self)
}

// plan returns the next membership change towards want voters, or nil.
//
//   - A registered controller joins as a learner. A member whose raft id is no longer registered is removed, but a
//     voter only when another takes its place.
//   - A voter that is silent for lostAfter swaps roles with a learner that has caught up. It is never just dropped:
//     a failure would then shrink the quorum, and the next failure could be fatal.
//   - There are 1, 3 or 5 voters, because an even number survives no more failures than one less.
//   - Voters spread over racks (spread.go).
func (g *roster) plan(want int) []Change {
	if !g.Leads || g.Changing {
		return nil
	}
	grow := func() []Change { return g.grow(want) }
	shrink := func() []Change { return g.shrink(want) }
	for _, rule := range []func() []Change{g.replaceLost, g.syncLearners, grow, shrink, g.spread} {
		if changes := rule(); len(changes) > 0 {
			return changes
		}
	}
	return nil
}

// roster is the policy's input: the members beside the controllers' registrations.
type roster struct {
	Status
	controllers []*image.Controller // by node id
	sites       map[uint64]site     // by raft id
	quiet       bool                // spreadAfterTicks have passed
}

func (g *roster) registered(raftID uint64) *image.Controller {
	for _, c := range g.controllers {
		if c.RaftID == raftID {
			return c
		}
	}
	return nil
}

func (g *roster) node(id int32) *image.Controller {
	for _, c := range g.controllers {
		if int32(c.ID) == id {
			return c
		}
	}
	return nil
}

func (g *roster) member(raftID uint64) *Member {
	for n := range g.Members {
		if g.Members[n].RaftID == raftID {
			return &g.Members[n]
		}
	}
	return nil
}

func (g *roster) voters() (voters []*Member) {
	for n := range g.Members {
		if g.Members[n].Role == Voter {
			voters = append(voters, &g.Members[n])
		}
	}
	return voters
}

// candidates are the learners that could vote now and are not being decommissioned, by node id.
func (g *roster) candidates() []uint64 {
	return slices.DeleteFunc(g.promotableLearners(), g.decommissioned)
}

// expectsCandidate reports whether a controller that is not decommissioned may become a candidate.
func (g *roster) expectsCandidate() bool {
	return slices.ContainsFunc(g.controllers, func(c *image.Controller) bool {
		m := g.member(c.RaftID)
		return !g.decommissioned(c.RaftID) && (m == nil || (m.Role == Learner && !g.lost(m)))
	})
}

func (g *roster) promotableLearners() (ids []uint64) {
	for _, c := range g.controllers {
		if m := g.member(c.RaftID); m != nil && g.promotable(m) {
			ids = append(ids, m.RaftID)
		}
	}
	return ids
}

func (g *roster) promotable(m *Member) bool {
	if sabotage.On(sabotage.EmptiedNodeVotes) && !g.knowsVoters() {
		return m.Role == Learner
	}
	return m.Role == Learner && g.caughtUp(m)
}

func (g *roster) caughtUp(m *Member) bool {
	return m.Active && m.Following && m.Silent <= promotableSilence && m.Match+promotableLag >= g.LastIndex
}

// lost reports whether a voter is to be replaced. The leader never is.
func (g *roster) lost(m *Member) bool {
	return m.RaftID != g.RaftID && (m.Silent >= lostAfter || g.registered(m.RaftID) == nil)
}

// demote takes a vote away. The member stays as a learner, unless its raft id is no longer registered.
func (g *roster) demote(m *Member) Change {
	if g.registered(m.RaftID) == nil && m.RaftID != g.RaftID {
		return Change{m.RaftID, NoMember}
	}
	return Change{m.RaftID, Learner}
}

// knowsVoters reports whether every voter is registered. Until then no voter is added, because the next leader would
// consider the unregistered one lost. The bootstrap node may register late.
func (g *roster) knowsVoters() bool {
	return !slices.ContainsFunc(g.voters(), func(m *Member) bool { return g.registered(m.RaftID) == nil })
}

func (g *roster) replaceLost() []Change {
	candidates := g.candidates()
	if !g.expectsCandidate() {
		candidates = g.promotableLearners() // a decommissioned voter is better than a lost one
	}
	if len(candidates) == 0 {
		return nil
	}
	var worst *Member
	for _, m := range g.voters() {
		if g.lost(m) && (worst == nil || (g.registered(m.RaftID) == nil && g.registered(worst.RaftID) != nil)) {
			worst = m
		}
	}
	if worst == nil {
		return nil
	}
	out := g.demote(worst)
	return []Change{g.after(out).promote(candidates), out}
}

// syncLearners adds one registered controller as a learner, or removes one learner that is no longer registered.
func (g *roster) syncLearners() []Change {
	for _, c := range g.controllers {
		if g.member(c.RaftID) == nil {
			return []Change{{c.RaftID, Learner}}
		}
	}
	for n := range g.Members {
		if m := &g.Members[n]; m.Role == Learner && g.registered(m.RaftID) == nil {
			return []Change{{m.RaftID, NoMember}}
		}
	}
	return nil
}

func (g *roster) grow(want int) (changes []Change) {
	voters, candidates := len(g.voters()), g.candidates()
	step := voterStep(voters)
	if voters+step > want || len(candidates) < step || !g.knowsVoters() {
		return nil
	}
	for range step {
		next := g.after(changes...)
		changes = append(changes, next.promote(next.candidates()))
	}
	return changes
}

// voterStep returns how many voters are added or removed at once, so that their number is odd afterwards.
func voterStep(voters int) int { return 1 + voters%2 }

// shrink makes learners of the least useful voters.
func (g *roster) shrink(want int) (changes []Change) {
	voters := g.voters()
	step := voterStep(len(voters))
	if len(voters)-step < want {
		return nil
	}
	for range step {
		next := g.after(changes...)
		changes = append(changes, g.demote(next.leastUseful(next.voters())))
	}
	left := g.after(changes...).voters()
	active := 0
	for _, m := range left {
		if m.Active || m.RaftID == g.RaftID {
			active++
		}
	}
	if active <= len(left)/2 {
		return nil // no majority would be left
	}
	return changes
}

func (g *roster) nodeID(raftID uint64) protocol.BrokerID {
	if c := g.registered(raftID); c != nil {
		return c.ID
	}
	return protocol.NoBroker
}

// compareBool puts false first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
