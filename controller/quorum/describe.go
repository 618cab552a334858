package quorum

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/protocol"
)

// describe answers DescribeQuorum (KIP-595, KIP-836, KIP-853). The handler has checked the partition. Learners and
// broker-only nodes are observers. A member that is no longer registered has node id -1. Its offset and times are -1
// until it responds in this leadership. The leader's own times are the present, as in Apache Kafka.
func (q *Machine) describe() *kmsg.DescribeQuorumResponse {
	g := q.newRoster(q.controllers())
	resp := kmsg.NewPtrDescribeQuorumResponse()
	p := kmsg.NewDescribeQuorumResponseTopicPartition()
	resp.ErrorMessage, p.ErrorMessage = new(string), new(string) // empty and not null, as Kafka sends it
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = int32(q.o.NodeID), int32(g.Term), nextOffset(g.Commit)
	for _, m := range g.byNode() {
		c := g.registered(m.RaftID)
		if m.Role != Voter && !m.Leaving {
			p.Observers = append(p.Observers, g.replica(c, m, q.now))
			continue
		}
		p.CurrentVoters = append(p.CurrentVoters, g.replica(c, m, q.now))
		if c != nil {
			resp.Nodes = append(resp.Nodes, listeners(c))
		}
	}
	p.Observers = append(p.Observers, q.followers(g)...)
	if len(p.Observers) > 0 {
		resp.UnknownTags.Set(marker.SuccessorsTag, g.encodeSuccessors())
	}
	t := kmsg.NewDescribeQuorumResponseTopic()
	t.Topic, t.Partitions = protocol.MetadataTopic, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	if g.votersChanging(q.wantedVoters()) {
		resp.UnknownTags.Set(protocol.VotersChangingTag, nil)
	}
	if q.o.Joining != nil && q.o.Joining() > 0 {
		resp.UnknownTags.Set(protocol.JoiningTag, nil)
	}
	if q.snapshot.full() {
		resp.UnknownTags.Set(marker.MetadataFullTag, binary.AppendUvarint(nil, uint64(q.snapshot.size)))
	}
	q.describeUpgrade(resp)
	rebuilds := q.describeRebuilds()
	if len(rebuilds) > 0 {
		resp.UnknownTags.Set(protocol.RebuildsTag, protocol.AppendRebuilds(nil, rebuilds))
	}
	q.describePlannedWork(resp, g, rebuilds)
	return resp
}

// votersChanging tells whether a membership change is in progress, or the number of voters is still
// to grow or shrink towards want.
func (g *roster) votersChanging(want int) bool {
	voters := len(g.voters())
	step := voterStep(voters)
	return g.Changing || voters+step <= min(want, g.possibleVoters()) || voters-step >= want
}

func (g *roster) encodeSuccessors() (value []byte) {
	for _, c := range g.controllers {
		if m := g.member(c.RaftID); !g.decommissioned(c.RaftID) && (m == nil || m.Role != Voter) {
			value = binary.BigEndian.AppendUint32(value, uint32(c.ID))
		}
	}
	return value
}

// possibleVoters counts the controllers, without the decommissioned ones that have no vote.
func (g *roster) possibleVoters() (n int) {
	for _, c := range g.controllers {
		if m := g.member(c.RaftID); !g.decommissioned(c.RaftID) || (m != nil && m.Role == Voter) {
			n++
		}
	}
	return n
}

// byNode is the members by node id, the unregistered ones last.
func (g *roster) byNode() []*Member {
	list := make([]*Member, 0, len(g.Members))
	for _, c := range g.controllers {
		if m := g.member(c.RaftID); m != nil {
			list = append(list, m)
		}
	}
	for n := range g.Members {
		if m := &g.Members[n]; g.registered(m.RaftID) == nil {
			list = append(list, m)
		}
	}
	return list
}

func (g *roster) replica(c *image.Controller, m *Member, now time.Time) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	r := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	r.ReplicaID, r.LogEndOffset = int32(protocol.NoBroker), int64(protocol.NoOffset)
	if c != nil {
		r.ReplicaID, r.ReplicaDirectoryID = int32(c.ID), c.Directory
	}
	switch {
	case m.RaftID == g.RaftID:
		r.LogEndOffset = nextOffset(g.LastIndex)
	case m.Heard:
		r.LogEndOffset = nextOffset(m.Match)
	}
	if m.Heard {
		r.LastFetchTimestamp = now.Add(-m.Silent).UnixMilli()
	}
	if m.Caught {
		r.LastCaughtUpTimestamp = now.Add(-m.Behind).UnixMilli()
	}
	return r
}

// followers is the brokers that have no part in the quorum, as their heartbeats tell of them.
func (q *Machine) followers(g *roster) (out []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
	for _, b := range q.committed.Brokers() {
		if b.Fenced || g.node(int32(b.ID)) != nil {
			continue
		}
		r := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		r.ReplicaID, r.LogEndOffset = int32(b.ID), int64(protocol.NoOffset)
		if len(b.Dirs) > 0 {
			r.ReplicaDirectoryID = b.Dirs[0]
		}
		if q.o.Liveness != nil {
			if applied, at, known := q.o.Liveness.Applied(b.ID); known {
				r.LogEndOffset, r.LastFetchTimestamp = int64(applied)+1, at.UnixMilli()
				if uint64(applied) >= g.Commit {
					r.LastCaughtUpTimestamp = r.LastFetchTimestamp
				}
			}
		}
		out = append(out, r)
	}
	return out
}

func listeners(c *image.Controller) kmsg.DescribeQuorumResponseNode {
	n := kmsg.NewDescribeQuorumResponseNode()
	n.NodeID = int32(c.ID)
	for _, e := range c.Endpoints {
		l := kmsg.NewDescribeQuorumResponseNodeListener()
		l.Name, l.Host, l.Port = e.Listener, e.Host, uint16(e.Port)
		n.Listeners = append(n.Listeners, l)
	}
	return n
}

// nextOffset is Kafka's name for a place in the log: that of the first entry which is not there yet.
func nextOffset(index uint64) int64 { return int64(index) + 1 }
