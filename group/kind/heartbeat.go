package kind

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// This file has the checks and errors that the heartbeats of consumer, streams and share groups have
// in common. The messages are Kafka's.

// InvalidRequest returns INVALID_REQUEST with a message.
func InvalidRequest(format string, args ...any) error {
	return protocol.Errorf(kerr.InvalidRequest, format, args...)
}

// CheckIDs rejects a heartbeat with a blank id. A nil argument is a field that was not sent.
func CheckIDs(member, group, instance, rack *string) error {
	for n, value := range [...]*string{member, group, instance, rack} {
		if value != nil && strings.TrimFunc(*value, func(r rune) bool { return r <= ' ' }) == "" {
			return InvalidRequest("%s can't be empty.", [...]string{"MemberId", "GroupId", "InstanceId", "RackId"}[n])
		}
	}
	return nil
}

// MaxSubscription bounds a member's topic names, in bytes.
const MaxSubscription = 384 << 10

// CheckSubscription rejects topic names that exceed MaxSubscription together.
func CheckSubscription(topics []string) error {
	size := 0
	for _, name := range topics {
		size += len(name) + 2
	}
	if size > MaxSubscription {
		return InvalidRequest("SubscribedTopicNames has %d bytes, more than the limit of %d.", size, MaxSubscription)
	}
	return nil
}

// NotFound is the error for a group that does not exist.
func NotFound(group string) error {
	return protocol.Errorf(kerr.GroupIDNotFound, "Group %s not found.", group)
}

// NotOfType is the error for a group that has another type than the request expects.
func NotOfType(group, expected string) error {
	return protocol.Errorf(kerr.GroupIDNotFound, "Group %s is not a %s group.", group, expected)
}

// UnknownMember is the error for a member id that the group does not have.
func UnknownMember(group, member string) error {
	return protocol.Errorf(kerr.UnknownMemberID, "Member %s is not a member of group %s.", member, group)
}

// GroupFull is the error for a join that would exceed the size limit.
func GroupFull(groupType string, limit int) error {
	return protocol.Errorf(kerr.GroupMaxSizeReached,
		"The %s group has reached its maximum capacity of %d members.", groupType, limit)
}

// FencedEpoch is the error for a member epoch other than the known one. detail continues the message's
// first sentence.
func FencedEpoch(groupType string, sent, known int32, detail string) error {
	relation := "smaller"
	if sent > known {
		relation = "greater"
	}
	return protocol.Errorf(kerr.FencedMemberEpoch, "The %s group member has a %s member epoch (%d) than the one known "+
		"by the group coordinator (%d)%s. The member must abandon all its partitions and rejoin.",
		groupType, relation, sent, known, detail)
}
