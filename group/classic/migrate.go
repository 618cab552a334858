package classic

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
)

// Snapshot is a group with members, on its way to or from the consumer protocol (KIP-848).
type Snapshot struct {
	ProtocolType string
	Generation   int32
	Members      []MemberSnapshot
	// Rebalance is why the group is rebalancing, or empty if it is stable.
	Rebalance string
	// Departed is the id of a member whose departure caused the rebalance. Only Import reads it.
	Departed string
}

// MemberSnapshot is one member of a Snapshot.
type MemberSnapshot struct {
	ID                               string
	Instance                         *string
	Client                           protocol.Client
	SessionTimeout, RebalanceTimeout time.Duration
	Protocols                        []kmsg.JoinGroupRequestProtocol
	// Subscription is the member's metadata for the group's protocol. Only Export sets it.
	Subscription []byte
	Assignment   []byte
}

// Export returns a group that is not empty.
func (s *Groups) Export(id string) (Snapshot, bool) {
	g := s.liveGroup(id)
	if g == nil || g.state == empty {
		return Snapshot{}, false
	}
	out := Snapshot{ProtocolType: g.protocolType, Generation: g.generation}
	if g.state != stable {
		out.Rebalance = g.state.String()
	}
	for _, m := range g.members {
		subscription := m.metadata(g.protocol)
		if subscription == nil { // it joined in the current rebalance
			subscription = m.protocols[0].Metadata
		}
		out.Members = append(out.Members, MemberSnapshot{
			ID: m.id, Instance: m.instance, Client: m.client, SessionTimeout: m.sessionTimeout,
			RebalanceTimeout: m.rebalanceTimeout, Protocols: m.protocols, Subscription: subscription,
			Assignment: m.assignment,
		})
	}
	return out, true
}

// Evict deletes a group whose members now belong to a consumer group. Waiting members must rejoin.
func (s *Groups) Evict(id string) runtime.Effects {
	s.discard(id)
	return runtime.Effects{Records: []runtime.Record{tombstone(id)}, Failed: func(error) { s.restore(id) }}
}

// discard drops a group's soft state.
func (s *Groups) discard(id string) {
	if g := s.live[id]; g != nil {
		for _, m := range slices.Clone(g.members) {
			m.answerSync(syncError(kerr.RebalanceInProgress))
			s.remove(g, m, joinError(m.id, kerr.RebalanceInProgress))
		}
		g.transition(s.now, empty)
	}
	s.Deleted(id)
}

// restore goes back to what the log says about a group after a migration could not be written.
func (s *Groups) restore(id string) {
	s.discard(id)
	s.liveGroup(id)
}

// Import creates a group from the classic members of a consumer group. They share a protocol.
func (s *Groups) Import(now time.Time, id string, from Snapshot) runtime.Effects {
	t := s.begin(now)
	s.discard(id)
	g := newGroup(id, now)
	g.generation, g.assigned, g.state = from.Generation, from.Generation, stable
	s.adopt(g)
	for _, v := range from.Members {
		m := &member{id: v.ID, instance: v.Instance, client: v.Client, assignment: v.Assignment, said: said{
			protocols: v.Protocols, sessionTimeout: v.SessionTimeout, rebalanceTimeout: v.RebalanceTimeout,
		}}
		g.add(m, from.ProtocolType)
		s.watch(g, m)
		s.heard(m, m.sessionTimeout)
	}
	g.protocol = g.elect()
	g.subscribe()
	// A rebalance is not in the log until it ends. So the record keeps the departed member, as it does
	// when a member leaves a classic group: after a failover its session expires and starts another.
	recorded := *g
	if from.Rebalance != "" && g.byID[from.Departed] == nil {
		recorded.members = append(slices.Clone(g.members), &member{id: from.Departed, said: g.members[0].said})
	}
	s.write(t, g, recorded.record(func(m *member) []byte { return m.assignment }), nil, func(error) { s.restore(id) })
	if from.Rebalance != "" {
		s.prepareRebalance(t, g, "the group went back to the classic protocol: "+from.Rebalance)
	}
	return t.effects()
}

// Protocol returns the protocol of a group with members.
func (s *Groups) Protocol(id string) string { return s.liveGroup(id).protocol }
