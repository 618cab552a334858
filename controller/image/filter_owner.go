package image

import (
	"fmt"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
)

// The owner of a group's filter is an internal config, like the owner of its dead letters.
const filterOwnerName = "filter.owner"

// formatOwner quotes a principal's type and name, and its groups if it has any.
func formatOwner(p protocol.Principal) string {
	if p.Groups == "" {
		return fmt.Sprintf("%q %q", p.Type, p.Name)
	}
	return fmt.Sprintf("%q %q %q", p.Type, p.Name, p.Groups)
}

// parseOwner reads what formatOwner has written, after the quoted strings that go into before.
func parseOwner(text string, before ...any) (p protocol.Principal, ok bool) {
	fields := append(before, &p.Type, &p.Name, &p.Groups)
	read, _ := fmt.Sscanf(text, "%q"+strings.Repeat(" %q", len(fields)-1), fields...) // fails without groups
	return p, read >= len(fields)-1
}

// FilterOwner returns the user with whose rights a queue's filter reads headers. ok is false if the filter
// was set without ACLs, or by a build that stored no owner.
func (i *Image) FilterOwner(group string) (owner protocol.Principal, ok bool) {
	return parseOwner(i.Config(internalScope, group)[filterOwnerName])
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
	return i.ownerRecords(group, name, formatOwner(*owner))
}
