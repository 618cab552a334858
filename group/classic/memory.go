package classic

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Bytes of memory apart from what the client has sent.
const (
	memberOverhead   = 1536 // with a share of its group's soft state
	protocolOverhead = 128
)

// freeMetadata is the size up to which a member's metadata or assignment may grow without counting as
// growth. Both change with the partitions that the member owns.
const freeMetadata = 16 << 10

// memberBytes estimates a member's memory. The client id or the instance id is also in the member id.
func memberBytes(clientID string, instance *string, protocols []kmsg.JoinGroupRequestProtocol) int64 {
	size := memberOverhead + 2*len(clientID)
	if instance != nil {
		size += 2 * len(*instance)
	}
	for _, p := range protocols {
		size += protocolOverhead + len(p.Name) + len(p.Metadata)
	}
	return int64(size)
}

func (m *member) bytes() int64  { return memberBytes(m.client.ID, m.instance, m.protocols) }
func (p *pending) bytes() int64 { return memberBytes(p.client, nil, nil) }

// charge adds to the memory of the group's members, and to the shard's while the group is live.
func (g *group) charge(bytes int64) {
	if g.bytes += bytes; g.shardBytes != nil {
		*g.shardBytes += bytes
	}
}

// chargeTo moves the memory of the group's members to another total, or to none.
func (g *group) chargeTo(shardBytes *int64) {
	bytes := g.bytes
	g.charge(-bytes)
	g.shardBytes = shardBytes
	g.charge(bytes)
}

func (g *group) deletePending(id string) {
	if p, ok := g.pending[id]; ok {
		g.charge(-p.bytes())
		delete(g.pending, id)
	}
}

// MemberBytes estimates the memory of all members, including those that only have a member id.
func (s *Groups) MemberBytes() int64 { return s.memberBytes }

// JoinGrowth estimates how many bytes a JoinGroup adds to MemberBytes. It is 0 for a member that joins
// again with about the same metadata, which changes with the partitions that it owns.
func (s *Groups) JoinGrowth(c protocol.Client, req *kmsg.JoinGroupRequest) int64 {
	size := memberBytes(c.ID, req.InstanceID, req.Protocols)
	g := s.live[req.Group]
	if g == nil {
		return size
	}
	m := g.byID[req.MemberID]
	if req.InstanceID != nil && m == nil {
		m = g.statics[*req.InstanceID]
	}
	switch {
	case m == nil:
		return size
	case size <= freeMetadata:
		return 0
	}
	return max(size-m.bytes(), 0)
}

// SyncGrowth estimates how many bytes the assignments of a SyncGroup add to the stored ones. It is 0 for
// small assignments.
func (s *Groups) SyncGrowth(req *kmsg.SyncGroupRequest) int64 {
	size := 0
	for _, a := range req.GroupAssignment {
		size += len(a.MemberAssignment)
	}
	g := s.live[req.Group]
	if g == nil || size <= freeMetadata*len(g.members) {
		return 0
	}
	if stored, ok := s.images.Get(req.Group); ok {
		for n := range stored.Members {
			size -= len(stored.Members[n].Assignment)
		}
	}
	return int64(max(size-freeMetadata, 0))
}
