package consumer

import (
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

const (
	// maxID is the longest member id, instance id or rack, in bytes. Keys have no room for more.
	maxID = math.MaxInt16
	// maxSubscription bounds a member's topic names, or a classic member's protocols, in bytes.
	maxSubscription = 384 << 10

	versionOfClientMemberID = 1 // KIP-1082: the client generates its member id
)

func invalid(format string, args ...any) error {
	return protocol.Errorf(kerr.InvalidRequest, format, args...)
}

// Validate checks a heartbeat as far as that is possible without the group, and sorts its topic
// names. It needs no shard, so callers run it before they queue the request.
func (s Settings) Validate(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	if err := validateIDs(req); err != nil {
		return err
	}
	switch joining := req.MemberEpoch == joinEpoch; {
	case joining && req.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case joining && (req.Topics == nil || len(req.Topics) > 0):
		return invalid("TopicPartitions must be empty when (re-)joining.")
	case joining && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case req.MemberEpoch == staticLeaveEpoch && req.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case req.MemberEpoch < staticLeaveEpoch:
		return invalid("MemberEpoch is invalid.")
	case req.ServerAssignor != nil && !slices.Contains(s.Assignors, *req.ServerAssignor):
		return protocol.Errorf(kerr.UnsupportedAssignor, "ServerAssignor %.200s is not supported. Supported assignors: %s.",
			*req.ServerAssignor, strings.Join(s.Assignors, ", "))
	case req.MemberEpoch < joinEpoch:
		return nil // a member can always leave
	}
	size := 0
	for _, name := range req.SubscribedTopicNames {
		size += len(name) + 2
	}
	if size > maxSubscription {
		return invalid("SubscribedTopicNames has %d bytes, more than the limit of %d.", size, maxSubscription)
	}
	req.SubscribedTopicNames = sortedSet(req.SubscribedTopicNames)
	if regex := orEmpty(req.SubscribedTopicRegex); regex != "" {
		_, err := parseRegex(regex)
		return err
	}
	return nil
}

func validateIDs(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	needsID := req.Version >= versionOfClientMemberID || req.MemberEpoch > joinEpoch || req.MemberEpoch == leaveEpoch
	switch {
	case needsID && blank(&req.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(&req.Group):
		return invalid("GroupId can't be empty.")
	case blank(req.InstanceID):
		return invalid("InstanceId can't be empty.")
	case blank(req.RackID):
		return invalid("RackId can't be empty.")
	case max(len(req.MemberID), len(orEmpty(req.InstanceID)), len(orEmpty(req.RackID))) > maxID:
		return invalid("MemberId, InstanceId and RackId can't be longer than %d bytes.", maxID)
	}
	return nil
}
