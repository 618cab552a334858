package quorum

import (
	"cmp"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// lostAfter is how long a voter has to be silent before another node takes its place.
	lostAfter = 10 * time.Minute
	// promotableLag is how many entries a learner that becomes a voter may be behind: what it gets within a few messages.
	promotableLag = 100
	// promotableSilence is how long a learner that becomes a voter may not have been heard of: heartbeats come ten times as often.
	promotableSilence = time.Second
	// reviewTicks is how often the leader looks at the members.
	reviewTicks = 4
)

// review is the leader's looking after the members.
type review struct {
	at  uint64 // tick of the last one
	due bool   // something was registered or has changed since

	registeredAt uint64 // tick of the last change to a broker's or a controller's registration
}

// reviewMembers proposes the next change of the members, if one is due. It is for a leader with Options.Govern.
func (q *Machine) reviewMembers() {
	if !q.o.Govern || !q.mayDecide() || q.changing() || q.ending() || q.Reencrypting() {
		return
	}
	due := q.review.due || !q.Alone() && q.ticks-q.review.at >= reviewTicks
	if !due || !q.mayPropose() {
		return
	}
	q.review.at, q.review.due = q.ticks, false
	g, want := q.newRoster(q.committed.Controllers()), q.wantedVoters()
	q.o.Metrics.showVotersChanging(g.votersChanging(want))
	if changes := g.plan(want); len(changes) > 0 {
		q.ChangeMembers(changes, func(err error) {
			if q.review.due = true; err != nil {
				q.o.Logger.Warn("failed to change metadata quorum membership", "changes", changes, "error", err)
			}
		})
	}
}

// noteRegistered has the members looked at after a change of what they come from.
func (q *Machine) noteRegistered(d *image.Delta) {
	if d == nil || len(d.Controllers) > 0 || len(d.Brokers) > 0 {
		q.review.registeredAt = q.ticks
	}
	if d == nil || len(d.Controllers) > 0 || len(d.Brokers) > 0 || len(d.Configs) > 0 || d.Features || d.Controller {
		q.review.due = true
	}
}

func (q *Machine) wantedVoters() int {
	return int(config.Values{Static: q.o.Static, DynamicDefault: q.committed.Config(config.Broker, "")}.Int("ottla.quorum.voters"))
}

// isVoter tells whether a node is one of the voters.
func (q *Machine) isVoter(id protocol.BrokerID) bool {
	return slices.ContainsFunc(q.controllers(), func(c *image.Controller) bool { return c.ID == id && slices.Contains(q.conf.GetVoters(), c.RaftID) })
}

// nodeOf is the id of the node that is registered with a raft id, or NoBroker.
func (q *Machine) nodeOf(raftID uint64) protocol.BrokerID {
	g := roster{controllers: q.controllers()}
	return g.nodeID(raftID)
}

// controllers is who is registered as one, by node id, and this node in any case: one that is alone may not have registered.
func (q *Machine) controllers() []*image.Controller {
	list := q.committed.Controllers()
	n, registered := slices.BinarySearchFunc(list, q.o.NodeID, func(c *image.Controller, id protocol.BrokerID) int { return cmp.Compare(c.ID, id) })
	if registered {
		return list
	}
	self := &image.Controller{ID: q.o.NodeID, RaftID: q.storage.RaftID()}
	if b := q.committed.Broker(self.ID); b != nil {
		self.Endpoints = b.Endpoints
		if len(b.Dirs) > 0 {
			self.Directory = b.Dirs[0] // where the metadata log lies
		}
	}
	return slices.Insert(slices.Clone(list), n, self)
}

// plan is the next change of the members; none if all is as it should be. want is how many voters there are to be.
//
//   - Who is registered is a member: a learner first. Who is no longer registered, or has another raft id since its disk was lost, goes; a voter only when another takes its place.
//   - A voter that was silent for lostAfter is replaced by a learner that has the log, and learns from then on. It is never merely dropped: that would make the majority smaller
//     because of a failure, and the next failure fatal.
//   - There are 1, 3 or 5 voters, never 2 or 4: an even number survives no more failures than one less, and has more nodes to fail. So they come and go in pairs.
//   - Voters spread over racks (spread.go).
func (g *roster) plan(want int) []Change {
	if !g.Leads || g.Changing {
		return nil
	}
	for _, rule := range []func() []Change{g.replaceLost, g.tidyLearners, g.grow(want), g.shrink(want), g.spread} {
		if changes := rule(); len(changes) > 0 {
			return changes
		}
	}
	return nil
}

// roster is members and registrations side by side.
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

// lost tells whether a voter is to be replaced. The leader itself is not: it is here.
func (g *roster) lost(m *Member) bool {
	return m.RaftID != g.RaftID && (m.Silent >= lostAfter || g.registered(m.RaftID) == nil)
}

// instead is a voter leaving: it learns on, unless its disk is no more.
func (g *roster) instead(m *Member) Change {
	if g.registered(m.RaftID) == nil && m.RaftID != g.RaftID {
		return Change{m.RaftID, NoMember}
	}
	return Change{m.RaftID, Learner}
}

// knowsVoters tells whether every voter is registered. Before that none are added: one that is known only later, as a founder's registration may be, would be taken for lost by the next leader.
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
		if g.lost(m) && (worst == nil || g.registered(m.RaftID) == nil && g.registered(worst.RaftID) != nil) {
			worst = m
		}
	}
	if worst == nil {
		return nil
	}
	out := g.instead(worst)
	return []Change{g.after(out).promote(candidates), out}
}

// tidyLearners adds one that is missing, or removes one whose node is not registered any more.
func (g *roster) tidyLearners() []Change {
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

func (g *roster) grow(want int) func() []Change {
	return func() (changes []Change) {
		voters, candidates := len(g.voters()), g.candidates()
		step := pair(voters)
		if voters+step > want || len(candidates) < step || !g.knowsVoters() {
			return nil
		}
		for range step {
			next := g.after(changes...)
			changes = append(changes, next.promote(next.candidates()))
		}
		return changes
	}
}

// pair is how many voters come or go at once: two, or one where there is an even number, which nobody makes here.
func pair(voters int) int { return 1 + voters%2 }

// shrink makes learners of the least useful voters.
func (g *roster) shrink(want int) func() []Change {
	return func() (changes []Change) {
		voters := g.voters()
		step := pair(len(voters))
		if len(voters)-step < want {
			return nil
		}
		for range step {
			next := g.after(changes...)
			changes = append(changes, g.instead(next.leastUseful(next.voters())))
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
