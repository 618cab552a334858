package consumer

import (
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

const (
	// maxID is the longest member id, instance id or rack, in bytes. Keys have no room for more.
	maxID = math.MaxInt16
	// maxSubscription bounds a classic member's protocols, in bytes.
	maxSubscription = kind.MaxSubscription

	versionOfClientMemberID = 1 // KIP-1082: the client generates its member id
)

// Validate checks a heartbeat as far as that is possible without the group, and sorts its topic
// names. It needs no shard, so callers run it before they queue the request.
func (s Settings) Validate(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	if err := validateIDs(req); err != nil {
		return err
	}
	switch joining := req.MemberEpoch == joinEpoch; {
	case joining && req.RebalanceTimeoutMillis == -1:
		return kind.InvalidRequest("RebalanceTimeoutMs must be provided in first request.")
	case joining && (req.Topics == nil || len(req.Topics) > 0):
		return kind.InvalidRequest("TopicPartitions must be empty when (re-)joining.")
	case joining && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return kind.InvalidRequest(
			"Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case req.MemberEpoch == staticLeaveEpoch && req.InstanceID == nil:
		return kind.InvalidRequest("InstanceId can't be null.")
	case req.MemberEpoch < staticLeaveEpoch:
		return kind.InvalidRequest("MemberEpoch is invalid.")
	case req.ServerAssignor != nil && !slices.Contains(s.Assignors, *req.ServerAssignor):
		return protocol.Errorf(kerr.UnsupportedAssignor, "ServerAssignor %.200s is not supported. Supported assignors: %s.",
			*req.ServerAssignor, strings.Join(s.Assignors, ", "))
	case req.MemberEpoch < joinEpoch:
		return nil // a member can always leave
	}
	if err := kind.CheckSubscription(req.SubscribedTopicNames); err != nil {
		return err
	}
	req.SubscribedTopicNames = sortedSet(req.SubscribedTopicNames)
	if regex := nullable.OrEmpty(req.SubscribedTopicRegex); regex != "" {
		_, err := parseRegex(regex)
		return err
	}
	return nil
}

func validateIDs(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	var member *string
	if req.Version >= versionOfClientMemberID || req.MemberEpoch > joinEpoch || req.MemberEpoch == leaveEpoch {
		member = &req.MemberID
	}
	if err := kind.CheckIDs(member, &req.Group, req.InstanceID, req.RackID); err != nil {
		return err
	}
	if max(len(req.MemberID), len(nullable.OrEmpty(req.InstanceID)), len(nullable.OrEmpty(req.RackID))) > maxID {
		return kind.InvalidRequest("MemberId, InstanceId and RackId can't be longer than %d bytes.", maxID)
	}
	return nil
}
