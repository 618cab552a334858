package streams

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/internal/base/nullable"
)

// The limits on what a group can make the coordinator keep.
const (
	maxMembers       = 10_000 // whatever group.streams.max.size says
	maxTasks         = 20_000 // active tasks of a topology
	maxSubtopologies = 1_000
	maxTopics        = 5_000 // mentions of a topic in a topology
	maxTopologyBytes = 512 << 10
	maxSubtopologyID = 255   // bytes
	maxFieldBytes    = 1_024 // of a member id, instance id, rack id, process id or host name
	maxClientTags    = 64
	maxTagBytes      = 8 << 10 // of a member's tags together
)

// The member epochs that have a meaning of their own in a heartbeat.
const (
	joinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // a static member stops and keeps its tasks until its session ends
)

// Validate checks what can be checked without the group. A heartbeat must pass it before it is given
// to Groups.Heartbeat. The order of the checks and their messages are Kafka's.
func Validate(req *kmsg.StreamsGroupHeartbeatRequest) error {
	if req.Topology != nil {
		for _, s := range req.Topology.Subtopologies {
			if len(s.SourceTopicRegex) > 0 {
				return kind.InvalidRequest("Regular expressions for source topics are not supported yet.")
			}
		}
	}
	if err := kind.CheckIDs(&req.MemberID, &req.Group, req.InstanceID, req.RackID); err != nil {
		return err
	}
	switch {
	case req.MemberEpoch == joinEpoch:
		if err := validateJoin(req); err != nil {
			return err
		}
	case req.MemberEpoch == staticLeaveEpoch && req.InstanceID == nil:
		return kind.InvalidRequest("InstanceId can't be null.")
	case req.MemberEpoch < staticLeaveEpoch:
		return kind.InvalidRequest("MemberEpoch is %d, but must be greater than or equal to -2.", req.MemberEpoch)
	case (req.ActiveTasks == nil) != (req.StandbyTasks == nil), (req.ActiveTasks == nil) != (req.WarmupTasks == nil):
		return kind.InvalidRequest("If one task-type is non-null, all must be non-null.")
	case req.Topology != nil:
		return kind.InvalidRequest("Topology can only be provided when (re-)joining.")
	}
	return checkMemberLimits(req)
}

func validateJoin(req *kmsg.StreamsGroupHeartbeatRequest) error {
	if req.RebalanceTimeoutMillis == -1 {
		return kind.InvalidRequest("RebalanceTimeoutMs must be provided in first request.")
	}
	for r, list := range reportedTasks(req) {
		if list == nil || len(list) > 0 {
			return kind.InvalidRequest("%sTasks must be empty when (re-)joining.",
				[...]string{"Active", "Standby", "Warmup"}[r])
		}
	}
	if req.Topology == nil {
		return kind.InvalidRequest("Topology must be non-null when (re-)joining.")
	}
	return newTopology(req.Topology.Epoch, req.Topology.Subtopologies).validate()
}

func checkMemberLimits(req *kmsg.StreamsGroupHeartbeatRequest) error {
	longest := max(len(req.MemberID), len(nullable.OrEmpty(req.InstanceID)), len(nullable.OrEmpty(req.RackID)),
		len(nullable.OrEmpty(req.ProcessID)))
	if req.UserEndpoint != nil {
		longest = max(longest, len(req.UserEndpoint.Host))
	}
	tagBytes, tasks := 0, 0
	for _, tag := range req.ClientTags {
		tagBytes += len(tag.Key) + len(tag.Value)
	}
	for _, list := range reportedTasks(req) {
		for _, ids := range list {
			tasks += len(ids.Partitions)
		}
	}
	switch {
	case longest > maxFieldBytes:
		return kind.InvalidRequest("MemberId, InstanceId, RackId, ProcessId and the endpoint's host can have at most "+
			"%d bytes each.", maxFieldBytes)
	case len(req.ClientTags) > maxClientTags || tagBytes > maxTagBytes:
		return kind.InvalidRequest("A member can have at most %d client tags, of %d bytes together.",
			maxClientTags, maxTagBytes)
	case max(tasks, len(req.TaskOffsets), len(req.TaskEndOffsets)) > maxTasks:
		return kind.InvalidRequest("A member can report at most %d tasks.", maxTasks)
	}
	return nil
}
