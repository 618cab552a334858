package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// GroupType is the type of a principal that stands for the members of a group of users.
const GroupType = "Group"

// MaxGroupsBytes bounds a Groups. It holds those of any token that fits into a Kafka client's login.
const MaxGroupsBytes = 48 << 10

// Groups is a set of names of user groups. It is a string, so that a Principal stays comparable: the sorted names,
// with a zero byte before, between and after them. The empty string is the empty set.
type Groups string

const groupSeparator = "\x00"

// NewGroups returns the set of the names that are not empty.
func NewGroups(names ...string) (Groups, error) {
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(s string) bool { return s == "" })
	if len(names) == 0 {
		return "", nil
	}
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, groupSeparator) }) {
		return "", errors.New("the name of a group has a zero byte")
	}
	set := Groups(groupSeparator + strings.Join(names, groupSeparator) + groupSeparator)
	if len(set) > MaxGroupsBytes {
		return "", fmt.Errorf("the names of %d groups have more than %d bytes", len(names), MaxGroupsBytes)
	}
	return set, nil
}

// OneGroup returns the argument of Has for a name. No set has a name that NewGroups refuses.
func OneGroup(name string) Groups {
	if strings.Contains(name, groupSeparator) {
		name = ""
	}
	return Groups(groupSeparator + name + groupSeparator)
}

// Append adds a valid name that sorts after all of g's. The result may exceed MaxGroupsBytes.
func (g Groups) Append(name string) Groups {
	return Groups(strings.TrimSuffix(string(g), groupSeparator)) + OneGroup(name)
}

// Has reports whether g has the group of OneGroup. It does not allocate.
func (g Groups) Has(one Groups) bool { return strings.Contains(string(g), string(one)) }

// Names returns the names in their order.
func (g Groups) Names() []string {
	return strings.FieldsFunc(string(g), func(r rune) bool { return r == 0 })
}

// ParsePrincipal splits TYPE:NAME.
func ParsePrincipal(text string) Principal {
	kind, name, _ := strings.Cut(text, ":")
	return Principal{Type: kind, Name: name}
}

// WithoutGroups identifies the user, whose groups may differ from one token to the next.
func (p Principal) WithoutGroups() Principal { return Principal{Type: p.Type, Name: p.Name} }

// BeyondTeam begins the message for an owner of a team whose change needs Alter on the cluster.
const BeyondTeam = "Not allowed for an owner: "
