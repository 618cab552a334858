package streams

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

func newResponse(req *kmsg.StreamsGroupHeartbeatRequest) *streamsreply.Response {
	r := &streamsreply.Response{}
	r.Default()
	r.Version = req.Version
	return r
}

// Refusal is the response to a heartbeat that failed.
func Refusal(req *kmsg.StreamsGroupHeartbeatRequest, err error) *streamsreply.Response {
	r := newResponse(req)
	r.ErrorCode, r.ErrorMessage, r.Status = protocol.ErrorCode(err), protocol.ErrorMessage(err), []status{}
	return r
}

func (h *heartbeat) respond() *streamsreply.Response {
	req, l, m := h.req, h.live, &h.after
	r := newResponse(req)
	r.MemberID, r.MemberEpoch, r.HeartbeatIntervalMillis = m.id, m.epoch, int32(l.settings.heartbeat.Milliseconds())
	r.TaskOffsetIntervalMillis = int32(l.settings.taskOffsetInterval.Milliseconds())
	r.AcceptableRecoveryLag = l.settings.acceptableRecoveryLag
	r.Status, r.Missing = h.allStatuses(), h.layout.missing

	joining, changed := req.MemberEpoch == joinEpoch, !slices.Equal(m.assigned, h.before.assigned)
	// A member reports its tasks again after a failed request. If they are not the assigned ones, it
	// may have missed the response that changed them.
	if joining || changed || h.owned.known && !h.owned.sameTasks(m.assigned) {
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks =
			m.assigned.taskIDs(active), m.assigned.taskIDs(standby), m.assigned.taskIDs(warmup)
	}
	if !h.created && (m.endpoint != h.before.endpoint || changed && m.endpoint.set) {
		l.endpointEpoch++
	}
	r.EndpointInformationEpoch = l.endpointEpoch
	if req.EndpointInformationEpoch != l.endpointEpoch || joining && m.endpoint.set {
		r.PartitionsByUserEndpoint = h.endpoints()
	}
	return r
}

func (h *heartbeat) allStatuses() []status {
	out := append([]status{}, h.statuses...) // not null: the client keeps its last statuses otherwise
	if h.layout.problem != nil {
		out = append(out, *h.layout.problem)
	}
	if by := h.live.shutdownBy; by != "" {
		out = append(out, *statusf(shutdownApplication, "Streams group member %s encountered a fatal error and "+
			"requested a shutdown for the entire application.", by))
	}
	var missing []string
	for _, name := range h.live.settings.requiredTags {
		if !slices.ContainsFunc(h.after.tags, func(tag keyValue) bool { return tag.key == name }) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 && h.req.Version >= 1 {
		out = append(out, *statusf(missingClientTags, "Missing required client tags for rack-aware standby "+
			"assignment: [%s]. Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(missing, ", ")))
	}
	return out
}

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// endpoints says which partitions each member serves for interactive queries.
func (h *heartbeat) endpoints() []endpointPartitions {
	out := []endpointPartitions{}
	for _, m := range h.members() {
		if !m.endpoint.set {
			continue
		}
		e := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: m.endpoint.host, Port: m.endpoint.port}}
		for _, r := range roles {
			for topic, partitions := range h.layout.topology.partitionsOf(m.assigned, r, h.cluster) {
				if r == active {
					e.ActivePartitions = append(e.ActivePartitions, activePartitions{Topic: topic, Partitions: partitions})
				} else {
					e.StandbyPartitions = append(e.StandbyPartitions, standbyPartitions{Topic: topic, Partitions: partitions})
				}
			}
		}
		out = append(out, e)
	}
	return out
}
