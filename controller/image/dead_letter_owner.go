package image

import (
	"fmt"

	"ottla/controller/record"
	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The owner of a group's dead letters is an internal config under the group's name; see
// record/FORMAT.md. It names the dead-letter topic too, because a build that does not know the config
// can change that topic without removing the owner.
const (
	internalScope config.Scope = 127
	ownerName                  = "dead.letter.owner"
)

// DeadLetterOwner returns the user with whose rights a share group writes letters to a topic. ok is false
// if the group was configured without ACLs, or by a build that stored no owner.
func (i *Image) DeadLetterOwner(group, topic string) (owner protocol.Principal, ok bool) {
	var stored string
	owner, ok = parseOwner(i.Config(internalScope, group)[ownerName], &stored)
	return owner, ok && stored == topic
}

// DeadLetterOwnerRecords returns the records that set the owner, or remove it if topic is empty. There are
// none if that would change nothing.
func (i *Image) DeadLetterOwnerRecords(group, topic string, owner protocol.Principal) []*record.Record {
	if topic == "" {
		return i.ownerRecords(group, ownerName, "")
	}
	return i.ownerRecords(group, ownerName, fmt.Sprintf("%q %s", topic, formatOwner(owner)))
}

// ownerRecords returns the record that sets an internal config of a group, or removes it if value is
// empty. There is none if that would change nothing.
func (i *Image) ownerRecords(group, name, value string) []*record.Record {
	if value == i.Config(internalScope, group)[name] {
		return nil
	}
	k := &record.Config{ResourceType: int32(internalScope), ResourceName: group, Name: name}
	k.Value = nullable.String(value)
	return []*record.Record{record.Of(k)}
}
