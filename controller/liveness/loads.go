package liveness

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
)

// Loads and free bytes are what brokers have told this leadership. No record says them: who leads next is told again.

// mostPartitions bounds what a broker's word can cost.
const mostPartitions = 1 << 17

// told takes what a heartbeat says of partitions.
func (m *Machine) told(s *session, req *kmsg.BrokerHeartbeatRequest) {
	free, loads, ok := decide.ToldLoads(req)
	if !ok {
		return
	}
	s.freeBytes = free
	for _, l := range loads {
		if l.Partition >= mostPartitions {
			continue
		}
		list := m.loads[l.ID]
		for len(list) <= int(l.Partition) {
			list = append(list, decide.Load{})
		}
		list[l.Partition] = l.Load
		m.loads[l.ID] = list
	}
}

// Forget drops the loads of topics that are no more, once there may be many of them.
func (m *Machine) Forget(img *image.Image) {
	if len(m.loads) <= 2*img.TopicCount()+10 {
		return
	}
	for id := range m.loads {
		if img.TopicByID(id) == nil {
			delete(m.loads, id)
		}
	}
}

// Loads implements decide.Sessions.
func (m *Machine) Loads(topic protocol.TopicID) []decide.Load { return m.loads[topic] }

// Free implements decide.Sessions.
func (m *Machine) Free(id protocol.BrokerID) int64 {
	if s := m.sessions[id]; s != nil && s.freeBytes > 0 {
		return s.freeBytes
	}
	return -1
}
