package image

import (
	"fmt"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// deletedUserType replaces the type "User" of an owner that has been deleted. So a new user of the same name does
// not own what the old one has set up. Every build can read such an owner.
const deletedUserType = "DeletedUser"

// IsDeleted reports whether an owner of a group's configs has been deleted since it set them.
func IsDeleted(owner protocol.Principal) bool { return owner.Type == deletedUserType }

// DeletedOwnerRecords returns the records that mark the users as deleted wherever they own a group's configs.
func (i *Image) DeletedOwnerRecords(users map[string]bool) (records []*record.Record) {
	for _, group := range i.ConfigResources(internalScope) {
		mark := func(owner *protocol.Principal) bool {
			deleted := owner.Type == "User" && users[owner.Name]
			owner.Type = deletedUserType
			return deleted
		}
		if owner, _ := i.PushOwner(group); mark(&owner) {
			records = append(records, i.PushOwnerRecords(group, &owner)...)
		}
		if owner, _ := i.FilterOwner(group); mark(&owner) {
			records = append(records, i.FilterOwnerRecords(group, &owner)...)
		}
		if owner, _ := i.QueueOwner(group); mark(&owner) {
			records = append(records, i.QueueOwnerRecords(group, &owner)...)
		}
		topic := i.deadLetterTopic(group)
		if owner, ok := i.DeadLetterOwner(group, topic); ok && mark(&owner) {
			records = append(records, i.DeadLetterOwnerRecords(group, topic, owner)...)
		}
	}
	return records
}

func (i *Image) deadLetterTopic(group string) string {
	return strings.TrimSpace(i.Config(config.Group, group)["errors.deadletterqueue.topic.name"])
}

// OrphanedQueue is a group whose records wait, or will, because an owner of its configs has been deleted.
type OrphanedQueue struct {
	Group string
	Cause error
}

// OrphanedQueues returns the groups whose push URL, filter or dead letters have a deleted owner, by name.
func (i *Image) OrphanedQueues() (queues []OrphanedQueue) {
	for _, group := range i.ConfigResources(internalScope) {
		push, _ := i.PushOwner(group)
		filter, _ := i.FilterOwner(group)
		letters, hasLetters := i.DeadLetterOwner(group, i.deadLetterTopic(group))
		switch {
		case IsDeleted(push):
			queues = append(queues, OrphanedQueue{group, deletedPushOwnerError(push)})
		case IsDeleted(filter):
			queues = append(queues, OrphanedQueue{group, DeletedOwnerError(filter, "set the group's filter")})
		case IsDeleted(letters) && hasLetters:
			cause := DeletedOwnerError(letters, "configured the group's dead letters")
			queues = append(queues, OrphanedQueue{group, cause})
		}
	}
	return queues
}

// DeletedOwnerError says how to take a queue over from a deleted owner. did is what made the user the owner.
func DeletedOwnerError(owner protocol.Principal, did string) error {
	return fmt.Errorf("%s, who %s, has been deleted: to take the queue over, run `ottla queue create` for it again",
		"User:"+protocol.Printable(owner.Name), did)
}

func deletedPushOwnerError(owner protocol.Principal) error {
	return fmt.Errorf("%w with --push", DeletedOwnerError(owner, "set the push URL"))
}
