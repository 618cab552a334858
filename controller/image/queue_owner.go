package image

import (
	"ottla/controller/record"
	"ottla/protocol"
)

// The owner of a queue is an internal config in the format of its filter's owner.
const queueOwnerName = "queue.owner"

// QueueOwner returns the user with whose rights a queue lets its topic delete finished records. ok is false if the
// queue was configured without ACLs, or below record.LevelOfLeases.
func (i *Image) QueueOwner(group string) (owner protocol.Principal, ok bool) {
	return parseOwner(i.Config(internalScope, group)[queueOwnerName])
}

// QueueOwnerRecords returns the records that set the owner, or remove it if owner is nil. There are none
// if that would change nothing.
func (i *Image) QueueOwnerRecords(group string, owner *protocol.Principal) []*record.Record {
	return i.principalRecords(group, queueOwnerName, owner)
}
