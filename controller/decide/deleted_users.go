package decide

import (
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/sasl"
)

// retireUsers ends all that acts for deleted users without their passwords: access keys, delegation tokens, and the
// group configs that they own. It also ends their memberships, which a new user of the name must not get. Kafka's
// tools delete a user by deleting its passwords, and show none of these.
func (d *decision) retireUsers(users map[string]bool) {
	if len(users) == 0 {
		return
	}
	d.removeAccessKeys(func(user, _ string) bool { return users[user] })
	for _, t := range d.view.DelegationTokens() {
		if owner, isUser := strings.CutPrefix(t.Owner, "User:"); isUser && users[owner] {
			d.records = append(d.records, record.Of(&record.DelegationTokenRemoval{Id: t.ID}))
		}
	}
	d.records = append(d.records, d.view.DeletedOwnerRecords(users)...)
	d.endMemberships(users)
}

// endMemberships leaves the users in the groups that a Deny names, since their other ACLs stay too.
func (d *decision) endMemberships(users map[string]bool) {
	if len(d.view.Teams().Groups()) == 0 {
		return
	}
	denied := map[string]bool{}
	for _, entries := range d.view.ACLs().Patterns() {
		for _, e := range entries {
			if e.Permission == acl.Deny {
				denied[e.Principal] = true
			}
		}
	}
	isDeleted := func(user string) bool { return users[user] }
	for _, g := range d.view.Teams().Groups() {
		if slices.ContainsFunc(g.Members, isDeleted) && !denied[protocol.GroupType+":"+g.Name] {
			g.Members = slices.DeleteFunc(slices.Clone(g.Members), isDeleted)
			d.records = append(d.records, d.view.UserGroupRecords(g)...)
		}
	}
}

func (d *decision) hasPassword(user string, m sasl.ScramMechanism) bool {
	return d.view.ScramCredential(user, int8(m)) != nil
}
