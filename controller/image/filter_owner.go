package image

import (
	"fmt"

	"ottla/controller/record"
	"ottla/protocol"
)

// The owner of a group's filter is an internal config, like the owner of its dead letters.
const (
	filterOwnerName   = "filter.owner"
	filterOwnerFormat = "%q %q" // the principal's type and name
)

// FilterOwner returns the user with whose rights a queue's filter reads headers. ok is false if the filter
// was set without ACLs, or by a build that stored no owner.
func (i *Image) FilterOwner(group string) (owner protocol.Principal, ok bool) {
	_, err := fmt.Sscanf(i.Config(internalScope, group)[filterOwnerName], filterOwnerFormat, &owner.Type, &owner.Name)
	return owner, err == nil
}

// FilterOwnerRecords returns the records that set the owner, or remove it if owner is nil. There are none
// if that would change nothing.
func (i *Image) FilterOwnerRecords(group string, owner *protocol.Principal) []*record.Record {
	return i.principalRecords(group, filterOwnerName, owner)
}

func (i *Image) principalRecords(group, name string, owner *protocol.Principal) []*record.Record {
	if owner == nil {
		return i.ownerRecords(group, name, "")
	}
	return i.ownerRecords(group, name, fmt.Sprintf(filterOwnerFormat, owner.Type, owner.Name))
}
