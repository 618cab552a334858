package quorum

import (
	"cmp"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/drain"
	"ottla/protocol/config"
)

// spreadAfterTicks is how long the leader and all registrations must have been unchanged before a
// vote moves only for the sake of the racks. It keeps such changes out of a rolling restart.
const spreadAfterTicks = uint64(30 * time.Second / tick)

// site is what the choice of voters knows about a controller besides its log.
type site struct {
	rack           string // "" also for a node without the broker role
	stopping       bool   // its broker is fenced or shutting down
	drained        bool
	decommissioned bool
}

// newRoster describes the members and the given controllers as of the committed metadata.
func (q *Machine) newRoster(controllers []*image.Controller) *roster {
	g := &roster{Status: q.Status(), controllers: controllers, sites: map[uint64]site{}}
	g.quiet = q.ticks-max(q.activity.start, q.voters.registeredAt) >= spreadAfterTicks
	values := config.Values{DynamicDefault: q.committed.Config(config.Broker, "")}
	drained, decommissioned := drain.Drained(values), drain.Decommissioned(values)
	for _, c := range controllers {
		s := site{drained: slices.Contains(drained, c.ID), decommissioned: slices.Contains(decommissioned, c.ID)}
		if b := q.committed.Broker(c.ID); b != nil {
			s.stopping = b.Fenced || b.InControlledShutdown
			if b.Rack != nil {
				s.rack = *b.Rack
			}
		}
		g.sites[c.RaftID] = s
	}
	return g
}

func (g *roster) decommissioned(raftID uint64) bool { return g.sites[raftID].decommissioned }

// after returns the roster as it would be after the changes.
func (g *roster) after(changes ...Change) *roster {
	next := *g
	next.Members = slices.Clone(g.Members)
	for _, c := range changes {
		next.member(c.RaftID).Role = c.To
	}
	return &next
}

// rackVoters counts the voters in a member's rack. Nodes without a rack count as one rack.
func (g *roster) rackVoters(raftID uint64) (n int) {
	for _, m := range g.voters() {
		if g.sites[m.RaftID].rack == g.sites[raftID].rack {
			n++
		}
	}
	return n
}

// promote chooses the first of the candidates whose rack has the fewest voters.
func (g *roster) promote(candidates []uint64) Change {
	best := slices.MinFunc(candidates, func(a, b uint64) int { return cmp.Compare(g.rackVoters(a), g.rackVoters(b)) })
	return Change{best, Voter}
}

// leastUseful returns the voter that the quorum misses least. That is never the leader.
func (g *roster) leastUseful(voters []*Member) *Member {
	return slices.MinFunc(voters, func(a, b *Member) int {
		return cmp.Or(
			compareBool(a.RaftID == g.RaftID, b.RaftID == g.RaftID),
			-compareBool(g.lost(a), g.lost(b)),
			compareBool(a.Active, b.Active),
			-compareBool(g.decommissioned(a.RaftID), g.decommissioned(b.RaftID)),
			-cmp.Compare(g.rackVoters(a.RaftID), g.rackVoters(b.RaftID)),
			-cmp.Compare(g.nodeID(a.RaftID), g.nodeID(b.RaftID)),
		)
	})
}

// spreadsBetter reports whether a voter should give its vote to a learner. Each such swap lowers the
// sum of the squared voter counts of the racks, so swaps cannot go in a circle.
func (g *roster) spreadsBetter(voter, learner uint64) bool {
	s := g.sites[learner]
	if s.rack == "" || s.drained || s.decommissioned {
		return false
	}
	rackUnknown := slices.ContainsFunc(g.voters(), func(m *Member) bool { return g.sites[m.RaftID].rack == "" })
	return !rackUnknown && g.rackVoters(voter) >= g.rackVoters(learner)+2
}

// crowded returns the voters that should give their vote to a learner: none, or at least two.
func (g *roster) crowded(learner uint64) []*Member {
	return slices.DeleteFunc(g.voters(), func(m *Member) bool { return !g.spreadsBetter(m.RaftID, learner) })
}

// spread moves one vote to a rack with fewer voters, while all voters are healthy.
func (g *roster) spread() []Change {
	unhealthy := func(m *Member) bool {
		return g.sites[m.RaftID].stopping || (m.RaftID != g.RaftID && !g.caughtUp(m))
	}
	if !g.quiet || slices.ContainsFunc(g.voters(), unhealthy) {
		return nil
	}
	candidates := slices.DeleteFunc(g.candidates(), func(id uint64) bool {
		return g.sites[id].stopping || len(g.crowded(id)) == 0
	})
	if len(candidates) == 0 {
		return nil
	}
	in := g.promote(candidates)
	return []Change{in, g.demote(g.leastUseful(g.crowded(in.RaftID)))}
}
