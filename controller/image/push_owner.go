package image

import (
	"cmp"
	"fmt"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The owner of a group's push URL is an internal config in the format of its filter's owner.
const pushOwnerName = "push.owner"

// PushOwner returns the user with whose rights a queue reads the records that it pushes.
func (i *Image) PushOwner(group string) (owner protocol.Principal, ok bool) {
	return parseOwner(i.Config(internalScope, group)[pushOwnerName])
}

// PushOwnerRecords returns the records that set the owner, or remove it if owner is nil. There are none
// if that would change nothing.
func (i *Image) PushOwnerRecords(group string, owner *protocol.Principal) []*record.Record {
	return i.principalRecords(group, pushOwnerName, owner)
}

// CheckPushTopic has the rules that hold without ACLs too. It refuses a deleted owner, and any topic but the one that
// the owner has chosen. A member needs only Describe on a topic to add it to a group, and must not have it read with
// the owner's rights.
func (i *Image) CheckPushTopic(group, topic string) error {
	if owner, _ := i.PushOwner(group); IsDeleted(owner) {
		return deletedPushOwnerError(owner)
	}
	v := config.Values{Override: i.Config(config.Group, group)}
	if chosen := cmp.Or(v.String(config.PushTopic), group); topic != chosen {
		return fmt.Errorf("the push URL was set for topic %q (%s)", chosen, config.PushTopic)
	}
	return nil
}
